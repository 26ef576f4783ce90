--include queue/enter_queue
--include publish

-- Enters the queue of hosts. If that is not possible, tells other daemons that a client waits.
-- Returns the number of daemons that get the message.
local function enter_or_publish(queue, message)
  if enter_queue(queue) then return UNKNOWN_COUNT end
  return publish(queue.channel, message, queue.flags, queue.key)
end
