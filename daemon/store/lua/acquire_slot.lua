-- Acquires the lowest free slot of the mask, unless `limit` slots are taken. KEYS: n slots, the
-- counter, and with an announcement n holders.
local n, mask, limit, value, ttl, floor, counter_ttl, announcement, channel, message, mode,
  queue, me, waited = unpack(ARGV)
n, limit = tonumber(n), tonumber(limit)
local counter = KEYS[n + 1]

--include next_fence
--include read_slots
--include free_slots
--include queue
local at = taken < limit and may_take(false) and free or 0
for i = 1, n do
  -- A slot with this daemon's turn goes before a free one, and that before the turn of another.
  if values[i] and taken <= limit and string.byte(mask, i) == 49 and may_take(values[i]) and
    (at == 0 or values[i] == '~turn.' .. me) then
    at = i
  end
end
for i = n, 1, -1 do
  if values[i] == value then at = i end
end
if at == 0 then
  --include slots_left
  --include wait
  serve(free_slots())
  for i = 1, n do values[i] = tostring(values[i]) end
  return with_queue({1, shortest, got, string.sub(redis.sha1hex(table.concat(values)), 1, 8), fence,
    last and 0 or 1, table.concat(map)})
end
redis.call('SET', KEYS[at], value, 'PX', ttl)
--include keep_fence
local holder = KEYS[n + 1 + at]
--include announce
if not values[at] then taken = taken + 1 end
values[at], map[at] = value, '1'
leave('first')
serve(free_slots())
return with_queue({0, fence, at, last and 0 or 1, table.concat(map)})
