-- Reads the value of each slot; false: the slot is free; OTHER_TYPE: its key is not a string.
--
-- Needs: n_slots
-- Defines: values, n_taken
-- Returns: an error, if a key cannot be read
local values, n_taken = {}, 0
for i = 1, n_slots do
  local found = redis.pcall('GET', KEYS[i])
  if type(found) == 'table' then
    if not string.find(found.err, 'WRONGTYPE', 1, true) then return found end
    found = OTHER_TYPE
  end
  values[i] = found
  if found then n_taken = n_taken + 1 end
end
