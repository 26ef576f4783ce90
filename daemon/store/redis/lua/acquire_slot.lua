-- Acquires the lowest free slot of the mask, unless `limit` slots are taken. KEYS: n slots, the
-- counter, and with an announcement n holders.
local n, mask, limit, value, ttl, floor, counter_ttl, announcement, channel, message, mode,
  queue, me, waited, details = unpack(ARGV)
n, limit = tonumber(n), tonumber(limit)
local counter = KEYS[n + 1]

--include next_fence
--include read_slots
--include free_slots
--include queue
local at = 0 -- the slot to take; 0: none. In the mask, 49 is the digit 1.
if taken < limit and may_take(false) then
  for i = n, 1, -1 do
    if not values[i] and string.byte(mask, i) == 49 then at = i end
  end
end
for i = 1, n do
  -- The best slot has this daemon's turn. Next comes a free one, then the turn of another daemon.
  if values[i] and taken <= limit and string.byte(mask, i) == 49 and may_take(values[i]) and
    (at == 0 or values[i] == '~turn.' .. me) then
    at = i
  end
end
for i = n, 1, -1 do
  if values[i] == value then at = i end
end
-- Every host can use the first slot, so its holder is the likeliest to have fewer slots.
--include read_holder
--include rival_slots
local slots = (at > 1 or at == 0 and not channel) and
  rival_slots(read_holder(KEYS[n + 2], values[1]))
local function finish(answer) return with_queue(slots and {5, answer, 0, slots} or answer) end
if at == 0 then
  -- The answer has the form that acquire.lua gives it, with the shortest remaining time. It reports
  -- a cooldown ('~'), or a key of another type, only if all taken slots are of that kind. It
  -- reports a turn if that expires first.
  local shortest, kind, cooldowns, others = -2, '', 0, 0
  for i = 1, n do
    local left = values[i] and redis.call('PTTL', KEYS[i]) or -2
    if left > -2 and (shortest < 0 or left >= 0 and left < shortest) then
      shortest, kind = left, string.match(tostring(values[i]), '^~turn%.') or ''
    end
    if values[i] == true then
      others = others + 1
    elseif string.find(values[i] or '', '^~') and not string.find(values[i], '^~%l+%.') then
      cooldowns = cooldowns + 1
    end
  end
  -- A mutex that a reload has reduced to one slot can have a mark.
  kind = string.match(tostring(values[1]), '^~done%.') or kind
  --include wait
  serve(free_slots())
  if taken > 0 and others == taken then return with_queue({3, '', shortest}) end
  return finish({1, shortest, got, taken > 0 and cooldowns == taken and '~' or kind, fence,
    last and 0 or 1})
end
redis.call('SET', KEYS[at], value, 'PX', ttl)
--include keep_fence
local holder = KEYS[n + 1 + at]
--include announce
if not values[at] then taken = taken + 1 end
values[at] = value
leave('first')
serve(free_slots())
return finish({0, fence, at, last and 0 or 1})
