-- Removes the lock if it has this value, and passes it on.
local lock, holder = unpack(KEYS)
local value, channel, message, mode, waited = unpack(ARGV)

--include read_lock
if there ~= value then return {there and 1 or 2} end
redis.call('DEL', lock)
if holder then redis.pcall('DEL', holder) end
--include pass_on
