-- Adds what is known about the holder to the `answer` of a refused ACQUIRE. Only a first attempt,
-- which has no channel, reads the announcement.
if holder and not channel then
  --include read_holder
  --include rival_slots
  --include describe_holder
  local text = read_holder(holder, there)
  local description = describe_holder(text, answer[2])
  answer = {5, answer, listens and 1 or 0, rival_slots(text) or 0, description}
elseif listens then
  answer = {5, answer, 1}
end
