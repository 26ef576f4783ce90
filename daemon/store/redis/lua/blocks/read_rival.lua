-- Like read_lock.lua, for a client that wants the lock: it also learns if a string is no lock.
local there = redis.pcall('GET', lock)
if there and there ~= value then
  if there.err and not string.find(there.err, 'WRONGTYPE', 1, true) then return there end
  --include find_data
  local data = find_data(lock, there)
  if data then return {3, data, redis.call('PTTL', lock)} end
  if there.err then there = '' end
end
