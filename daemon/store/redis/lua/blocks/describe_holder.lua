-- Turns an announcement into the description of its holder.
--
-- Changes: clock
-- Defines: clock_ms, describe_holder

-- A daemon renews an announced lock after a third of its lease, and at least this often.
local RENEWAL_MAX_MS = 10000
local SLACK_MS = 500

-- The server's clock; 0: it may not be read.
local function clock_ms()
  clock = clock or redis.pcall('TIME')
  return clock.err and 0 or clock[1] * 1000 + math.floor(clock[2] / 1000)
end

-- Replaces the times of stamp.lua by held=, and by silent= if a renewal is overdue. Also returns a
-- rank: the higher, the more the holder matters. `left_ms`: what remains of the lease
local function describe_holder(text, left_ms)
  local who, renew, since_ms, seen_ms =
    string.match(text, '^(.*) renew=(%a+) since=(%d+) seen=(%d+)$')
  if not who or clock_ms() == 0 then return text, 0 end
  local held_ms = math.max(clock_ms() - since_ms, 0)
  local silent_ms = math.max(clock_ms() - seen_ms, 0)
  local lease_ms = silent_ms + left_ms
  text = who .. string.format(' held=%.0f', held_ms)
  if renew ~= 'yes' or silent_ms <= 1.5 * math.min(lease_ms / 3, RENEWAL_MAX_MS) + SLACK_MS then
    return text, held_ms
  end
  return text .. string.format(' silent=%.0f', silent_ms), math.huge
end
