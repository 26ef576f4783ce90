-- Publishes the message if there is a channel. For scripts that don't use the queue of hosts.
--
-- Needs: channel, message
-- Defines: n_receivers
local n_receivers = UNKNOWN_COUNT
if channel then
  local queue_flags, queue_key = nil, nil
  --include publish
end
