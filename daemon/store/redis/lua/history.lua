-- Reads or adds lines of the shared history, a sorted set in the order of their arrival. Without
-- lines to add, answers the lines of a name ('': of all names), and why adding would fail.
-- history/shared_entries.h describes a line.
local key, wanted, added = KEYS[1], ARGV[1], ARGV[2]
local BYTES_MAX, PER_NAME, TTL_MS = 120000, 10, '2592000000'

local function parse(line)
  if #line >= 4096 or string.find(line, '\0', 1, true) then return end
  return string.match(line, '^(%x+) ITEM (%S+) ')
end

local stored = redis.pcall('ZREVRANGE', key, 0, 999)
local is_rubbish = stored.err and string.find(stored.err, 'WRONGTYPE')
if stored.err and not is_rubbish then return stored end

if added == '' then
  local lines = {}
  for _, line in ipairs(stored) do
    local id, name = parse(line)
    if id and (wanted == '' or name == wanted) then lines[#lines + 1] = line end
  end
  -- With XX, this changes nothing.
  local probe = not is_rubbish and redis.pcall('ZADD', key, 'XX', 0, '')
  return {0, table.concat(lines, '\n'), type(probe) == 'table' and probe.err or ''}
end

-- All lines, oldest first, and the index of each lock's valid line. That is its last one, except
-- that the line of a grant, which may arrive late, replaces no other.
local lines, ids, names, valid = {}, {}, {}, {}
local function add(line)
  local i, id, name = #lines + 1, parse(line)
  lines[i], ids[i], names[i] = line, id or false, name or false
  if id and not (valid[id] and string.find(line, ' result=unknown', 1, true)) then valid[id] = i end
end
for i = #stored, 1, -1 do add(stored[i]) end
for line in string.gmatch(added, '[^\n]+') do add(line) end

local top = stored[1] and tonumber(redis.call('ZSCORE', key, stored[1])) or 0
local new, old, is_kept, counts, bytes = {}, {}, {}, {}, 0
for i = #lines, 1, -1 do
  local line, name = lines[i], names[i]
  if valid[ids[i]] == i and counts[name] ~= PER_NAME then
    counts[name] = (counts[name] or 0) + 1
    -- About what the server allocates for a member.
    bytes = bytes + #line * 1.25 + 120
    is_kept[line] = bytes <= BYTES_MAX
    if is_kept[line] and i > #stored then
      new[#new + 1] = top + i - #stored
      new[#new + 1] = line
    end
  end
  if i <= #stored and not is_kept[line] then old[#old + 1] = line end
end

if is_rubbish then redis.call('DEL', key) end
if old[1] then redis.call('ZREM', key, unpack(old)) end
if new[1] then redis.call('ZADD', key, unpack(new)) end
redis.call('PEXPIRE', key, TTL_MS)
return {0, '', ''}
