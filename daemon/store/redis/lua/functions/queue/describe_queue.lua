local HOSTS_MAX = 200
local DETAILS_LEN_MAX = 1024
local ONE_WAITER = '1 0' -- the details of a host that announces nothing

-- Returns one line for each other host with waiters: the age of its details in ms, and the details.
local function describe_queue(queue_key, channel, daemon_id, now_us)
  local lines, seen = {}, {[GAP_ENTRY] = true, [daemon_id] = true}

  local function add(host, details_key, stored, since_us)
    if seen[host] or redis.pcall('PUBSUB', 'NUMSUB', channel .. ':' .. host)[2] == 0 then return end
    seen[host] = true
    stored = stored or redis.pcall('GET', details_key)
    local details = type(stored) == 'string' and string.match(stored, '^%d+ ([ -~]+)$')
    local age_ms
    if details then
      age_ms = QUEUE_TTL_MS - (tonumber(redis.pcall('PTTL', details_key)) or QUEUE_TTL_MS)
    elseif since_us then
      age_ms = math.floor(now_us() / 1000) - since_us / 1000
    else
      return
    end
    lines[#lines + 1] = string.format('%.0f ', math.max(age_ms, 0)) ..
      string.sub(details or ONE_WAITER, 1, DETAILS_LEN_MAX)
  end

  local entries = redis.pcall('ZREVRANGE', queue_key, -HOSTS_MAX, -1, 'WITHSCORES')
  for i = #entries - 1, 1, -2 do
    add(entries[i], queue_key .. ':' .. entries[i], nil, entries[i + 1])
  end
  -- See list_waiters().
  local listed = redis.pcall('GET', queue_key .. ':local')
  local host, stored = string.match(type(listed) == 'string' and listed or '', '^(%S+) (.*)$')
  if host then add(host, queue_key .. ':local', stored) end
  return table.concat(lines, '\n')
end
