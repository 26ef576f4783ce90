-- Describes holders and waiters on other hosts, for look.lua. All of these commands may fail.
--
-- Defines: describe_holder, describe_sharer, describe_queue
local SHARERS_MAX = 100
local HOSTS_MAX = 200
local DETAILS_LEN_MAX = 1024
local ONE_WAITER = '1 0' -- the details of a host that announces nothing

local clock
--include describe_holder

-- Of the hosts that share the lock, describes one that is silent, or else the one that came first.
local function describe_sharer(sharers_key)
  local best, best_rank = '', -1
  for _, member in ipairs(redis.pcall('ZREVRANGE', sharers_key, 0, SHARERS_MAX - 1)) do
    local key = sharers_key .. ':' .. redis.sha1hex(member)
    local announced = redis.pcall('GET', key)
    if type(announced) == 'string' then
      local text, rank = describe_holder(announced, tonumber(redis.pcall('PTTL', key)) or 0)
      if rank > best_rank then best, best_rank = text, rank end
    end
  end
  return best
end

-- One line for each other host with waiters: the age of its details in ms, and the details.
local function describe_queue(queue_key, lock_channel, own_id)
  local lines, seen = {}, {[GAP_ENTRY] = true, [own_id] = true}

  local function add(host, key, stored, since_us)
    if seen[host] or redis.pcall('PUBSUB', 'NUMSUB', lock_channel .. ':' .. host)[2] == 0 then
      return
    end
    seen[host] = true
    stored = stored or redis.pcall('GET', key)
    local details = type(stored) == 'string' and string.match(stored, '^%d+ ([ -~]+)$')
    local age_ms =
      details and QUEUE_TTL_MS - (tonumber(redis.pcall('PTTL', key)) or QUEUE_TTL_MS) or
      since_us and clock_ms() - since_us / 1000
    if not age_ms then return end
    lines[#lines + 1] = string.format('%.0f ', math.max(age_ms, 0)) ..
      string.sub(details or ONE_WAITER, 1, DETAILS_LEN_MAX)
  end

  local entries = redis.pcall('ZREVRANGE', queue_key, -HOSTS_MAX, -1, 'WITHSCORES')
  for i = #entries - 1, 1, -2 do
    add(entries[i], queue_key .. ':' .. entries[i], nil, entries[i + 1])
  end
  -- See list_waiters.lua.
  local listed = redis.pcall('GET', queue_key .. ':local')
  local host, stored = string.match(type(listed) == 'string' and listed or '', '^(%S+) (.*)$')
  if host then add(host, queue_key .. ':local', stored) end
  return table.concat(lines, '\n')
end
