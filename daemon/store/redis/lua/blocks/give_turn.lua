-- The usual way from one host to the next: replaces the lock by the turn of the first host, and
-- ends the script. queue.lua does the same in twice the time, during which that host waits. Gaps,
-- and hosts that have ended, are left to it. The guard's SERVE lets an empty queue expire.
if mode == 'expected,' and not waited then
  local entries = redis.pcall('ZREVRANGE', queue, '-3', '-1')
  local first, second = entries[#entries], entries[#entries - 1]
  if second == '*' then second = entries[#entries - 2] end
  --include notify
  --include set_turn
  -- Redis writes to the last receiver first.
  local ms = first and first ~= '*' and (not second or notify(second, 'first')) and
    notify(first, 'turn') and set_turn(lock, first)
  if ms then
    redis.pcall('ZREM', queue, first)
    return -ms
  end
end
