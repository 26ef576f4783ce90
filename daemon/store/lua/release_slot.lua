-- Removes the value from each slot that has it. KEYS: n slots, and if announced n holders.
local value, n, channel, message = unpack(ARGV)
n = tonumber(n)

-- `values` has the value of each slot; true: a key of another type.
local values, taken = {}, 0
for i = 1, n do
  local there = redis.pcall('GET', KEYS[i])
  if type(there) == 'table' then
    if not string.find(there.err, 'WRONGTYPE', 1, true) then return there end
    there = true
  end
  values[i] = there
  if there then taken = taken + 1 end
end
local done = false
for i = 1, n do
  if values[i] == value then
    redis.call('DEL', KEYS[i])
    if KEYS[n + i] then redis.pcall('DEL', KEYS[n + i]) end
    done = true
  end
end
if not done then return {taken > 0 and 1 or 2} end
--include tell
return got
