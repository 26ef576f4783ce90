-- Keeps a key for a host, and returns the length of the turn in ms; nil: that failed. If the host
-- has stored the details of its entry, they begin with that length.
local function set_turn(key, queue_key, host)
  local turn_ms = tostring(STORE_TURN_MS)
  local details = redis.pcall('GET', queue_key .. ':' .. host)
  if type(details) == 'string' then
    turn_ms = string.match(details, '^[1-9]%d%d%d?') or turn_ms
    redis.pcall('DEL', queue_key .. ':' .. host)
  end
  return redis.pcall('SET', key, STORE_TURN_PREFIX .. host, 'PX', turn_ms).ok and tonumber(turn_ms)
end
