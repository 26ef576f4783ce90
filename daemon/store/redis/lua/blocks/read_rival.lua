-- Reads the value of the lock's key, for a client that wants the lock; false: the key is free; '':
-- it has another program's lock, which is not a string.
--
-- Needs: lock_key, value
-- Defines: current
-- Returns: SCRIPT_OTHER, if the key holds data; an error, if it cannot be read
local current = redis.pcall('GET', lock_key)
if current and current ~= value then
  if current.err and not string.find(current.err, 'WRONGTYPE', 1, true) then return current end
  --include find_data
  local data_kind = find_data(lock_key, current)
  if data_kind then return {SCRIPT_OTHER, data_kind, redis.call('PTTL', lock_key)} end
  if current.err then current = '' end
end
