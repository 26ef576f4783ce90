-- Acquires the lock if the key is free, or has this value already.
local lock, counter, holder = unpack(KEYS)
local value, ttl, floor, counter_ttl, announcement, channel, message = unpack(ARGV)
if floor == '' then holder = KEYS[2] end -- without a fence, no counter is among the keys

--include next_fence
if not redis.call('SET', lock, value, 'NX', 'PX', ttl) then
  --include read_rival
  if there ~= value then
    --include tell
    return {1, redis.call('PTTL', lock), got, string.sub(there, 1, 8), fence, last and 0 or 1}
  end
  redis.call('SET', lock, value, 'PX', ttl)
end
--include keep_fence
--include announce
return last and fence or -fence
