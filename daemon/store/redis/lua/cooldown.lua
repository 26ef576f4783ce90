-- Replaces the lock by a cooldown: nobody holds the lock, and nobody can acquire it.
--
-- Keys:
--   lock_key
--   holder_key             only if the lock was announced, or with counter_key
--   counter_key            optional: disarmed
-- Arguments:
--   value                  the lock
--   new_value, ttl_ms      the cooldown, which may be a mark
--   channel, message       published for a mark
--   the queue's arguments  optional
-- Replies:
--   {SCRIPT_DONE}          perhaps inside SCRIPT_QUEUED; also if the key had new_value already
--   {SCRIPT_HELD}, {SCRIPT_GONE}, {SCRIPT_OTHER, data_kind, left_ms}
local lock_key, holder_key, counter_key = unpack(KEYS)
local value, new_value, ttl_ms, channel, message, queue_flags, queue_key, daemon_id, waited_us,
  details = unpack(ARGV)

--include queue/has_flag
--include publish
--include queue/queue
--include read_lock
local current, refusal = read_lock(lock_key)
if refusal then return refusal end
if not current then return {SCRIPT_GONE} end
if current == new_value then
  -- A repeat must write too, since WAIT covers only the writes of its own connection.
  local left_ms = redis.call('PTTL', lock_key)
  if left_ms > 0 then redis.pcall('PEXPIRE', lock_key, left_ms) end
  return {SCRIPT_DONE}
end
if current ~= value then return {SCRIPT_HELD} end

-- A full server refuses a SET only as the first write of a script, so another write comes first.
local has_written = holder_key and tonumber(redis.pcall('DEL', holder_key))
if not has_written then redis.pcall('PEXPIRE', lock_key, ttl_ms) end
redis.call('SET', lock_key, new_value, 'PX', ttl_ms)
if counter_key then
  --include disarm_counter
  disarm_counter(counter_key)
end

-- A mark ends the wait on all hosts, whatever their position in the queue.
if string.find(new_value, '^~done%.') then publish(channel, message, queue_flags, queue_key) end
-- The first host checks the key, and so learns when the cooldown ends.
local queue = open_queue(channel, queue_flags, queue_key, daemon_id, waited_us, details)
notify_first(queue, 'turn')
-- So do the daemons outside the queue.
if has_flag(queue.flags, 'gap') then redis.pcall('PUBLISH', channel, 'free,gap ' .. daemon_id) end
return with_queue(queue, {SCRIPT_DONE})
