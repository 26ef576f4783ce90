-- Reads or merges the records of scheduled jobs: a sorted set of lines, by the time of their last
-- change. Forgotten jobs have the time 0. A line is an encoded name, a space, and a record.
-- history/job_record.c has the same rules, and explains them.
--
-- Keys:
--   key
-- Arguments:
--   wanted_name  the name to read; '': all names
--   added        the lines to merge; '': read
--   sender_ms    the sender's time of day
-- Replies:
--   {SCRIPT_DONE, lines, ''}  the last line is 'FULL' if a new name would displace a job. There
--                             are no lines after a write
local key, wanted_name, added, sender_ms = KEYS[1], ARGV[1], ARGV[2], ARGV[3]

local NAMES_MAX = 500
local TTL_MS = 34560000000 -- 400 days
local CLOCK_STEP_MAX_MS = 60000
-- The positions of facts in a record
local FORGOTTEN = 1
local DONE = 2
local PRIOR = 3
local CALLED = 4
local ID = 5
local LATE = 7
-- The positions of numbers in a fact
local AT = 1
local START = 2
local LATE_MS = 2
local END = 3
local NEXT_END = 4

local lines, stored = redis.call('ZREVRANGE', key, 0, NAMES_MAX - 1), {}
if added ~= '' or wanted_name ~= '' then
  for _, line in ipairs(lines) do stored[line:match('^%S*')] = line end
end

if added == '' then
  local is_full = lines[NAMES_MAX] and redis.call('ZSCORE', key, lines[NAMES_MAX]) ~= '0'
  if wanted_name ~= '' then lines = {stored[wanted_name]} end
  if is_full then lines[#lines + 1] = 'FULL' end
  return {SCRIPT_DONE, table.concat(lines, '\n'), ''}
end

local no_fact = {0, 0, 0, 0, text = ''}

-- A damaged fact counts as missing.
local function parse(line)
  local facts = {}
  for text in (line .. '/'):gsub('^%S* ', ''):gmatch('([^/]*)/') do
    local at, start, stop, next_end = text:match('^([1-9]%d*),(%d+),?(%d*),?(%d*)[%d,]*$')
    facts[#facts + 1] = at and
      {tonumber(at), tonumber(start), tonumber(stop) or 0, tonumber(next_end) or 0, text = text} or
      no_fact
  end
  return facts
end

local function valid(fact)
  return fact and fact[AT] <= sender_ms + CLOCK_STEP_MAX_MS and fact or no_fact
end

-- Compares the numbers from this position on.
local function compare(a, b, first)
  for i = first, NEXT_END do
    if a[i] ~= b[i] then return a[i] - b[i] end
  end
  return 0
end

local function older_wins(kind, older, newer)
  if kind == LATE and older[LATE_MS] > newer[LATE_MS] then return older[END] > newer[AT] end
  return kind == ID or kind == CALLED or compare(older, newer, START) == 0
end

local function is_void(facts, kind, fact)
  local done = valid(facts[DONE])
  if kind == CALLED and done ~= no_fact then
    if fact[START] <= done[START] then return true end
    if fact[AT] <= done[AT] and fact[START] < done[END] then return true end
  end
  return kind ~= FORGOTTEN and fact[AT] <= valid(facts[FORGOTTEN])[AT]
end

local function merge_fact(facts, kind, other)
  if not facts[kind] or is_void(facts, kind, facts[kind]) then facts[kind] = no_fact end
  if other == no_fact or is_void(facts, kind, other) then return end
  local older, newer = valid(facts[kind]), other
  if older == no_fact then
    facts[kind] = other
    return
  end
  if compare(newer, older, AT) < 0 then older, newer = newer, older end
  facts[kind] = older_wins(kind, older, newer) and older or newer
  if kind == DONE and compare(older, newer, START) ~= 0 then merge_fact(facts, PRIOR, older) end
end

-- Returns the merged line, and whether its job is watched.
local function merge(name, old_line, line)
  local facts, texts = parse(old_line), {}
  for kind, other in ipairs(parse(line)) do merge_fact(facts, kind, valid(other)) end
  for kind, fact in ipairs(facts) do texts[kind] = fact.text end
  return name .. ' ' .. table.concat(texts, '/'), texts[ID] ~= ''
end

local has_changed
for line, name in added:gmatch('((%S+) [%d,/]+)\n') do
  local old_line = stored[name] or ''
  local new_line, is_watched = merge(name, old_line, line)
  if new_line ~= old_line then
    -- A full server refuses a ZADD only as the first write of a script.
    if not has_changed then redis.call('PEXPIRE', key, tostring(TTL_MS)) end
    redis.call('ZADD', key, is_watched and sender_ms or 0, new_line)
    redis.call('ZREM', key, old_line)
    stored[name], has_changed = new_line, true
  end
end
if has_changed then
  for _, line in ipairs(redis.call('ZREVRANGE', key, NAMES_MAX, -1)) do
    redis.call('ZREM', key, line)
  end
  redis.call('PEXPIRE', key, tostring(TTL_MS))
end
return {SCRIPT_DONE, '', ''}
