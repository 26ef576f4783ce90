-- `values` has the value of each slot, and `map` a digit: 0 free, 1 a lock, 2 a resting string, 3 a
-- key of another type. Shared locks and turns count as locks. `free` is the lowest free slot of the
-- mask.
local values, map, taken, free = {}, {}, 0, 0
for i = 1, n do
  local there = redis.pcall('GET', KEYS[i])
  if type(there) == 'table' then
    if not string.find(there.err, 'WRONGTYPE', 1, true) then return there end
    there = true
  end
  values[i], map[i] = there, '0'
  if there then
    taken, map[i] = taken + 1, '1'
    if there == true then map[i] = '3'
    elseif string.byte(there) == 126 and not string.find(there, '^~%l+%.') then
      map[i] = '2'
    end
  elseif free == 0 and string.byte(mask, i) == 49 then
    free = i
  end
end
