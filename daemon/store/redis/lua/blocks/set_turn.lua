-- set_turn() keeps a key for a host, and returns the length of the turn in ms; nil: that failed. If
-- the host has stored the details of its entry, they begin with that length.
--
-- Needs: queue_key
-- Defines: set_turn
local function set_turn(key, host)
  local stored = redis.pcall('GET', queue_key .. ':' .. host)
  local ms
  if type(stored) == 'string' then
    ms = string.match(stored, '^[1-9]%d%d%d?')
    redis.pcall('DEL', queue_key .. ':' .. host)
  end
  return redis.pcall('SET', key, STORE_TURN_PREFIX .. host, 'PX', ms or tostring(STORE_TURN_MS)).ok
    and tonumber(ms or STORE_TURN_MS)
end
