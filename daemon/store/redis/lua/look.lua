-- Reports each slot by three members: the remaining time (-2: the slot is free), the beginning of
-- the value, and the holder. A key that is no lock has the number 1 and what it holds instead of
-- the last two. If a slot is taken, the message tells other daemons that a client waits.
-- With the key of the queue, a last member describes the hosts that wait.
-- KEYS: n slots, n holders.
local n, members, queue, me, channel, message = unpack(ARGV)
n = tonumber(n)

--include read_slots
--include read_holder
--include describe
--include find_data
local hosts = queue ~= '' and describe_queue(queue, channel, me)
if taken == 0 or not message then channel = nil end
--include tell
local answer = {0, got}
for i = 1, n do
  local there, text = values[i], ''
  local left = there and redis.call('PTTL', KEYS[i]) or -2
  local data = there and find_data(KEYS[i], there)
  if data then
    there, text = true, data
  elseif there == true then
    there = ''
  elseif there and string.sub(there, 1, 8) == '~shared.' then
    there, text = '~shared.', describe_sharer(members)
  elseif there then
    text = describe_holder(read_holder(KEYS[n + i], there), left)
    there = string.sub(there, 1, 8)
  end
  answer[3 * i] = left
  answer[3 * i + 1], answer[3 * i + 2] = there or '', text
end
if hosts then answer[#answer + 1] = hosts end
return answer
