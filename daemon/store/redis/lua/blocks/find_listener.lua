-- Without a fence counter, the server may have forgotten the lock. Finds out whether the daemon of
-- a former holder still listens for its loss.
--
-- Needs: loss_channel, is_unsaved, old_counter
-- Changes: had_counter
-- Defines: has_listener
local has_listener
if loss_channel ~= '' and is_unsaved and #(old_counter or '') < FENCE_MIN_DIGITS then
  had_counter = false
  has_listener = (tonumber(redis.pcall('PUBSUB', 'NUMSUB', loss_channel)[2]) or 0) > 0
end
