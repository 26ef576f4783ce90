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
