-- Reads the queue of hosts, see core/host_queue.h. Without queue_flags, the script works as if
-- there were no queue. They are cleared if the queue cannot be read.
--
-- The queue is a sorted set of the ids of daemons, by the time in us since which each one waits.
-- GAP_ENTRY is the next gap; a negative score is the end of a gap that has begun. The details of an
-- entry are a string at the queue's key with the daemon's id appended.
--
-- No lock depends on the queue, so all of its commands may fail. For the same reason its key is not
-- declared: a server would refuse the whole script if an ACL rule left that key out, or if the key
-- were missing while its hash slot moves. The key is in the hash slot of the lock.
--
-- Needs: channel, queue_key, daemon_id, waited_us, details
-- Changes: queue_flags
-- Defines: is_queued, served_ms, hosts, gap_us, has_flag, now_us, move_gap, expire_if_empty,
--   notify_first, enter_queue, leave_queue, give_turns, may_take, with_queue
local EMPTY_TTL_MS = 1000
local LONG_WAIT_US = 1000000

local queue_time     -- the reply to TIME
local entries        -- the head of the queue in reverse: {..., second, score, first, score}
local is_queued      -- enter_queue() has succeeded, and the entry is still there
local first_since_us -- the score of the first host
local served_ms      -- the longest turn or gap that the script has given; nil: none
local hosts = {}     -- the ids of the first hosts
local gap_us         -- the score of a gap that comes before all hosts; nil: none does

local function has_flag(flag) return queue_flags and string.find(queue_flags, flag, 1, true) end
local function score(us) return string.format('%.0f', us) end

-- The server's clock; 0: it may not be read.
local function now_us()
  queue_time = queue_time or redis.pcall('TIME')
  return queue_time.err and 0 or queue_time[1] * 1000000 + queue_time[2]
end

-- Finds `hosts` and `gap_us` in the entries that were read.
local function list_hosts(dropped_host)
  hosts, gap_us = {}, nil
  for i = #entries - 1, 1, -2 do
    if entries[i] == dropped_host then
      entries[i] = false
    elseif entries[i] == GAP_ENTRY then
      gap_us = not hosts[1] and tonumber(entries[i + 1]) or nil
    elseif entries[i] then
      if not hosts[1] then first_since_us = entries[i + 1] end
      hosts[#hosts + 1] = entries[i]
    end
  end
end

local function read_queue()
  entries = redis.pcall('ZREVRANGE', queue_key, -STORE_POSITION_FAR, -1, 'WITHSCORES')
  if entries.err then queue_flags = nil end
  list_hosts()
end

local function move_gap(us)
  redis.pcall('ZADD', queue_key, 'XX', score(us), GAP_ENTRY)
  read_queue()
end

-- The next gap is forgotten unless another host enters soon.
local function expire_if_empty()
  if gap_us and not hosts[1] then redis.pcall('PEXPIRE', queue_key, EMPTY_TTL_MS) end
end

local function drop(host)
  if type(redis.pcall('ZREM', queue_key, host)) ~= 'number' then entries = {} end
  if host == daemon_id then is_queued = false end
  list_hosts(host)
  if #hosts < 2 and #entries == 2 * STORE_POSITION_FAR then read_queue() end
  expire_if_empty()
end

--include notify
--include set_turn

-- Sends a message to the first host that still listens, and returns its id.
local function notify_first(word)
  while hosts[1] and not notify(hosts[1], word) do drop(hosts[1]) end
  return hosts[1]
end

-- This daemon's position; 0: it is not in the queue.
local function position()
  for i, host in ipairs(hosts) do
    if host == daemon_id then return i end
  end
  return is_queued and STORE_POSITION_FAR or 0
end

-- Drops ended hosts from the head of the queue: after them, the next host would check too seldom.
-- A turn drops them, too, but there is none while a lock is held for long.
local function drop_ended()
  if hosts[1] and hosts[1] ~= daemon_id and now_us() - first_since_us > LONG_WAIT_US then
    if redis.pcall('PUBSUB', 'NUMSUB', channel .. ':' .. hosts[1])[2] == 0 then
      notify_first('first')
    end
  end
end

-- Adds this daemon, unless it has an entry already. Returns false if that fails.
local function enter_queue()
  drop_ended()
  local was_empty = not hosts[1]
  if details then redis.pcall('SET', queue_key .. ':' .. daemon_id, details, 'PX', QUEUE_TTL_MS) end
  is_queued = position() > 0
  if is_queued then return redis.pcall('PEXPIRE', queue_key, QUEUE_TTL_MS) end

  -- An entry that the daemon may not remove would stop the queue.
  if now_us() == 0 or type(redis.pcall('ZREM', queue_key, '')) ~= 'number' then return false end
  is_queued = type(redis.pcall('ZADD', queue_key, 'NX', score(now_us() - waited_us), daemon_id,
    score(now_us() + GAP_EVERY_US), GAP_ENTRY)) == 'number'
  redis.pcall('PEXPIRE', queue_key, QUEUE_TTL_MS)
  read_queue()
  if is_queued and was_empty then redis.pcall('PUBLISH', channel, 'want,enter ' .. daemon_id) end
  return is_queued
end

-- Takes this daemon out. If it was the first, the next host gets the message `word`.
local function leave_queue(word, had_turn)
  if not queue_flags then return end
  local was_first = hosts[1] == daemon_id
  if details or has_flag('leave') then redis.pcall('DEL', queue_key .. ':' .. daemon_id) end
  drop(daemon_id)
  if was_first or had_turn then notify_first(word) end
end

-- Gives each of these free keys to the first host, as its turn. A gap lasts as long as a turn.
local function give_turns(keys)
  local host
  for _, key in ipairs(keys) do
    if gap_us and hosts[1] then
      if gap_us > 0 then
        move_gap(-(now_us() + STORE_TURN_MS * 1000))
        redis.pcall('PUBLISH', channel, 'free,gap ' .. daemon_id)
      end
      served_ms = served_ms or STORE_TURN_MS
      break
    end
    if not notify_first('turn') then break end
    host = hosts[1]
    served_ms = math.max(served_ms or 0, set_turn(key, host) or 1)
    drop(host)
  end
  if host then notify_first('first') end
end

-- May this daemon overwrite the value `found`, or take a free key (false)? A daemon that was called
-- is older than all others, also if it comes after the end of its turn.
local function may_take(found)
  if not found then
    return not hosts[1] or
      hosts[1] == daemon_id and (not gap_us or has_flag('freed')) or
      has_flag('called')
  end
  if not queue_flags or found == OTHER_TYPE then return false end
  return found == STORE_TURN_PREFIX .. daemon_id or
    has_flag('called') and string.sub(found, 1, #STORE_TURN_PREFIX) == STORE_TURN_PREFIX
end

-- Wraps the reply in SCRIPT_QUEUED, if the daemon has sent the queue's arguments.
local function with_queue(reply)
  if not queue_key then return reply end
  return {SCRIPT_QUEUED, reply, position(),
    (#hosts > 1 or hosts[1] and hosts[1] ~= daemon_id) and 1 or 0, -- other hosts wait
    served_ms or 0}
end

if queue_flags then read_queue() end
-- A gap is over after its time, and if the server's clock was set back.
if gap_us and gap_us < 0 and (-gap_us <= now_us() or -gap_us > now_us() + STORE_TURN_MS * 1000) then
  move_gap(now_us() + GAP_EVERY_US)
elseif has_flag('gap') and hosts[1] then
  if (tonumber(redis.pcall('ZSCORE', queue_key, GAP_ENTRY)) or 0) > now_us() then
    move_gap(now_us())
  end
end
