-- Keeps the key for a host, and returns the length of the turn in ms; nil: that failed. If the host
-- has stored details of its entry, they begin with that length. The default is STORE_TURN_MS.
local function set_turn(key, host)
  local stored, ms = redis.pcall('GET', queue .. ':' .. host), nil
  if type(stored) == 'string' then
    ms = string.match(stored, '^[1-9]%d%d%d?')
    redis.pcall('DEL', queue .. ':' .. host)
  end
  return redis.pcall('SET', key, '~turn.' .. host, 'PX', ms or '100').ok and
    tonumber(ms or 100)
end
