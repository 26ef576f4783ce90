-- Removes the locks at the slots of the mask. KEYS: n slots, n holders.
local n, mask, channel, message = unpack(ARGV)
n = tonumber(n)

-- `values` has the value of each slot; true: a key of another type.
local values, first = {}, nil
for i = 1, n do
  local there = redis.pcall('GET', KEYS[i])
  if type(there) == 'table' then
    if not string.find(there.err, 'WRONGTYPE', 1, true) then return there end
    there = true
  end
  values[i] = there
end
for i = 1, n do
  if values[i] and string.byte(mask, i) == 49 then
    redis.call('DEL', KEYS[i])
    redis.pcall('DEL', KEYS[n + i])
    first = first or values[i]
  end
end
if not first then return {2} end
local got
--include publish
return {0, type(first) == 'string' and first or ''}
