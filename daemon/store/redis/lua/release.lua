-- Removes the lock if it has this value, and passes it on.
-- With the key of the counter, the last two arguments are the lock's fence and the counter's ttl.
local lock, holder, counter = unpack(KEYS)
local counter_ttl = counter and table.remove(ARGV)
local fence = counter and table.remove(ARGV)
local value, channel, message, mode, queue, me, waited, details = unpack(ARGV)

--include read_lock
if there ~= value then return {there and 1 or 2} end
if counter and #(redis.pcall('GET', counter) or '') < 10 then
  redis.pcall('SET', counter, fence, 'PX', counter_ttl)
end
-- If no host is expected, one command removes both keys. That may fail while a hash slot moves.
local is_uncontended = mode == '' or mode == 'cluster,'
if not (holder and is_uncontended and tonumber(redis.pcall('DEL', lock, holder))) then
  if holder then redis.pcall('DEL', holder) end
  --include give_turn
  redis.call('DEL', lock)
end
--include pass_on
