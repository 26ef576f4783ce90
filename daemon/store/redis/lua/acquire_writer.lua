-- Acquires an exclusive lock of a mutex that can also be shared. Replaces a shared lock if all its
-- members have expired. Otherwise leaves a wish, so that nobody else joins the shared lock.
--
-- Keys:
--   lock_key, members_key, wish_key, counter_key
--   holder_key                   only with an announcement
-- Arguments:
--   value, ttl_ms                the lock
--   marker, wish_ttl_ms
--   fence_floor, counter_ttl_ms  '': no fence is wanted
--   announcement                 '': none
--   loss_channel                 '': don't look for a former holder
--   channel, message             optional: published if this daemon has to wait outside the queue
--   the queue's arguments        optional
-- Replies, perhaps inside SCRIPT_NOTED and SCRIPT_QUEUED:
--   fence                        acquired; negative: the counter is new; 0: no fence is wanted
--   {SCRIPT_HELD, left_ms, n_receivers, prefix, fence, is_counter_new}
--   {SCRIPT_OTHER, data_kind, left_ms}
local lock_key, members_key, wish_key, counter_key, holder_key = unpack(KEYS)
local value, ttl_ms, marker, wish_ttl_ms, fence_floor, counter_ttl_ms, announcement, loss_channel,
  channel, message, queue_flags, queue_key, daemon_id, waited_us, details = unpack(ARGV)

--include next_fence (may return)
--include find_listener
-- A name without a counter has not been in use, so a first attempt has no wish to remove.
if not (had_counter or has_listener or channel) then
  if (redis.pcall('SET', lock_key, value, 'NX', 'PX', ttl_ms) or {}).ok then
    --include keep_fence
    --include announce
    return -fence
  end
end

--include read_rival (may return)
local wish, all_expired = redis.pcall('GET', wish_key), false
-- The usual way from one host to the next reads no queue.
if queue_flags and current == STORE_TURN_PREFIX .. daemon_id then
  --include take_exclusive
  return had_counter and fence or -fence
end
-- Neither does a first attempt on a free key. Defining the queue's functions takes time.
if not (queue_flags or current or has_listener) then
  --include take_exclusive
  return had_counter and fence or -fence
end

if current == marker then
  --include read_clock (may return)
  local last_expiry_ms = tonumber(redis.call('ZREVRANGE', members_key, 0, 0, 'WITHSCORES')[2])
  all_expired = not last_expiry_ms or last_expiry_ms <= now_ms
end
if all_expired then current = false end

--include queue
if current ~= value and not may_take(current) then
  -- The gap is over if somebody has used it.
  if current and gap_us and gap_us < 0 then move_gap(now_us() + GAP_EVERY_US) end
  --include enter_or_publish
  if current == marker then
    redis.pcall('SET', wish_key, is_queued and QUEUED_WISH or WISH, 'PX', wish_ttl_ms)
  end
  if not current then give_turns({lock_key}) end
  local reply = {SCRIPT_HELD, redis.call('PTTL', lock_key), n_receivers,
    string.sub(current or STORE_TURN_PREFIX, 1, SCRIPT_PREFIX_LEN),
    fence, had_counter and OLD_COUNTER or NEW_COUNTER}
  --include note_rival
  return with_queue(reply)
end

--include take_exclusive
if all_expired then redis.pcall('ZREMRANGEBYSCORE', members_key, '-inf', '+inf') end
leave_queue('first')
if has_listener then
  redis.pcall('PUBLISH', loss_channel, 'forgotten -')
  return with_queue({SCRIPT_NOTED, -fence, HAS_LISTENER})
end
return with_queue(had_counter and fence or -fence)
