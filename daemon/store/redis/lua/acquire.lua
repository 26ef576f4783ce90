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

--include fence
local fence, failure = next_fence(counter_key, fence_floor, counter_ttl_ms, loss_channel)
if failure then return failure end

local is_new = redis.call('SET', lock_key, value, 'NX', 'PX', ttl_ms)
if not is_new then
  --include held_reply
  --include publish
  --include read_rival
  --include with_notes
  local current, refusal = read_rival(lock_key, value)
  if refusal then return refusal end
  if current ~= value then
    local n_receivers = publish(channel, message)
    local left_ms = redis.call('PTTL', lock_key)
    local rival_n_slots, holder
    -- Only a first attempt, which has no channel, reads the holder's announcement.
    if holder_key and not channel then
      --include describe_rival
      rival_n_slots, holder = describe_rival(holder_key, current, left_ms, announcement, fence.time)
    end
    local reply = held_reply(current, left_ms, n_receivers, fence)
    return with_notes(reply, fence.has_listener, rival_n_slots, holder)
  end
  redis.call('SET', lock_key, value, 'PX', ttl_ms)
end

save_fence(fence, counter_key, counter_ttl_ms)
local granted = fence.is_new and -fence.value or fence.value
local was_deleted
if holder_key then
  --include announce
  was_deleted = announce(holder_key, value, ttl_ms, announcement, fence.time, is_new)
end
if not fence.has_listener and not was_deleted then return granted end

--include start_grace
if not start_grace(fence, counter_key, loss_channel) then return granted end
return {SCRIPT_NOTED, granted, HAS_LISTENER}
