-- Acquires an exclusive lock of a mutex that can also be shared. Replaces a shared lock if all its
-- members have expired. Otherwise the key `writer` says for writer_ttl that a client waits for
-- exclusive mode.
local lock, members, writer, counter, holder = unpack(KEYS)
local value, ttl, marker, writer_ttl, floor, counter_ttl, announcement, channel,
  message = unpack(ARGV)

--include next_fence
--include read_lock
local waiting, over = redis.pcall('GET', writer), false
if there == marker then
  --include read_clock
  local latest = tonumber(redis.call('ZREVRANGE', members, 0, 0, 'WITHSCORES')[2])
  over = not latest or latest <= now
end
if there and there ~= value and not over then
  if there == marker then
    redis.pcall('SET', writer, '~wish', 'PX', writer_ttl)
  end
  --include want
  return {1, redis.call('PTTL', lock), got, string.sub(there, 1, 8), fence, last and 0 or 1}
end
redis.call('SET', lock, value, 'PX', ttl)
if over then redis.pcall('ZREMRANGEBYSCORE', members, '-inf', '+inf') end
if waiting == '~wish' then redis.call('DEL', writer) end
--include keep_fence
--include announce
return last and fence or -fence
