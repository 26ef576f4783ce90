--include queue/notify
--include queue/set_turn

-- The usual way from one host to the next: replaces the lock by the turn of the first host. Returns
-- the length of the turn in ms; nil: it has given none.
--
-- give_turns() does the same in twice the time, during which that host waits. Gaps, and hosts that
-- have ended, are left to give_turns(). The SERVE of the turn watch lets an empty queue expire.
local function hand_over(lock_key, channel, queue_key, daemon_id)
  local entries = redis.pcall('ZREVRANGE', queue_key, '-3', '-1')
  local first, second = entries[#entries], entries[#entries - 1]
  if second == GAP_ENTRY then second = entries[#entries - 2] end
  if not first or first == GAP_ENTRY then return nil end

  -- Redis writes to the last receiver first.
  if second and not notify(channel, second, 'first', daemon_id) then return nil end
  if not notify(channel, first, 'turn', daemon_id) then return nil end
  local turn_ms = set_turn(lock_key, queue_key, first)
  if turn_ms then redis.pcall('ZREM', queue_key, first) end
  return turn_ms
end
