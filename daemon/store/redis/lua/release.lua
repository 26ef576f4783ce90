-- Removes the lock if its key has this value, and passes it on.
--
-- Keys:
--   lock_key
--   holder_key             only if the lock was announced, or with counter_key
--   counter_key            optional: disarmed, or restored if it has expired
-- Arguments:
--   value                  the lock
--   channel, message       optional: published if the lock becomes free
--   the queue's arguments  optional
--   fence, counter_ttl_ms  only with counter_key; always the last two
-- Replies:
--   n_subscribers          removed; perhaps inside SCRIPT_QUEUED
--   -turn_ms               replaced by the turn of the first host
--   {SCRIPT_HELD}, {SCRIPT_GONE}, {SCRIPT_OTHER, data_kind, left_ms}
local lock_key, holder_key, counter_key = unpack(KEYS)
local counter_ttl_ms = counter_key and table.remove(ARGV)
local fence = counter_key and table.remove(ARGV)
local value, channel, message, queue_flags, queue_key, daemon_id, waited_us, details = unpack(ARGV)

--include read_lock
local current, refusal = read_lock(lock_key)
if refusal then return refusal end
if current ~= value then return {current and SCRIPT_HELD or SCRIPT_GONE} end

if counter_key then
  --include disarm_counter
  if #disarm_counter(counter_key) < FENCE_MIN_DIGITS then
    redis.pcall('SET', counter_key, fence, 'PX', counter_ttl_ms)
  end
end
-- If no host is expected, one command removes both keys. That may fail while a hash slot moves.
local is_uncontended = queue_flags == '' or queue_flags == 'cluster,'
local removed_both =
  holder_key and is_uncontended and tonumber(redis.pcall('DEL', lock_key, holder_key))
if not removed_both then
  if holder_key then redis.pcall('DEL', holder_key) end
  if queue_flags == 'expected,' and not waited_us then
    --include queue/hand_over
    local turn_ms = hand_over(lock_key, channel, queue_key, daemon_id)
    if turn_ms then return -turn_ms end
  end
  redis.call('DEL', lock_key)
end

--include queue/pass_on
return pass_on(lock_key, channel, message, queue_flags, queue_key, daemon_id, waited_us, details)
