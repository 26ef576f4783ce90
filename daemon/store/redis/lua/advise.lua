-- Keeps the queue of hosts for a quorum, see store/quorum/advice.c. The turn has a key of its own,
-- since this server alone can't reserve the lock. The lock's keys are only read, as a hint.
--
-- Keys:
--   the lock_key of each slot
-- Arguments:
--   n_slots, mask, limit   the slots that this daemon could take
--   channel, message       published if the lock was vacated, and no host gets a turn
--   the queue's arguments  the flags ask, vacated, leave, call and list say what to do
-- Replies, inside SCRIPT_QUEUED unless the flag is list:
--   {SCRIPT_DONE}          with ask: this daemon may try to acquire the lock
--   {SCRIPT_HELD, left_ms, UNKNOWN_COUNT, prefix}
--                          with ask: this daemon has to wait
--   {SCRIPT_GONE}          with vacated: no host has a turn
local n_slots, mask, limit, channel, message, queue_flags, queue_key, daemon_id, waited_us,
  details = unpack(ARGV)
n_slots, limit = tonumber(n_slots), tonumber(limit)

if queue_flags == 'list,' then
  --include queue/list_waiters
  list_waiters(queue_key, daemon_id, details)
  return {SCRIPT_DONE}
end

--include queue/enter_queue
--include free_slots
--include queue/give_turns
--include queue/has_flag
--include queue/leave_queue
--include queue/may_take
--include queue/queue
--include read_slots
local values, unreadable = read_slots(n_slots)
if unreadable then return unreadable end
local queue = open_queue(channel, queue_flags, queue_key, daemon_id, waited_us, details)
local is_asking = has_flag(queue_flags, 'ask')
local is_vacated = has_flag(queue_flags, 'vacated')
local is_leaving = has_flag(queue.flags, 'leave')
local is_free = is_vacated or free_slots(values, mask, limit)[1]

local turn_key = queue_key .. ':turn'
local own_turn = STORE_TURN_PREFIX .. daemon_id
local turn = redis.pcall('GET', turn_key)
if type(turn) ~= 'string' then turn = false end
if turn == own_turn and (is_vacated or is_leaving) then
  redis.pcall('DEL', turn_key)
  turn = false
end
if is_leaving then leave_queue(queue, 'first') end
if has_flag(queue.flags, 'call') then notify_first(queue, 'turn') end

if is_asking then
  local was_alone = queue.hosts[1] == daemon_id and not queue.hosts[2]
  if not enter_queue(queue) or turn == own_turn then return with_queue(queue, {SCRIPT_DONE}) end
  -- The other hosts may use another server's queue. To them, this host waits outside the queue.
  if was_alone then redis.pcall('PUBLISH', channel, 'want,enter ' .. daemon_id) end
  -- The first host also tries while the lock seems taken, since only a majority can tell.
  if not turn and queue.hosts[1] == daemon_id then
    if not is_free or may_take(queue, false) then return with_queue(queue, {SCRIPT_DONE}) end
  end
elseif waited_us and queue.hosts[1] then
  enter_queue(queue)
end
expire_if_empty(queue)
if is_free and not turn then give_turns(queue, {turn_key}) end

if is_asking then
  local key, prefix = turn_key, STORE_TURN_PREFIX
  if not is_free and not turn then
    key = KEYS[1]
    prefix = type(values[1]) == 'string' and string.sub(values[1], 1, SCRIPT_PREFIX_LEN) or ''
  end
  return with_queue(queue, {SCRIPT_HELD, redis.call('PTTL', key), UNKNOWN_COUNT, prefix})
end

local gave_turn = queue.served_ms and not is_in_gap(queue)
if not is_vacated or turn or gave_turn then return with_queue(queue, {SCRIPT_DONE}) end
local leaves_gap = queue.served_ms or has_flag(queue.flags, 'gap')
redis.pcall('PUBLISH', channel, leaves_gap and 'free,gap ' .. daemon_id or message)
return with_queue(queue, {SCRIPT_GONE})
