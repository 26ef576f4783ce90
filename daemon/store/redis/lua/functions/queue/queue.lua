-- The queue of hosts, see core/slot/host_queue.h. A script begins with open_queue(), and ends with
-- with_queue().
--
-- The queue is a sorted set of the ids of daemons, by the time in us since which each one waits.
-- GAP_ENTRY is the next gap; a negative score is the end of a gap that has begun. The details of an
-- entry are a string at the queue's key with the daemon's id appended.
--
-- No lock depends on the queue, so all of its commands may fail. For the same reason its key is not
-- declared: a server would refuse the whole script if an ACL rule left that key out, or if the key
-- were missing while its hash slot moves. The key is in the hash slot of the lock.

--include queue/has_flag
--include new_clock
--include queue/notify

local EMPTY_TTL_MS = 1000

local function score(us) return string.format('%.0f', us) end

-- Finds the hosts and the gap in the entries that were read.
local function list_hosts(queue, dropped_host)
  local entries, hosts = queue.entries, {}
  queue.hosts, queue.gap_us = hosts, nil
  for i = #entries - 1, 1, -2 do
    if entries[i] == dropped_host then
      entries[i] = false
    elseif entries[i] == GAP_ENTRY then
      if not hosts[1] then queue.gap_us = tonumber(entries[i + 1]) end
    elseif entries[i] then
      if not hosts[1] then queue.since_us = entries[i + 1] end
      hosts[#hosts + 1] = entries[i]
    end
  end
end

local function read_queue(queue)
  local first = '-' .. tostring(STORE_POSITION_FAR)
  queue.entries = redis.pcall('ZREVRANGE', queue.key, first, '-1', 'WITHSCORES')
  if queue.entries.err then queue.flags = nil end
  list_hosts(queue)
end

local function move_gap(queue, us)
  redis.pcall('ZADD', queue.key, 'XX', score(us), GAP_ENTRY)
  read_queue(queue)
end

local function is_in_gap(queue) return queue.gap_us and queue.gap_us < 0 end

-- Reads the queue, and returns it. Without flags, all functions work as if there were no queue.
local function open_queue(channel, flags, key, daemon_id, waited_us, details)
  local now_us = new_clock()
  local queue = {
    channel = channel, key = key, daemon_id = daemon_id, waited_us = waited_us, details = details,
    flags = flags,   -- cleared if the queue cannot be read
    now_us = now_us,
    entries = nil,   -- the head of the queue in reverse: {..., second, score, first, score}
    hosts = {},      -- the ids of the first hosts
    since_us = nil,  -- the score of the first host
    gap_us = nil,    -- the score of a gap that comes before all hosts; nil: none does
    is_queued = nil, -- enter_queue() has succeeded, and the entry is still there
    served_ms = nil, -- the longest turn or gap that the script has given; nil: none
  }
  if not flags then return queue end

  read_queue(queue)
  -- A gap is over after its time, and if the server's clock was set back.
  local gap_left_us = is_in_gap(queue) and -queue.gap_us - now_us()
  if gap_left_us and (gap_left_us <= 0 or gap_left_us > STORE_TURN_MS * 1000) then
    move_gap(queue, now_us() + GAP_EVERY_US)
  elseif queue.hosts[1] and has_flag(flags, 'gap') then
    local next_gap_us = tonumber(redis.pcall('ZSCORE', key, GAP_ENTRY)) or 0
    if next_gap_us > now_us() then move_gap(queue, now_us()) end
  end
  return queue
end

-- The next gap is forgotten unless another host enters soon.
local function expire_if_empty(queue)
  if queue.gap_us and not queue.hosts[1] then
    redis.pcall('PEXPIRE', queue.key, tostring(EMPTY_TTL_MS))
  end
end

local function drop_host(queue, host)
  if type(redis.pcall('ZREM', queue.key, host)) ~= 'number' then queue.entries = {} end
  if host == queue.daemon_id then queue.is_queued = false end
  list_hosts(queue, host)
  if #queue.hosts < 2 and #queue.entries == 2 * STORE_POSITION_FAR then read_queue(queue) end
  expire_if_empty(queue)
end

-- Sends a word to the first host that still listens, and returns its id.
local function notify_first(queue, word)
  while queue.hosts[1] and not notify(queue.channel, queue.hosts[1], word, queue.daemon_id) do
    drop_host(queue, queue.hosts[1])
  end
  return queue.hosts[1]
end

-- Returns this daemon's position; 0: it is not in the queue.
local function position(queue)
  for i, host in ipairs(queue.hosts) do
    if host == queue.daemon_id then return i end
  end
  return queue.is_queued and STORE_POSITION_FAR or 0
end

-- Wraps the reply in SCRIPT_QUEUED, if the daemon has sent the queue's arguments.
local function with_queue(queue, reply)
  if not queue.key then return reply end
  local hosts = queue.hosts
  local others_wait = hosts[2] or hosts[1] and hosts[1] ~= queue.daemon_id
  return {SCRIPT_QUEUED, reply, position(queue), others_wait and 1 or 0, queue.served_ms or 0}
end
