-- Gives each free slot to the next host, as its turn.
--
-- Keys:
--   the lock_key of each slot
-- Arguments:
--   n_slots, mask, limit   the slots that may be given
--   channel, message       published if this daemon gives up a turn, and no host gets it
--   the queue's arguments  with the flag leave, this daemon first gives up its position and turn
-- Replies:
--   {SCRIPT_DONE}          inside SCRIPT_QUEUED unless the flag is list
local n_slots, mask, limit, channel, message, queue_flags, queue_key, daemon_id, waited_us,
  details = unpack(ARGV)
n_slots, limit = tonumber(n_slots), tonumber(limit)

if queue_flags == 'list,' then
  --include queue/list_waiters
  list_waiters(queue_key, daemon_id, details)
  return {SCRIPT_DONE}
end

--include free_slots
--include queue/give_turns
--include queue/has_flag
--include queue/leave_queue
--include queue/queue
--include read_slots
local values, unreadable = read_slots(n_slots)
if unreadable then return unreadable end
local queue = open_queue(channel, queue_flags, queue_key, daemon_id, waited_us, details)
expire_if_empty(queue)

local had_turn = false
if has_flag(queue.flags, 'leave') then
  for i = 1, n_slots do
    if values[i] == STORE_TURN_PREFIX .. daemon_id then
      redis.call('DEL', KEYS[i])
      values[i] = false
      had_turn = true
    end
  end
  leave_queue(queue, 'first')
end
give_turns(queue, free_slots(values, mask, limit))
if had_turn and not queue.served_ms then redis.pcall('PUBLISH', channel, message) end
return with_queue(queue, {SCRIPT_DONE})
