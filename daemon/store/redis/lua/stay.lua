-- Is the value still a member of the shared lock? A ttl renews its expiry. With a writer_ttl other
-- than 0, the key `writer` says for that time that a client waits for exclusive mode.
--
-- The script uses no key that it may have removed before. While a hash slot of a cluster moves, the
-- old node takes a missing key for one that has moved, and ends the script.
local lock, members, writer = unpack(KEYS)
local value, marker, writer_ttl, ttl, channel = unpack(ARGV)

--include read_lock
if there ~= marker then return {there and 1 or 2} end
--include read_clock
local mine = tonumber(redis.call('ZSCORE', members, value) or 0)
local writer_waits = type(redis.pcall('GET', writer)) == 'string' and 1 or 0
if mine <= now then return {1} end
if writer_ttl ~= '0' then
  redis.pcall('SET', writer, '~wish', 'PX', writer_ttl)
end
if not ttl then return {0, -1, writer_waits} end
-- A full server refuses a ZADD only as the first write of a script, so the removal comes first.
redis.call('ZREMRANGEBYSCORE', members, '-inf', now_text)
redis.call('ZADD', members, string.format('%.0f', now + ttl), value)
local latest = tonumber(redis.call('ZREVRANGE', members, 0, 0, 'WITHSCORES')[2])
--include shared_expiry
local holder = members .. ':' .. redis.sha1hex(value)
--include renew_holder
local others = redis.pcall('PUBSUB', 'NUMSUB', channel)[2] or -1
return {0, others, writer_waits}
