-- Flags the fence counter if the daemon of a holder listens on `loss_channel`, and returns whether
-- one does. The flag is a leading zero, and tells each ACQUIRE that this holder may be at work.
-- INCR refuses such a number, so no command that takes a lock can overlook it.
--
-- The counter is raised to the clock, so that it shows the age of the flag.
-- `keeps_age`: don't raise the counter
local function flag_counter(counter_key, loss_channel, keeps_age)
  if (tonumber(redis.pcall('PUBSUB', 'NUMSUB', loss_channel)[2]) or 0) == 0 then return false end
  local count, time = redis.pcall('GET', counter_key), redis.pcall('TIME')
  if not tonumber(count) or #count < FENCE_MIN_DIGITS or time.err then return true end

  local flagged_us = math.max(tonumber(count), keeps_age and 0 or time[1] * 1000000 + time[2])
  redis.pcall('SET', counter_key, string.format('0%.0f', flagged_us), 'KEEPTTL')
  return true
end
