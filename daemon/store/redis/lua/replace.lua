-- Replaces the lock by a new one, if its key has either of the two values.
--
-- Keys:
--   lock_key
--   counter_key                  only if a fence is wanted
--   holder_key                   only with an announcement
-- Arguments:
--   value                        the old lock
--   new_value, ttl_ms            the new lock
--   channel                      its subscribers are counted
--   fence_floor, counter_ttl_ms  '': no fence is wanted
--   announcement                 '': none
-- Replies:
--   n_subscribers                replaced, and no fence is wanted
--   {SCRIPT_DONE, fence, n_subscribers, is_counter_new}
--   {SCRIPT_HELD or SCRIPT_GONE, fence, UNKNOWN_COUNT, is_counter_new}
--   {SCRIPT_OTHER, data_kind, left_ms}
local lock_key, counter_key, holder_key = unpack(KEYS)
local value, new_value, ttl_ms, channel, fence_floor, counter_ttl_ms, announcement = unpack(ARGV)
if fence_floor == '' then holder_key = KEYS[2] end

--include next_fence (may return)
local is_counter_new = had_counter and OLD_COUNTER or NEW_COUNTER
--include read_lock (may return)
if current ~= value and current ~= new_value then
  return {current and SCRIPT_HELD or SCRIPT_GONE, fence, UNKNOWN_COUNT, is_counter_new}
end

redis.call('SET', lock_key, new_value, 'PX', ttl_ms)
--include keep_fence
value = new_value
--include announce
local n_subscribers = redis.pcall('PUBSUB', 'NUMSUB', channel)[2] or UNKNOWN_COUNT
return fence_floor == '' and n_subscribers or {SCRIPT_DONE, fence, n_subscribers, is_counter_new}
