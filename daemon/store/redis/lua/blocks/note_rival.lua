-- Adds what is known about the holder to the `answer` of a refused ACQUIRE. Only a first attempt,
-- which has no channel, compares the slots.
--include rival_slots
local slots = not channel and rival_slots(holder, there)
if listens or slots then answer = {5, answer, listens and 1 or 0, slots or 0} end
