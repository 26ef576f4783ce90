-- Needs `clock`, which is nil or a reply to TIME.
local function now_ms()
  clock = clock or redis.pcall('TIME')
  return clock.err and 0 or clock[1] * 1000 + math.floor(clock[2] / 1000)
end

-- Replaces the times of stamp.lua by held=, and by silent= if a renewal is overdue. A daemon renews
-- an announced lock after a third of its lease, and at least every 10 s. Also returns a rank: the
-- higher, the more the holder matters. `left`: the remaining lease in ms
local function describe_holder(text, left)
  local who, renew, since, seen = string.match(text, '^(.*) renew=(%a+) since=(%d+) seen=(%d+)$')
  if not who or now_ms() == 0 then return text, 0 end
  local held, silent = math.max(now_ms() - since, 0), math.max(now_ms() - seen, 0)
  local lease = silent + left
  text = who .. string.format(' held=%.0f', held)
  if renew ~= 'yes' or silent <= 1.5 * math.min(lease / 3, 10000) + 500 then return text, held end
  return text .. string.format(' silent=%.0f', silent), math.huge
end
