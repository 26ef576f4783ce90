-- Keeps the queue of hosts for a quorum, see store/quorum/advice.c. The turn has a key of its own,
-- since this server alone can't reserve the lock. The lock's keys are only read, as a hint.
-- KEYS: n slots.
local n, mask, limit, channel, message, mode, queue, me, waited, details = unpack(ARGV)
n, limit = tonumber(n), tonumber(limit)

--include list_waiters
--include read_slots
--include free_slots
local asks, vacated = string.find(mode, 'ask', 1, true), string.find(mode, 'vacated', 1, true)
--include queue
local turn_key, mine = queue .. ':turn', '~turn.' .. me
local turn = redis.pcall('GET', turn_key)
local is_free = vacated or free_slots()[1]
if type(turn) ~= 'string' then turn = false end
if turn == mine and (vacated or says('leave')) then
  redis.pcall('DEL', turn_key)
  turn = false
end
if says('leave') then leave('first') end
if says('call,') then tell_first('turn') end

if asks then
  local was_alone = hosts[1] == me and not hosts[2]
  if not (mode and enter()) or turn == mine then return with_queue({0}) end
  -- The other hosts may use another server's queue. To them, this host waits outside the queue.
  if was_alone then redis.pcall('PUBLISH', channel, 'want,enter ' .. me) end
  -- The first host also tries while the lock seems taken, since only a majority can tell.
  if not turn and hosts[1] == me and (not is_free or may_take(false)) then
    return with_queue({0})
  end
elseif waited and hosts[1] then
  enter()
end
expire_if_empty()
if is_free and not turn then serve({turn_key}) end

if asks then
  if is_free or turn then return with_queue({1, redis.call('PTTL', turn_key), -1, '~turn.'}) end
  local there = type(values[1]) == 'string' and string.sub(values[1], 1, PREFIX_LEN) or ''
  return with_queue({1, redis.call('PTTL', KEYS[1]), -1, there})
end
if not vacated or turn or served and not gap then return with_queue({0}) end
redis.pcall('PUBLISH', channel, (served or says('gap')) and 'free,gap ' .. me or message)
return with_queue({2})
