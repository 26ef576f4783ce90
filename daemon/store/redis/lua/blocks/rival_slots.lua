-- rival_slots() returns the number of slots in a holder's announcement, if it differs from this
-- daemon's.
--
-- Needs: announcement
-- Defines: rival_slots
local function rival_slots(text)
  local pattern = ' slots=(%d+) renew='
  local slots = string.match(text, pattern)
  return slots ~= string.match(announcement, pattern) and slots
end
