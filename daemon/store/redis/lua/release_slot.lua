-- Removes the value from each slot that has it.
--
-- Keys:
--   the lock_key of each slot
--   the holder_key of each slot  only if the lock was announced
-- Arguments:
--   n_slots, value
--   loss_channel                 tells the holder, if that is another daemon; otherwise ''
--   channel, message             optional: published if the value was removed
--   counter_key                  only with a loss_channel, and always the last: disarmed
-- Replies:
--   n_receivers                  removed
--   {SCRIPT_HELD}                only other values were found
--   {SCRIPT_GONE}                all slots are free
local counter_key = ARGV[3] ~= '' and table.remove(ARGV)
local n_slots, value, loss_channel, channel, message = unpack(ARGV)
n_slots = tonumber(n_slots)

--include publish
--include read_slots
local values, unreadable = read_slots(n_slots)
if unreadable then return unreadable end

local is_removed, is_taken = false, false
for i = 1, n_slots do
  if values[i] == value then
    redis.call('DEL', KEYS[i])
    if KEYS[n_slots + i] then redis.pcall('DEL', KEYS[n_slots + i]) end
    is_removed = true
  elseif values[i] then
    is_taken = true
  end
end
if not is_removed then return {is_taken and SCRIPT_HELD or SCRIPT_GONE} end

if counter_key then
  --include disarm_counter
  disarm_counter(counter_key)
  redis.pcall('PUBLISH', loss_channel, 'free -')
end
return publish(channel, message)
