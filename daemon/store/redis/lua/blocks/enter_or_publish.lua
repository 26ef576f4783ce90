-- Enters the queue of hosts. If that is not possible, tells other daemons that a client waits.
--
-- Needs: channel, message, queue_flags, queue_key, enter_queue
-- Defines: n_receivers
local n_receivers = UNKNOWN_COUNT
if not (queue_flags and enter_queue()) and channel then
  --include publish
end
