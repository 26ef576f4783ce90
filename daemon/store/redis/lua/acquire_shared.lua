-- Adds a member to a shared lock, or renews its expiry. The lock exists only while its key has the
-- marker: without it, members that are left of an earlier lock are removed.
--
-- Keys:
--   lock_key, members_key, wish_key, counter_key
--   offers_key                   only if the member may have made an offer
-- Arguments:
--   value, ttl_ms                the member
--   marker
--   fence_floor, counter_ttl_ms  '': no fence is wanted
--   announcement                 '': none
--   loss_channel                 '': don't look for a former holder
--   channel, message             optional: published if this daemon has to wait outside the queue
--   the queue's arguments        optional
-- Replies, perhaps inside SCRIPT_NOTED and SCRIPT_QUEUED:
--   fence                        joined; negative: the counter is new; 0: no fence is wanted
--   {SCRIPT_HELD, left_ms, n_receivers, prefix, fence, is_counter_new, writer_waits}
--   {SCRIPT_OTHER, data_kind, left_ms}
local lock_key, members_key, wish_key, counter_key, offers_key = unpack(KEYS)
local value, ttl_ms, marker, fence_floor, counter_ttl_ms, announcement, loss_channel, channel,
  message, queue_flags, queue_key, daemon_id, waited_us, details = unpack(ARGV)

--include fence
--include queue/may_take
--include members
--include queue/queue
--include read_clock
--include read_rival
local fence, failure = next_fence(counter_key, fence_floor, counter_ttl_ms, loss_channel)
if failure then return failure end
local current, refusal = read_rival(lock_key, value)
if refusal then return refusal end
local now_ms, no_clock = read_clock()
if no_clock then return no_clock end
local was_member = is_member(members_key, value, now_ms)
local wish = redis.pcall('GET', wish_key)
local queue = open_queue(channel, queue_flags, queue_key, daemon_id, waited_us, details)

-- A writer in the queue keeps only those readers out that are behind it.
local is_before_writer = wish == QUEUED_WISH and queue.flags and queue.hosts[1] == daemon_id
local writer_waits = type(wish) == 'string' and not is_before_writer
local is_shared = current == marker
local has_turn = current and may_take(queue, current)
local may_join
if is_shared then
  may_join = was_member or not writer_waits
else
  may_join = has_turn or not current and not writer_waits and may_take(queue, false)
end

if not may_join then
  --include queue/enter_or_publish
  --include queue/give_turns
  --include held_reply
  local left_ms = redis.call('PTTL', current and lock_key or wish_key)
  local n_receivers = enter_or_publish(queue, message)
  if not current and wish ~= WISH then give_turns(queue, {lock_key}) end
  local obstacle = current or writer_waits and marker or STORE_TURN_PREFIX
  local reply = held_reply(obstacle, left_ms, n_receivers, fence)
  reply[#reply + 1] = writer_waits and 1 or 0
  return with_queue(queue, reply)
end

--include last_expiry
--include queue/leave_queue
redis.call('SET', lock_key, marker, 'PX', ttl_ms)
if not is_shared then redis.call('DEL', members_key) end
redis.call('ZADD', members_key, string.format('%.0f', now_ms + ttl_ms), value)
if is_shared then remove_expired(members_key, now_ms) end
expire_shared_lock(lock_key, members_key, last_expiry(members_key) - now_ms)
save_fence(fence, counter_key, counter_ttl_ms)
if offers_key then
  --include shared_offers
  note_shared_offer(offers_key, value, -fence.value)
end

-- The clients of the host come and go, so only the host is announced.
local host = string.match(announcement, '^host=%S+')
if host then
  --include stamp
  local holder_key = members_key .. ':' .. redis.sha1hex(value)
  redis.pcall('SET', holder_key, stamp(host .. ' renew=yes', fence.time), 'PX', ttl_ms)
end
-- The next host may be a reader, too, or a writer that has to close the lock.
leave_queue(queue, 'turn', has_turn)
local granted = fence.is_new and -fence.value or fence.value
-- Without a flag, the listeners of a shared lock are its own holders: they have outlasted the
-- counter, or armed it when they restored the lock.
if fence.has_listener and (fence.is_flagged or not is_shared) then
  --include start_grace
  --include with_notes
  granted = with_notes(granted, start_grace(fence, counter_key, loss_channel))
end
return with_queue(queue, granted)
