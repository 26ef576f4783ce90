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

--include list_waiters (may return)
--include read_slots (may return)
--include free_slots
--include queue
expire_if_empty()

local had_turn = false
if has_flag('leave') then
  for i = 1, n_slots do
    if values[i] == STORE_TURN_PREFIX .. daemon_id then
      redis.call('DEL', KEYS[i])
      values[i], n_taken, had_turn = false, n_taken - 1, true
    end
  end
  leave_queue('first')
end
give_turns(free_slots())
if had_turn and not served_ms then redis.pcall('PUBLISH', channel, message) end
return with_queue({SCRIPT_DONE})
