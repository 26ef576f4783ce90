-- Replaces the lock by a resting string: nobody holds the lock, and nobody can acquire it.
local lock, holder = unpack(KEYS)
local value, new_value, ttl, channel, message, mode, queue, me, waited, details = unpack(ARGV)

--include read_lock
if not there then return {2} end
if there == new_value then return {0} end
if there ~= value then return {1} end
redis.call('SET', lock, new_value, 'PX', ttl)
if holder then redis.pcall('DEL', holder) end
-- A mark ends the wait on all hosts, whatever their position in the queue.
if string.find(new_value, '^~done%.') then
  local got
  --include publish
end
-- The first host looks, and so learns when the cooldown ends.
--include queue
tell_first('turn')
-- So do the daemons outside the queue.
if says('gap') then redis.pcall('PUBLISH', channel, 'free,gap ' .. me) end
return with_queue({0})
