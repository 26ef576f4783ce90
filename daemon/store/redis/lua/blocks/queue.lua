-- The queue of hosts, see core/host_queue.h. Needs `channel`, `mode`, `queue`, `me`, `waited` and
-- `details`. Without a mode, the script works as if there were no queue.
--
-- The queue is a sorted set of the ids of daemons, by the time in us since which each one waits.
-- The entry '*' is the next gap; a negative score is the end of a gap that has begun. The details of
-- an entry are a string at the queue's key with the daemon's id appended.
--
-- No lock depends on the queue, so all of its commands may fail. For the same reason its key is not
-- declared: a server would refuse the whole script if an ACL rule left that key out, or if the key
-- were missing while its hash slot moves. The key is in the hash slot of the lock.
local GAP_US = 100000
local FAR = 10
local time, entries, entered, first_since_us
local served -- the longest turn or gap that the script has given, in ms
local hosts, gap = {}, nil -- the first hosts; the score of a gap that comes before them

local function says(word) return mode and string.find(mode, word, 1, true) end
local function score(us) return string.format('%.0f', us) end

-- The server's clock; 0: it may not be read.
local function now_us()
  time = time or redis.pcall('TIME')
  return time.err and 0 or time[1] * 1000000 + time[2]
end

-- Finds `hosts` and `gap` in the entries that were read, except for the host `without`.
local function list_hosts(without)
  hosts, gap = {}, nil
  for i = #entries - 1, 1, -2 do
    if entries[i] == without then
      entries[i] = false
    elseif entries[i] == '*' then
      gap = not hosts[1] and tonumber(entries[i + 1]) or nil
    elseif entries[i] then
      if not hosts[1] then first_since_us = entries[i + 1] end
      hosts[#hosts + 1] = entries[i]
    end
  end
end

local function read_queue()
  entries = redis.pcall('ZREVRANGE', queue, -FAR, -1, 'WITHSCORES')
  if entries.err then mode = nil end
  list_hosts()
end

local function move_gap(us)
  redis.pcall('ZADD', queue, 'XX', score(us), '*')
  read_queue()
end

-- The next gap is forgotten unless another host enters soon.
local function expire_if_empty()
  if gap and not hosts[1] then redis.pcall('PEXPIRE', queue, 1000) end
end

local function drop(host)
  if type(redis.pcall('ZREM', queue, host)) ~= 'number' then entries = {} end
  list_hosts(host)
  if #hosts < 2 and #entries == 2 * FAR then read_queue() end
  expire_if_empty()
end

--include notify
--include set_turn

-- Sends a message to the first host that still listens, and returns its id.
local function tell_first(word)
  while hosts[1] and not notify(hosts[1], word) do drop(hosts[1]) end
  return hosts[1]
end

local function position()
  for i, host in ipairs(hosts) do
    if host == me then return i end
  end
  return entered and FAR or 0
end

-- Drops ended hosts from the head of the queue: behind them, the next host would look too seldom.
-- A turn drops them, too, but there is none while a lock is held for long.
local function drop_ended()
  if hosts[1] and hosts[1] ~= me and now_us() - first_since_us > 1000000 and
    redis.pcall('PUBSUB', 'NUMSUB', channel .. ':' .. hosts[1])[2] == 0 then
    tell_first('first')
  end
end

local function enter()
  drop_ended()
  local was_empty = not hosts[1]
  if details then redis.pcall('SET', queue .. ':' .. me, details, 'PX', 60000) end
  entered = position() > 0
  if entered then return redis.pcall('PEXPIRE', queue, 60000) end
  -- An entry that the daemon may not remove would stop the queue.
  if now_us() == 0 or type(redis.pcall('ZREM', queue, '')) ~= 'number' then return false end
  entered = type(redis.pcall('ZADD', queue, 'NX', score(now_us() - waited), me,
    score(now_us() + GAP_EVERY_US), '*')) == 'number'
  redis.pcall('PEXPIRE', queue, 60000)
  read_queue()
  if entered and was_empty then redis.pcall('PUBLISH', channel, 'want,enter ' .. me) end
  return entered
end

-- Takes this daemon out. If it was the first, the next host gets the message `word`.
local function leave(word, had_turn)
  if not mode then return end
  local was_first = hosts[1] == me
  if details or says('leave') then redis.pcall('DEL', queue .. ':' .. me) end
  drop(me)
  if was_first or had_turn then tell_first(word) end
end

-- Gives each of these free keys to the first host, as its turn.
local function serve(keys)
  local host
  for _, key in ipairs(keys) do
    if gap and hosts[1] then
      if gap > 0 then
        move_gap(-(now_us() + GAP_US))
        redis.pcall('PUBLISH', channel, 'free,gap ' .. me)
      end
      served = served or GAP_US / 1000
      break
    end
    if not tell_first('turn') then break end
    host = hosts[1]
    served = math.max(served or 0, set_turn(key, host) or 1)
    drop(host)
  end
  if host then tell_first('first') end
end

-- May this daemon overwrite the value, or take a free key (false)? A daemon that was called is
-- older than all others, also if it comes after the end of its turn.
local function may_take(there)
  if not there then
    return not hosts[1] or hosts[1] == me and (not gap or says('freed')) or says('called')
  end
  if not mode or there == true then return false end
  return there == '~turn.' .. me or says('called') and string.sub(there, 1, 6) == '~turn.'
end

-- Extends the answer by this daemon's position, by whether other hosts wait, and by `served`.
local function with_queue(answer)
  if not queue then return answer end
  return {4, answer, position(), (#hosts > 1 or hosts[1] and hosts[1] ~= me) and 1 or 0,
    served or 0}
end

if mode then read_queue() end
-- A gap is over after its time, and if the server's clock was set back.
if gap and gap < 0 and (-gap <= now_us() or -gap > now_us() + GAP_US) then
  move_gap(now_us() + GAP_EVERY_US)
elseif says('gap') and hosts[1] and
  (tonumber(redis.pcall('ZSCORE', queue, '*')) or 0) > now_us() then
  move_gap(now_us())
end
