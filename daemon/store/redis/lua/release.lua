-- Removes the lock if it has this value, and passes it on.
local lock, holder = unpack(KEYS)
local value, channel, message, mode, queue, me, waited, details = unpack(ARGV)

--include read_lock
if there ~= value then return {there and 1 or 2} end
if holder then redis.pcall('DEL', holder) end
--include give_turn
redis.call('DEL', lock)
--include pass_on
