-- A shared lock from before the mutex had slots takes them all.
if string.sub(tostring(values[1]), 1, 8) == '~shared.' then limit = 0 end

-- The keys of the free slots of the mask, as many as the limit allows. 49 is the digit 1.
local function free_slots()
  local keys = {}
  for i = 1, n do
    if not values[i] and string.byte(mask, i) == 49 and taken + #keys < limit then
      keys[#keys + 1] = KEYS[i]
    end
  end
  return keys
end
