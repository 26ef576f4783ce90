-- Adds a member to a shared lock, or renews its expiry. The lock exists only while its key has the
-- marker: without it, members that are left of an earlier lock are removed.
--
-- The script uses no key that it may have removed before. While a hash slot of a cluster moves, the
-- old node takes a missing key for one that has moved, and ends the script.
local lock, members, writer, counter = unpack(KEYS)
local value, ttl, marker, floor, counter_ttl, announcement, channel, message, mode, queue, me,
  waited, details = unpack(ARGV)

--include next_fence
--include read_rival
--include read_clock
local mine = tonumber(redis.call('ZSCORE', members, value) or 0)
local wish = redis.pcall('GET', writer)
--include queue
-- A writer in the queue keeps only those readers out that are behind it.
local writer_waits = type(wish) == 'string' and
  not (wish == '~wish.queued' and mode and hosts[1] == me)
local had_turn = there and may_take(there)
if had_turn then
  there = false
elseif there ~= marker and not may_take(there) or writer_waits and (not there or mine <= now) then
  local left = redis.call('PTTL', there and lock or writer)
  --include wait
  if not there and wish ~= '~wish' then serve({lock}) end
  local prefix = string.sub(there or writer_waits and marker or '~turn.', 1, PREFIX_LEN)
  return with_queue({1, left, got, prefix, fence, last and 0 or 1, writer_waits and 1 or 0})
end
redis.call('SET', lock, marker, 'PX', ttl)
if not there then redis.call('DEL', members) end
redis.call('ZADD', members, string.format('%.0f', now + ttl), value)
if there then redis.call('ZREMRANGEBYSCORE', members, '-inf', now_text) end
local latest = tonumber(redis.call('ZREVRANGE', members, 0, 0, 'WITHSCORES')[2])
--include shared_expiry
--include keep_fence
-- The clients of the host come and go, so only the host is announced.
local host = string.match(announcement, '^host=%S+')
if host then
  --include stamp
  redis.pcall('SET', members .. ':' .. redis.sha1hex(value), stamp(host .. ' renew=yes'), 'PX', ttl)
end
-- The next host may be a reader, too, or a writer that has to close the lock.
leave('turn', had_turn)
return with_queue(last and fence or -fence)
