-- Gives the free key to the next host, or publishes that it is free. Without a channel, nobody is
-- notified. Returns the reply: the number of receivers, perhaps inside SCRIPT_QUEUED.
local function pass_on(lock_key, channel, message, flags, queue_key, daemon_id, waited_us, details)
  --include publish
  -- Like has_flag(), which would make every RELEASE slower.
  local is_expected = flags and flags ~= '' and string.find(',' .. flags, ',expected,', 1, true)
  local n_receivers -- nil: nothing was published yet
  if not is_expected then
    -- Hosts in the queue listen to the channel. If nobody gets the message, the queue is not read.
    n_receivers = publish(channel, message, flags, queue_key)
    if not flags or n_receivers == 0 then return n_receivers end
  end

  --include queue/enter_queue
  --include queue/give_turns
  --include queue/queue
  local queue = open_queue(channel, flags, queue_key, daemon_id, waited_us, details)
  if queue.hosts[1] and waited_us then enter_queue(queue) end
  -- In a gap that has begun, give_turns() notifies nobody. But the first host has to check the key,
  -- since this daemon may end before the gap does.
  local was_in_gap = is_in_gap(queue)
  give_turns(queue, {lock_key})
  if not n_receivers and (was_in_gap or not queue.served_ms) then
    n_receivers = publish(channel, message)
  end
  return with_queue(queue, n_receivers or UNKNOWN_COUNT)
end
