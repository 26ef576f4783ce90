--include flag_counter

-- For a lock that was taken although its last holder may not have released it: tells that holder,
-- if its daemon listens. Returns whether it does, in which case a grace period begins.
local function start_grace(fence, counter_key, loss_channel)
  if loss_channel == '' then return false end
  if not flag_counter(counter_key, loss_channel, fence.is_flagged) then return false end
  redis.pcall('PUBLISH', loss_channel, 'forgotten -')
  return true
end
