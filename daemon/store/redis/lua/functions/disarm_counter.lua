-- Removes ARMED_PREFIX from the fence counter, because the lock ends on purpose. Returns the
-- counter as it was, or '' if there is none.
local function disarm_counter(counter_key)
  local count = redis.pcall('GET', counter_key)
  if type(count) ~= 'string' then return '' end
  if string.sub(count, 1, #ARMED_PREFIX) == ARMED_PREFIX then
    redis.pcall('SET', counter_key, string.sub(count, #ARMED_PREFIX + 1), 'KEEPTTL')
  end
  return count
end
