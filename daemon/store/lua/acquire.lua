-- Acquires the lock if the key is free, or has this value already.
local lock, holder = unpack(KEYS)
local value, ttl, announcement, channel, message = unpack(ARGV)

if not redis.call('SET', lock, value, 'NX', 'PX', ttl) then
  --include read_lock
  if there ~= value then
    --include tell
    return {1, redis.call('PTTL', lock), got, string.sub(there, 1, 8)}
  end
  redis.call('SET', lock, value, 'PX', ttl)
end
--include announce
return 0
