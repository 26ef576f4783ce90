-- Makes the lock expire after ttl if it has this value.
local lock, holder = unpack(KEYS)
local value, ttl, channel, counter = unpack(ARGV)

--include read_lock
if there ~= value then return {there and 1 or 2} end
redis.call('PEXPIRE', lock, ttl)
if holder then
  --include renew_holder
end
-- See store_fence.keep. The counter is not a declared key, since it may be missing.
if counter and (tonumber(redis.pcall('PTTL', counter)) or math.huge) < 90000 then
  redis.pcall('PEXPIRE', counter, 90000)
end
local others = redis.pcall('PUBSUB', 'NUMSUB', channel)[2] or -1
return others
