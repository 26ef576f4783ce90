-- Removes a member from a shared lock, and the lock with its last member. Then a wish expires soon:
-- the writer acquires the lock now, or has given up.
--
-- Keys:
--   lock_key, members_key, wish_key
-- Arguments:
--   value                  the member
--   marker
--   channel, message       optional: published if the lock becomes free
--   the queue's arguments  optional
-- Replies:
--   n_subscribers          removed; perhaps inside SCRIPT_QUEUED
--   {SCRIPT_HELD}          the lock is not shared, or the value is not a member
--   {SCRIPT_GONE}, {SCRIPT_OTHER, data_kind, left_ms}
local lock_key, members_key, wish_key = unpack(KEYS)
local value, marker, channel, message, queue_flags, queue_key, daemon_id, waited_us,
  details = unpack(ARGV)

--include members
--include read_clock
--include read_lock
local current, refusal = read_lock(lock_key)
if refusal then return refusal end
if current ~= marker then return {current and SCRIPT_HELD or SCRIPT_GONE} end
local now_ms, no_clock = read_clock()
if no_clock then return no_clock end
if not is_member(members_key, value, now_ms) then return {SCRIPT_HELD} end

redis.pcall('DEL', members_key .. ':' .. redis.sha1hex(value))
-- Finds the last expiry among the other members, in {member, expiry, member, expiry}.
local last_two = redis.call('ZREVRANGE', members_key, 0, 1, 'WITHSCORES')
local last_expiry_ms = tonumber(last_two[last_two[1] == value and 4 or 2]) or 0
if last_expiry_ms > now_ms then
  redis.call('ZREM', members_key, value)
  remove_expired(members_key, now_ms)
  expire_shared_lock(lock_key, members_key, last_expiry_ms - now_ms)
  local n_subscribers = channel and redis.pcall('PUBSUB', 'NUMSUB', channel)[2] or UNKNOWN_COUNT
  local must_wait = waited_us and type(redis.pcall('GET', wish_key)) == 'string'
  if not must_wait then return n_subscribers end

  -- The last member may leave before this daemon's next attempt, and give a later host the turn.
  --include queue/enter_queue
  --include queue/queue
  local queue = open_queue(channel, queue_flags, queue_key, daemon_id, waited_us, details)
  enter_queue(queue)
  return with_queue(queue, n_subscribers)
end

--include queue/pass_on
redis.call('DEL', members_key)
redis.call('DEL', lock_key)
redis.pcall('PEXPIRE', wish_key, STORE_WRITER_LEFT_MS)
return pass_on(lock_key, channel, message, queue_flags, queue_key, daemon_id, waited_us, details)
