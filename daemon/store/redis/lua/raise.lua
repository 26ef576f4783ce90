-- Raises the counter to the floor if it is lower.
local counter = KEYS[1]
local floor, counter_ttl = unpack(ARGV)

local last = tonumber(redis.call('GET', counter) or 0) or 0
if last < tonumber(floor) then
  redis.call('SET', counter, floor, 'PX', counter_ttl)
end
return {0}
