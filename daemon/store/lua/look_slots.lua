-- Reports the locks of all slots. KEYS: n slots, n holders.
local n, mask, limit, channel, message = unpack(ARGV)
n, limit = tonumber(n), tonumber(limit)

--include read_slots
--include slots_left
--include tell
local held = free == 0 or taken >= limit
local answer = {held and 1 or 2, shortest, got, table.concat(map)}
for i = 1, n do
  local text, mark = '', ''
  if type(values[i]) == 'string' then
    -- An announcement begins with the digest of its lock. That of an earlier lock is ignored.
    mark, text = redis.sha1hex(string.sub(values[i], 1, 64)) .. ' ', redis.pcall('GET', KEYS[n + i])
  end
  if type(text) ~= 'string' or string.sub(text, 1, #mark) ~= mark then text = mark end
  answer[4 + i], answer[4 + n + i] = left[i], string.sub(text, #mark + 1)
end
return answer
