-- Acquires the lock like acquire.lua, with a fence.
local lock, counter, holder = unpack(KEYS)
local value, ttl, floor, counter_ttl, announcement, channel, message = unpack(ARGV)

--include next_fence
if not redis.call('SET', lock, value, 'NX', 'PX', ttl) then
  --include read_lock
  if there ~= value then
    --include tell
    return {1, redis.call('PTTL', lock), got, string.sub(there, 1, 8), fence, last and 0 or 1}
  end
  redis.call('SET', lock, value, 'PX', ttl)
end
--include keep_fence
--include announce
return last and fence or -fence
