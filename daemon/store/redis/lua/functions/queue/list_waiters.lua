-- The holder's host is not in the queue, so it describes its waiters in a key of its own. Details
-- without waiters remove the description.
local function list_waiters(queue_key, daemon_id, details)
  local key = queue_key .. ':local'
  local stored = redis.pcall('GET', key)
  if string.find(details, ' ') then
    redis.pcall('SET', key, daemon_id .. ' ' .. details, 'PX', QUEUE_TTL_MS)
  elseif type(stored) == 'string' and string.match(stored, '^%S+') == daemon_id then
    redis.pcall('DEL', key)
  end
end
