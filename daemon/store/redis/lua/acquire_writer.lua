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

--include announce
--include fence
local fence, failure = next_fence(counter_key, fence_floor, counter_ttl_ms, loss_channel)
if failure then return failure end
local granted = fence.is_new and -fence.value or fence.value

-- A name without a counter has not been in use, so a first attempt has no wish to remove.
if fence.is_new and not fence.has_listener and not channel then
  local reply = redis.pcall('SET', lock_key, value, 'NX', 'PX', ttl_ms)
  if reply and reply.ok then
    save_fence(fence, counter_key, counter_ttl_ms)
    if holder_key then announce(holder_key, value, ttl_ms, announcement, fence.time) end
    return granted
  end
end

--include read_rival
local current, refusal = read_rival(lock_key, value)
if refusal then return refusal end
local wish = redis.pcall('GET', wish_key)
local has_wish = wish == WISH or wish == QUEUED_WISH

-- The two usual ways to the lock read no queue. They repeat the writes of the general way, since a
-- function that uses so many variables would cost a twentieth of the lock.
local has_turn = queue_flags and current == STORE_TURN_PREFIX .. daemon_id
local is_uncontended = not queue_flags and not current
if has_turn or is_uncontended then
  redis.call('SET', lock_key, value, 'PX', ttl_ms)
  if has_wish then redis.call('DEL', wish_key) end
  save_fence(fence, counter_key, counter_ttl_ms)
  local was_deleted =
    holder_key and announce(holder_key, value, ttl_ms, announcement, fence.time, true)
  if not fence.has_listener and not was_deleted then return granted end

  --include start_grace
  if not start_grace(fence, counter_key, loss_channel) then return granted end
  local reply = {SCRIPT_NOTED, granted, HAS_LISTENER}
  -- Like the bare number, this says that other hosts may be in the queue.
  return has_turn and {SCRIPT_QUEUED, reply, 0, 1, 0} or reply
end

local all_expired = false
if current == marker then
  --include last_expiry
  --include read_clock
  local now_ms, no_clock = read_clock()
  if no_clock then return no_clock end
  all_expired = (last_expiry(members_key) or 0) <= now_ms
  if all_expired then current = false end
end

--include queue/may_take
--include queue/queue
--include with_notes
local queue = open_queue(channel, queue_flags, queue_key, daemon_id, waited_us, details)
if current == value or may_take(queue, current) then
  --include queue/leave_queue
  redis.call('SET', lock_key, value, 'PX', ttl_ms)
  if has_wish then redis.call('DEL', wish_key) end
  save_fence(fence, counter_key, counter_ttl_ms)
  local was_deleted =
    holder_key and announce(holder_key, value, ttl_ms, announcement, fence.time, current ~= value)
  if all_expired then redis.pcall('ZREMRANGEBYSCORE', members_key, '-inf', '+inf') end
  leave_queue(queue, 'first')
  local has_listener
  if fence.has_listener or was_deleted then
    --include start_grace
    has_listener = start_grace(fence, counter_key, loss_channel)
  end
  return with_queue(queue, with_notes(granted, has_listener))
end

--include queue/enter_or_publish
--include queue/give_turns
--include held_reply
-- The gap is over if somebody has used it.
if current and is_in_gap(queue) then move_gap(queue, queue.now_us() + GAP_EVERY_US) end
local n_receivers = enter_or_publish(queue, message)
if current == marker then
  redis.pcall('SET', wish_key, queue.is_queued and QUEUED_WISH or WISH, 'PX', wish_ttl_ms)
end
if not current then give_turns(queue, {lock_key}) end

local left_ms = redis.call('PTTL', lock_key)
local rival_n_slots, holder
-- Only a first attempt, which has no channel, reads the holder's announcement.
if holder_key and not channel then
  --include describe_rival
  rival_n_slots, holder = describe_rival(holder_key, current, left_ms, announcement, fence.time)
end
local reply = held_reply(current or STORE_TURN_PREFIX, left_ms, n_receivers, fence)
return with_queue(queue, with_notes(reply, fence.has_listener, rival_n_slots, holder))
