-- Reports the state of each slot, and changes nothing.
--
-- Keys:
--   the lock_key of each slot
--   the holder_key of each slot
-- Arguments:
--   n_slots, members_key
--   listed_queue_key  the queue_key; '': don't describe the hosts that wait
--   daemon_id, channel
--   message           optional: published if a slot is taken
-- Replies:
--   {SCRIPT_DONE, n_receivers, three members for each slot..., waiting_hosts}
--     a free slot     PTTL_MISSING, '', ''
--     a lock          left_ms, prefix, its holder
--     data            left_ms, IS_DATA, data_kind
--     waiting_hosts   only with listed_queue_key: see store_look.hosts
local n_slots, members_key, listed_queue_key, daemon_id, channel, message = unpack(ARGV)
n_slots = tonumber(n_slots)

local IS_DATA = true -- the server turns this into an integer

--include read_slots (may return)
--include read_holder
--include describe
--include find_data
local waiting_hosts = listed_queue_key ~= '' and
  describe_queue(listed_queue_key, channel, daemon_id)
if n_taken == 0 or not message then channel = nil end
--include maybe_publish

local reply = {SCRIPT_DONE, n_receivers}
for i = 1, n_slots do
  local found, description = values[i], ''
  local left_ms = found and redis.call('PTTL', KEYS[i]) or PTTL_MISSING
  local data_kind = found and find_data(KEYS[i], found)
  if data_kind then
    found, description = IS_DATA, data_kind
  elseif found == OTHER_TYPE then
    found = ''
  elseif found and string.sub(found, 1, #STORE_SHARED_PREFIX) == STORE_SHARED_PREFIX then
    found, description = STORE_SHARED_PREFIX, describe_sharer(members_key)
  elseif found then
    description = describe_holder(read_holder(KEYS[n_slots + i], found), left_ms)
    found = string.sub(found, 1, SCRIPT_PREFIX_LEN)
  end
  reply[3 * i] = left_ms
  reply[3 * i + 1], reply[3 * i + 2] = found or '', description
end
if waiting_hosts then reply[#reply + 1] = waiting_hosts end
return reply
