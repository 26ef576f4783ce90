-- Reads or adds the last successes of jobs: a sorted set of names, with the server's time in ms.
-- struct store_history describes the lines.
--
-- Keys:
--   key
-- Arguments:
--   wanted_name  the name to read
--   added        the lines to add; '': read
--   sender_ms    the present time on the clock of those lines
-- Replies:
--   {SCRIPT_DONE, line, why_unwritable}  both are '' after a write
local key, wanted_name, added, sender_ms = KEYS[1], ARGV[1], ARGV[2], ARGV[3]

local NAMES_MAX = 1000
local TTL_MS = 34560000000 -- 400 days, for yearly jobs
local OLD_TTL_MS = 3456000000
-- A success that lies further in the future has no known age, as in history/history.c.
local CLOCK_STEP_MAX_MS = 60000

local time = redis.call('TIME')
local now_ms = time[1] * 1000 + math.floor(time[2] / 1000)

local function age(score)
  return string.format('%.0f', math.max(now_ms - score, 0))
end

if added == '' then
  -- The last writer may have been of 1.2.0 or earlier, which set 40 days.
  if redis.call('PTTL', key) <= OLD_TTL_MS then redis.pcall('PEXPIRE', key, tostring(TTL_MS)) end
  local score = redis.call('ZSCORE', key, wanted_name)
  -- A full set may have dropped names that are older than its last one.
  local last_score = redis.call('ZREVRANGE', key, NAMES_MAX - 1, NAMES_MAX - 1, 'WITHSCORES')[2]
  local line = score and 'OK succeeded=' .. age(score) or
    'OK covered=' .. age(math.max(last_score or 0, now_ms - TTL_MS))
  if score and score - now_ms > CLOCK_STEP_MAX_MS then line = 'OK covered=0' end
  --include probe_write
  return {SCRIPT_DONE, line, probe_write(key)}
end

-- A full server refuses a ZADD only as the first write of a script, so the renewal comes first.
local is_new = redis.call('PEXPIRE', key, tostring(TTL_MS)) == 0
for ended_ms, name in string.gmatch(added, '(%d+) (%S+)') do
  local score = now_ms - (sender_ms - ended_ms)
  local old_score = tonumber(redis.call('ZSCORE', key, name) or 0)
  if score > old_score or old_score > now_ms then
    redis.call('ZADD', key, string.format('%.0f', score), name)
  end
end
for _, name in ipairs(redis.call('ZREVRANGE', key, NAMES_MAX, -1)) do
  redis.call('ZREM', key, name)
end
if is_new then redis.call('PEXPIRE', key, tostring(TTL_MS)) end
return {SCRIPT_DONE, '', ''}
