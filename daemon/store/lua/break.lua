-- Removes the lock, whatever its value.
local lock, holder, members = unpack(KEYS)
local channel, message, marker = unpack(ARGV)

-- The value of the key. A key of another type is no lock.
local there = redis.pcall('GET', lock)
if redis.call('DEL', lock) == 0 then return {2} end
redis.pcall('DEL', holder)
if there == marker then redis.pcall('ZREMRANGEBYSCORE', members, '-inf', '+inf') end
local got
--include publish
return {0, type(there) == 'string' and there or ''}
