-- Makes the lock expire after ttl if it has this value.
local lock, holder = unpack(KEYS)
local value, ttl, channel = unpack(ARGV)

--include read_lock
if there ~= value then return {there and 1 or 2} end
redis.call('PEXPIRE', lock, ttl)
if holder then
  --include renew_holder
end
local others = redis.pcall('PUBSUB', 'NUMSUB', channel)[2] or -1
return others
