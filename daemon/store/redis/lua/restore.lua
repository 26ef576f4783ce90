-- Renews a lock that the server has forgotten: see store_extend.restores.
--
-- Keys:
--   lock_key, counter_key, offer_key, offers_key, members_key
--   last_key               the wish of a shared lock; else the key of an announcement, if any
-- Arguments:
--   value, ttl_ms          the lock
--   marker
--   channel                its subscribers are counted
--   fence, counter_ttl_ms  the lock's fence
--   announcement           '': none
--   is_shared              '1': the value is a member of a shared lock
-- Replies:
--   n_subscribers          restored, or renewed
--   {SCRIPT_DONE, n_subscribers, writer_waits, new_fence}  the same for a shared lock
--   {SCRIPT_HELD}, {SCRIPT_GONE}, {SCRIPT_OTHER, data_kind, left_ms}
local lock_key, counter_key, offer_key, offers_key, members_key, last_key = unpack(KEYS)
local value, ttl_ms, marker, channel, fence, counter_ttl_ms, announcement, is_shared = unpack(ARGV)
fence, is_shared = tonumber(fence), is_shared == '1'

--include members
--include read_lock
local current, refusal = read_lock(lock_key)
if refusal then return refusal end
local counter = redis.call('GET', counter_key) or ''
local count = tonumber(counter) or 0
local offered, offer_fence = string.match(redis.call('GET', offer_key) or '', '^(%S+) (%d+)$')
local has_offer = tonumber(offer_fence) == count
local is_armed = string.sub(counter, 1, #ARMED_PREFIX) == ARMED_PREFIX
local time = redis.call('TIME')
local now_ms = time[1] * 1000 + math.floor(time[2] / 1000)
local writer_waits = is_shared and type(redis.pcall('GET', last_key)) == 'string'

local function have_all_members_offered()
  local members = redis.call('ZREVRANGE', members_key, 0, -1)
  for _, member in ipairs(members) do
    local has_offered = tonumber(redis.call('ZSCORE', offers_key, member) or 0) > 0
    if not has_offered and is_member(members_key, member, now_ms) then return false end
  end
  return #members > 0
end

if not current then
  if count >= fence and not is_armed and not has_offer then return {SCRIPT_GONE} end
elseif current == marker then
  if not is_shared and not have_all_members_offered() then return {SCRIPT_HELD} end
elseif current ~= value and not (has_offer and current == offered) then
  return {SCRIPT_HELD}
end

-- The counter that was lost may have given higher fences than this lock's.
count = math.max(is_shared and count + 1 or count, fence, time[1] * 1000000 + time[2])
-- A full server refuses a SET only as the first write of a script, so another write comes first.
redis.call('DEL', offer_key)
redis.call('SET', counter_key, ARMED_PREFIX .. string.format('%.0f', count), 'PX', counter_ttl_ms)
redis.call('SET', lock_key, is_shared and marker or value, 'PX', ttl_ms)
-- Members remain only if the lock was shared and stays so.
if is_shared ~= (current == marker) then redis.call('DEL', members_key) end
local n_subscribers = redis.pcall('PUBSUB', 'NUMSUB', channel)[2] or UNKNOWN_COUNT
if is_shared then
  --include last_expiry
  remove_expired(members_key, now_ms)
  redis.call('ZADD', members_key, string.format('%.0f', now_ms + ttl_ms), value)
  expire_shared_lock(lock_key, members_key, last_expiry(members_key) - now_ms)
  return {SCRIPT_DONE, n_subscribers, writer_waits and 1 or 0, count}
end
if last_key then
  --include announce
  announce(last_key, value, ttl_ms, announcement, time)
end
return n_subscribers
