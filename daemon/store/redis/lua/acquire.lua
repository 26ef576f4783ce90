-- Acquires the lock if the key is free, or has this value already.
local lock, counter, holder = unpack(KEYS)
local value, ttl, floor, counter_ttl, announcement, loss_channel, channel, message = unpack(ARGV)
if floor == '' then holder = KEYS[2] end -- without a fence, no counter is among the keys

--include next_fence
--include find_listener
if not redis.call('SET', lock, value, 'NX', 'PX', ttl) then
  --include read_rival
  if there ~= value then
    --include tell
    local answer = {1, redis.call('PTTL', lock), got, string.sub(there, 1, PREFIX_LEN), fence,
      last and 0 or 1}
    --include note_rival
    return answer
  end
  redis.call('SET', lock, value, 'PX', ttl)
end
--include keep_fence
--include announce
if listens then
  redis.pcall('PUBLISH', loss_channel, 'forgotten -')
  return {5, -fence, 1}
end
return last and fence or -fence
