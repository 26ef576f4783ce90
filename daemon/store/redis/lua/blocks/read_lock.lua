-- Reads the value of the lock's key, for its holder; false: the key is free.
--
-- Needs: lock_key
-- Defines: current
-- Returns: SCRIPT_OTHER, if the key is not a string; an error, if it cannot be read
local current = redis.pcall('GET', lock_key)
if type(current) == 'table' then
  if not string.find(current.err, 'WRONGTYPE', 1, true) then return current end
  local key_type = redis.pcall('TYPE', lock_key)
  return {SCRIPT_OTHER, key_type.ok or '', redis.call('PTTL', lock_key)}
end
