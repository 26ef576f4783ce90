-- Replaces value by new_value.
local lock, holder = unpack(KEYS)
local value, new_value, ttl, channel, announcement = unpack(ARGV)

--include read_lock
if not there then return {2} end
if there ~= value and there ~= new_value then return {1} end
redis.call('SET', lock, new_value, 'PX', ttl)
value = new_value
--include announce
local others = redis.pcall('PUBSUB', 'NUMSUB', channel)[2] or -1
return others
