-- Removes a member from a shared lock, and the lock with its last member. Then the key `writer`
-- expires soon: the client that waits for exclusive mode acquires the lock now, or has given up.
--
-- The script uses no key that it may have removed before. While a hash slot of a cluster moves, the
-- old node takes a missing key for one that has moved, and ends the script.
local lock, members, writer = unpack(KEYS)
local value, marker, channel, message, mode, queue, me, waited, details = unpack(ARGV)

--include read_lock
if there ~= marker then return {there and 1 or 2} end
--include read_clock
local mine = tonumber(redis.call('ZSCORE', members, value) or 0)
if mine <= now then return {1} end
redis.pcall('DEL', members .. ':' .. redis.sha1hex(value))
local last = redis.call('ZREVRANGE', members, 0, 1, 'WITHSCORES')
local latest = tonumber(last[last[1] == value and 4 or 2])
if latest and latest > now then
  redis.call('ZREM', members, value)
  redis.call('ZREMRANGEBYSCORE', members, '-inf', now_text)
  --include shared_expiry
  local others = channel and redis.pcall('PUBSUB', 'NUMSUB', channel)[2] or -1
  return others
end
redis.call('DEL', members)
redis.call('DEL', lock)
-- The time is STORE_WRITER_LEFT_MS.
redis.pcall('PEXPIRE', writer, 300)
--include pass_on
