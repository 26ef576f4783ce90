-- `values` has the value of each slot: false if it is free, true if its key has another type.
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
