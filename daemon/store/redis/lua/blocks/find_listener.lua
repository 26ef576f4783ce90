-- Without a fence counter, the server may have forgotten the lock. Finds out whether the daemon of
-- a former holder still listens for its loss.
--
-- Needs: loss_channel
-- Changes: had_counter
-- Defines: has_listener
local has_listener
if loss_channel ~= '' and had_counter ~= true and #(had_counter or '') < FENCE_MIN_DIGITS then
  had_counter = false
  has_listener = (tonumber(redis.pcall('PUBSUB', 'NUMSUB', loss_channel)[2]) or 0) > 0
end
