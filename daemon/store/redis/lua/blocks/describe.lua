-- Describes holders and waiters on other hosts, for look.lua. All of these commands may fail.
local clock
--include describe_holder

-- Of the hosts that share the lock, describes one that is silent, or else the one that came first.
local function describe_sharer(members)
  local best, best_rank = '', -1
  for _, member in ipairs(redis.pcall('ZREVRANGE', members, 0, 99)) do
    local key = members .. ':' .. redis.sha1hex(member)
    local announced = redis.pcall('GET', key)
    if type(announced) == 'string' then
      local text, rank = describe_holder(announced, tonumber(redis.pcall('PTTL', key)) or 0)
      if rank > best_rank then best, best_rank = text, rank end
    end
  end
  return best
end

-- One line for each other host with waiters: the age of its details in ms, and the details. A host
-- in the queue that announces nothing counts as one waiter.
local function describe_queue(queue, channel, me)
  local lines, seen = {}, {['*'] = true, [me] = true}

  local function add(host, key, stored, since_us)
    if seen[host] or redis.pcall('PUBSUB', 'NUMSUB', channel .. ':' .. host)[2] == 0 then return end
    seen[host] = true
    stored = stored or redis.pcall('GET', key)
    local details = type(stored) == 'string' and string.match(stored, '^%d+ ([ -~]+)$')
    local age = details and 60000 - (tonumber(redis.pcall('PTTL', key)) or 60000) or
      since_us and now_ms() - since_us / 1000
    if not age then return end
    lines[#lines + 1] = string.format('%.0f ', math.max(age, 0)) ..
      string.sub(details or '1 0', 1, 1024)
  end

  local entries = redis.pcall('ZREVRANGE', queue, -200, -1, 'WITHSCORES')
  for i = #entries - 1, 1, -2 do
    add(entries[i], queue .. ':' .. entries[i], nil, entries[i + 1])
  end
  -- See list_waiters.lua.
  local listed = redis.pcall('GET', queue .. ':local')
  local host, stored = string.match(type(listed) == 'string' and listed or '', '^(%S+) (.*)$')
  if host then add(host, queue .. ':local', stored) end
  return table.concat(lines, '\n')
end
