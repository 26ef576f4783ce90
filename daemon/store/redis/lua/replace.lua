-- Replaces value by new_value.
local lock, counter, holder = unpack(KEYS)
local value, new_value, ttl, channel, floor, counter_ttl, announcement = unpack(ARGV)
if floor == '' then holder = KEYS[2] end -- without a fence, no counter is among the keys

--include next_fence
local new = last and 0 or 1
--include read_lock
if there ~= value and there ~= new_value then return {there and 1 or 2, fence, -1, new} end
redis.call('SET', lock, new_value, 'PX', ttl)
--include keep_fence
value = new_value
--include announce
local others = redis.pcall('PUBSUB', 'NUMSUB', channel)[2] or -1
return floor == '' and others or {0, fence, others, new}
