-- Reads or adds the last successes of jobs: a sorted set of names, with the server's time in ms.
-- struct store_history describes the lines.
local key, wanted, added, sender_ms = KEYS[1], ARGV[1], ARGV[2], ARGV[3]
local NAMES_MAX = 1000
local TTL_MS = 3456000000
local time = redis.call('TIME')
local now = time[1] * 1000 + math.floor(time[2] / 1000)

local function age(score)
  return string.format('%.0f', math.max(now - score, 0))
end

if added == '' then
  local score = redis.call('ZSCORE', key, wanted)
  local last = redis.call('ZREVRANGE', key, NAMES_MAX - 1, NAMES_MAX - 1, 'WITHSCORES')[2]
  local line = score and 'OK succeeded=' .. age(score) or
    'OK covered=' .. age(math.max(last or 0, now - TTL_MS))
  -- With XX, this changes nothing.
  local probe = redis.pcall('ZADD', key, 'XX', 0, '')
  return {0, line, type(probe) == 'table' and probe.err or ''}
end

for ended_ms, name in string.gmatch(added, '(%d+) (%S+)') do
  local score = now - (sender_ms - ended_ms)
  if score > tonumber(redis.call('ZSCORE', key, name) or 0) then
    redis.call('ZADD', key, string.format('%.0f', score), name)
  end
end
for _, name in ipairs(redis.call('ZREVRANGE', key, NAMES_MAX, -1)) do
  redis.call('ZREM', key, name)
end
redis.call('PEXPIRE', key, string.format('%.0f', TTL_MS))
return {0, '', ''}
