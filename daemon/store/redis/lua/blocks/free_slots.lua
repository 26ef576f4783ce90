-- Finds the slots that may be taken.
--
-- Needs: n_slots, mask, values, n_taken
-- Changes: limit
-- Defines: free_slots

-- A shared lock from before the mutex had slots takes them all.
if string.sub(tostring(values[1]), 1, #STORE_SHARED_PREFIX) == STORE_SHARED_PREFIX then
  limit = 0
end

-- The keys of the free slots of the mask, as many as the limit allows.
local function free_slots()
  local keys = {}
  for i = 1, n_slots do
    if not values[i] and string.byte(mask, i) == SCRIPT_SELECTED and n_taken + #keys < limit then
      keys[#keys + 1] = KEYS[i]
    end
  end
  return keys
end
