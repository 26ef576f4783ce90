-- Raises the fence counter to the floor if it is lower.
--
-- Keys:
--   counter_key
-- Arguments:
--   fence_floor, counter_ttl_ms  never negative. A leading zero flags the counter
-- Replies:
--   {SCRIPT_DONE}
local counter_key = KEYS[1]
local fence_floor, counter_ttl_ms = unpack(ARGV)

local counter = tonumber(redis.call('GET', counter_key) or 0) or 0
if counter < tonumber(fence_floor) then
  redis.call('SET', counter_key, fence_floor, 'PX', counter_ttl_ms)
end
return {SCRIPT_DONE}
