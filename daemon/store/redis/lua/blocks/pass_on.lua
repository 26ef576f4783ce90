-- Gives the free key to the next host, or publishes that it is free. Without a channel, nobody is
-- notified.
--
-- Needs: lock_key, channel, message, queue_key, daemon_id, waited_us, details
-- Changes: queue_flags
-- Returns: n_receivers, perhaps inside SCRIPT_QUEUED; always
if not channel then return UNKNOWN_COUNT end

local n_receivers -- nil: nothing was published yet
if not (queue_flags and string.find(queue_flags, 'expected', 1, true)) then
  -- Hosts in the queue listen to the channel. If nobody gets the message, the queue is not read.
  --include publish
  if not queue_flags or n_receivers == 0 then return n_receivers end
end

--include queue
if hosts[1] and waited_us then enter_queue() end
-- In a gap that has begun, give_turns() notifies nobody. But the first host has to check the key,
-- since this daemon may end before the gap does.
local is_in_gap = gap_us and gap_us < 0
give_turns({lock_key})
if (is_in_gap or not served_ms) and not n_receivers then
  --include publish
end
return with_queue(n_receivers or UNKNOWN_COUNT)
