-- Acquires the lowest free slot of the mask, unless `limit` slots are taken. KEYS: n slots, the
-- counter, and with an announcement n holders.
local value, ttl, n, limit, mask, floor, counter_ttl, announcement, channel, message = unpack(ARGV)
n, limit = tonumber(n), tonumber(limit)
local counter = KEYS[n + 1]

--include next_fence
--include read_slots
local at = taken < limit and free or 0
for i = n, 1, -1 do
  if values[i] == value then at = i end
end
if at == 0 then
  --include slots_left
  for i = 1, n do values[i] = tostring(values[i]) end
  --include want
  return {1, shortest, got, string.sub(redis.sha1hex(table.concat(values)), 1, 8), fence,
    last and 0 or 1, table.concat(map)}
end
redis.call('SET', KEYS[at], value, 'PX', ttl)
--include keep_fence
local holder = KEYS[n + 1 + at]
--include announce
map[at] = '1'
return {0, fence, at, last and 0 or 1, table.concat(map)}
