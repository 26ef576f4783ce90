--include flag_counter

-- For a lock that was taken although its last holder may not have released it: tells that holder,
-- if its daemon listens. Returns whether it does, in which case a grace period begins.
local function start_grace(fence, counter_key, loss_channel)
  if loss_channel == '' then return false end
  -- If the script has read the clock, the counter has its age already. An offer needs it unchanged.
  if not flag_counter(counter_key, loss_channel, fence.time) then return false end
  redis.pcall('PUBLISH', loss_channel, 'forgotten -')
  return true
end
