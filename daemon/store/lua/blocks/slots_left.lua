-- The remaining time of each slot, and the shortest one.
local left, shortest = {}, -2
for i = 1, n do
  left[i] = values[i] and redis.call('PTTL', KEYS[i]) or -2
  if left[i] > -2 and (shortest < 0 or (left[i] >= 0 and left[i] < shortest)) then
    shortest = left[i]
  end
end
