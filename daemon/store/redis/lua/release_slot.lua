-- Removes the value from each slot that has it. KEYS: n slots, and if announced n holders.
local n, value, loss_channel, channel, message = unpack(ARGV)
n = tonumber(n)

--include read_slots
local done = false
for i = 1, n do
  if values[i] == value then
    redis.call('DEL', KEYS[i])
    if KEYS[n + i] then redis.pcall('DEL', KEYS[n + i]) end
    done = true
  end
end
if not done then return {taken > 0 and 1 or 2} end
if loss_channel ~= '' then redis.pcall('PUBLISH', loss_channel, 'free -') end
--include tell
return got
