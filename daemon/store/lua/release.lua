-- Removes the lock if it has this value, and publishes that.
local lock, holder = unpack(KEYS)
local value, channel, message = unpack(ARGV)

--include read_lock
if there ~= value then return {there and 1 or 2} end
redis.call('DEL', lock)
if holder then redis.pcall('DEL', holder) end
local got
--include publish
return got
