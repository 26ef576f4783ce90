-- Removes the locks at the slots of the mask, whoever holds them. KEYS: n slots, n holders, the
-- members of a shared lock. In the mask, 49 is the digit 1. force: 1 to remove expiring strings too.
local n, mask, force, marker, loss_channel, channel, message = unpack(ARGV)
n = tonumber(n)

--include read_slots
--include find_data
local first, refusal
for i = 1, n do
  local is_chosen = values[i] and string.byte(mask, i) == 49
  local data = is_chosen and find_data(KEYS[i], values[i])
  if data and not (force == '1' and data == 'expiring string') then
    refusal = {3, data, -2}
  elseif is_chosen then
    redis.call('DEL', KEYS[i])
    redis.pcall('DEL', KEYS[n + i])
    if values[i] == marker then redis.pcall('ZREMRANGEBYSCORE', KEYS[#KEYS], '-inf', '+inf') end
    first = first or data and '' or values[i]
  end
end
if not first then return refusal or {2} end
redis.pcall('PUBLISH', loss_channel, 'broken -')
--include tell
return {0, type(first) == 'string' and first or ''}
