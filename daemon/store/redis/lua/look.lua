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

--include count_taken
--include describe_holder
--include queue/describe_queue
--include describe_sharer
--include find_data
--include new_clock
--include publish
--include read_announcement
--include read_slots
local now_us = new_clock()

-- Returns the three members of the reply for a slot.
local function describe_slot(found, lock_key, holder_key)
  if not found then return PTTL_MISSING, '', '' end
  local left_ms = redis.call('PTTL', lock_key)
  local data_kind = find_data(lock_key, found)
  if data_kind then return left_ms, IS_DATA, data_kind end
  if found == OTHER_TYPE then return left_ms, '', '' end
  if string.sub(found, 1, #STORE_SHARED_PREFIX) == STORE_SHARED_PREFIX then
    return left_ms, STORE_SHARED_PREFIX, describe_sharer(members_key, now_us)
  end
  local holder = describe_holder(read_announcement(holder_key, found), left_ms, now_us)
  return left_ms, string.sub(found, 1, SCRIPT_PREFIX_LEN), holder
end

local values, unreadable = read_slots(n_slots)
if unreadable then return unreadable end
local waiting_hosts = listed_queue_key ~= '' and
  describe_queue(listed_queue_key, channel, daemon_id, now_us)

local reply = {SCRIPT_DONE, UNKNOWN_COUNT}
if message and count_taken(values) > 0 then reply[2] = publish(channel, message) end
for i = 1, n_slots do
  local at = 3 * i
  reply[at], reply[at + 1], reply[at + 2] = describe_slot(values[i], KEYS[i], KEYS[n_slots + i])
end
if waiting_hosts then reply[#reply + 1] = waiting_hosts end
return reply
