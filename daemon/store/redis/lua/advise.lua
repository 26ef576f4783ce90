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

--include list_waiters (may return)
--include read_slots (may return)
--include free_slots
local is_asking = string.find(queue_flags, 'ask', 1, true)
local is_vacated = string.find(queue_flags, 'vacated', 1, true)
--include queue

local turn_key = queue_key .. ':turn'
local own_turn = STORE_TURN_PREFIX .. daemon_id
local turn = redis.pcall('GET', turn_key)
local is_free = is_vacated or free_slots()[1]
if type(turn) ~= 'string' then turn = false end
if turn == own_turn and (is_vacated or has_flag('leave')) then
  redis.pcall('DEL', turn_key)
  turn = false
end
if has_flag('leave') then leave_queue('first') end
if has_flag('call,') then notify_first('turn') end

if is_asking then
  local was_alone = hosts[1] == daemon_id and not hosts[2]
  if not (queue_flags and enter_queue()) or turn == own_turn then
    return with_queue({SCRIPT_DONE})
  end
  -- The other hosts may use another server's queue. To them, this host waits outside the queue.
  if was_alone then redis.pcall('PUBLISH', channel, 'want,enter ' .. daemon_id) end
  -- The first host also tries while the lock seems taken, since only a majority can tell.
  if not turn and hosts[1] == daemon_id then
    if not is_free or may_take(false) then return with_queue({SCRIPT_DONE}) end
  end
elseif waited_us and hosts[1] then
  enter_queue()
end
expire_if_empty()
if is_free and not turn then give_turns({turn_key}) end

if is_asking then
  if is_free or turn then
    return with_queue({SCRIPT_HELD, redis.call('PTTL', turn_key), UNKNOWN_COUNT, STORE_TURN_PREFIX})
  end
  local prefix = type(values[1]) == 'string' and string.sub(values[1], 1, SCRIPT_PREFIX_LEN) or ''
  return with_queue({SCRIPT_HELD, redis.call('PTTL', KEYS[1]), UNKNOWN_COUNT, prefix})
end
local is_in_gap = gap_us and gap_us < 0
local gave_turn = served_ms and not is_in_gap
if not is_vacated or turn or gave_turn then return with_queue({SCRIPT_DONE}) end
redis.pcall('PUBLISH', channel,
  (served_ms or has_flag('gap')) and 'free,gap ' .. daemon_id or message)
return with_queue({SCRIPT_GONE})
