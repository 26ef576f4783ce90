-- Removes the locks at the slots of the mask, whoever holds them. Keys with data stay.
--
-- Keys:
--   the lock_key of each slot
--   the holder_key of each slot
--   members_key
-- Arguments:
--   n_slots, mask     the slots to free
--   force             '1': also remove data, if it is a string that expires
--   only_period       remove only a mark of this period; '0': any lock
--   marker
--   counter_key       flagged if a holder listens, or else disarmed. Not a declared key, since it
--                     may be missing
--   loss_channel      tells the holders
--   channel, message  optional: published if a lock was removed
-- Replies:
--   {SCRIPT_DONE, first_removed}             '': it was data, or not a string
--   {SCRIPT_GONE}                            the slots were free, or had no such mark
--   {SCRIPT_OTHER, data_kind, PTTL_MISSING}  the taken slots have only data
local n_slots, mask, force, only_period, marker, counter_key, loss_channel, channel, message =
  unpack(ARGV)
n_slots = tonumber(n_slots)

--include disarm_counter
--include find_data
--include flag_counter
--include publish
--include read_slots
local values, unreadable = read_slots(n_slots)
if unreadable then return unreadable end

local first_removed, refusal, had_holder
for i = 1, n_slots do
  local is_chosen = values[i] and string.byte(mask, i) == SCRIPT_SELECTED and
    (only_period == '0' or string.match(tostring(values[i]), '^~done%.(%d+)%.') == only_period)
  local data_kind = is_chosen and find_data(KEYS[i], values[i])
  if data_kind and not (force == '1' and data_kind == SCRIPT_EXPIRING_STRING) then
    refusal = {SCRIPT_OTHER, data_kind, PTTL_MISSING}
  elseif is_chosen then
    redis.call('DEL', KEYS[i])
    redis.pcall('DEL', KEYS[n_slots + i])
    if values[i] == marker then redis.pcall('ZREMRANGEBYSCORE', KEYS[#KEYS], '-inf', '+inf') end
    had_holder = had_holder or values[i] == marker or not string.find(tostring(values[i]), '^~')
    first_removed = first_removed or data_kind and '' or values[i]
  end
end
if not first_removed then return refusal or {SCRIPT_GONE} end

if had_holder and not flag_counter(counter_key, loss_channel) then disarm_counter(counter_key) end
redis.pcall('PUBLISH', loss_channel, 'broken -')
publish(channel, message)
return {SCRIPT_DONE, type(first_removed) == 'string' and first_removed or ''}
