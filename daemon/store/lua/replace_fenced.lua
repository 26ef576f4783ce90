-- Replaces value by new_value like replace.lua, with a fence.
local lock, counter, holder = unpack(KEYS)
local value, new_value, ttl, channel, floor, counter_ttl, announcement = unpack(ARGV)

--include next_fence
local new = last and 0 or 1
--include read_lock
if not there then return {2, fence, -1, new} end
if there ~= value and there ~= new_value then return {1, fence, -1, new} end
redis.call('SET', lock, new_value, 'PX', ttl)
--include keep_fence
value = new_value
--include announce
local others = redis.pcall('PUBSUB', 'NUMSUB', channel)[2] or -1
return {0, fence, others, new}
