-- Adds a member to a shared lock, or renews its expiry. The lock exists only while its key has the
-- marker: without it, members that are left of an earlier lock are removed.
--
-- The script uses no key that it may have removed before. While a hash slot of a cluster moves, the
-- old node takes a missing key for one that has moved, and ends the script.
local lock, members, writer, counter = unpack(KEYS)
local value, ttl, marker, floor, counter_ttl, channel, message = unpack(ARGV)

--include next_fence
--include read_lock
--include read_clock
local mine = tonumber(redis.call('ZSCORE', members, value) or 0)
local writer_waits = type(redis.pcall('GET', writer)) == 'string' and 1 or 0
if there and there ~= marker or writer_waits == 1 and (not there or mine <= now) then
  --include want
  return {1, redis.call('PTTL', there and lock or writer), got, string.sub(there or marker, 1, 8),
    fence, last and 0 or 1, writer_waits}
end
redis.call('SET', lock, marker, 'PX', ttl)
if not there then redis.call('DEL', members) end
redis.call('ZADD', members, string.format('%.0f', now + ttl), value)
if there then redis.call('ZREMRANGEBYSCORE', members, '-inf', today) end
local latest = tonumber(redis.call('ZREVRANGE', members, 0, 0, 'WITHSCORES')[2])
--include shared_expiry
--include keep_fence
return last and fence or -fence
