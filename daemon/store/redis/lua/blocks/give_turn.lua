-- The usual way from one host to the next: replaces the lock by the turn of the first host.
-- queue.lua does the same in twice the time, during which that host waits. Gaps, and hosts that
-- have ended, are left to queue.lua. The SERVE of the turn watch lets an empty queue expire.
--
-- Needs: lock_key, channel, queue_flags, queue_key, daemon_id, waited_us
-- Returns: -turn_ms, if it has given the turn
if queue_flags == 'expected,' and not waited_us then
  local entries = redis.pcall('ZREVRANGE', queue_key, '-3', '-1')
  local first, second = entries[#entries], entries[#entries - 1]
  if second == GAP_ENTRY then second = entries[#entries - 2] end
  --include notify
  --include set_turn
  -- Redis writes to the last receiver first.
  local turn_ms = first and first ~= GAP_ENTRY and (not second or notify(second, 'first')) and
    notify(first, 'turn') and set_turn(lock_key, first)
  if turn_ms then
    redis.pcall('ZREM', queue_key, first)
    return -turn_ms
  end
end
