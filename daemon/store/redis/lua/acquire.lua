-- Acquires the lock if its key is free, or has this value already.
--
-- Keys:
--   lock_key
--   counter_key                  only if a fence is wanted
--   holder_key                   only with an announcement
-- Arguments:
--   value, ttl_ms                the lock
--   fence_floor, counter_ttl_ms  '': no fence is wanted
--   announcement                 '': none
--   loss_channel                 '': don't look for a former holder
--   channel, message             optional: published if the lock is held
-- Replies, perhaps inside SCRIPT_NOTED:
--   fence                        acquired; negative: the counter is new; 0: no fence is wanted
--   {SCRIPT_HELD, left_ms, n_receivers, prefix, fence, is_counter_new}
--   {SCRIPT_OTHER, data_kind, left_ms}
local lock_key, counter_key, holder_key = unpack(KEYS)
local value, ttl_ms, fence_floor, counter_ttl_ms, announcement, loss_channel, channel,
  message = unpack(ARGV)
if fence_floor == '' then holder_key = KEYS[2] end

--include next_fence (may return)
--include find_listener
if not redis.call('SET', lock_key, value, 'NX', 'PX', ttl_ms) then
  --include read_rival (may return)
  if current ~= value then
    --include maybe_publish
    local reply = {SCRIPT_HELD, redis.call('PTTL', lock_key), n_receivers,
      string.sub(current, 1, SCRIPT_PREFIX_LEN), fence, had_counter and OLD_COUNTER or NEW_COUNTER}
    --include note_rival
    return reply
  end
  redis.call('SET', lock_key, value, 'PX', ttl_ms)
end

--include keep_fence
--include announce
if has_listener then
  redis.pcall('PUBLISH', loss_channel, 'forgotten -')
  return {SCRIPT_NOTED, -fence, HAS_LISTENER}
end
return had_counter and fence or -fence
