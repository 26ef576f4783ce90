-- The holder's host is not in the queue, so it describes its waiters in a key of its own. Details
-- without waiters remove the description. This ends the script.
if mode == 'list,' then
  local key = queue .. ':local'
  local stored = redis.pcall('GET', key)
  if string.find(details, ' ') then
    redis.pcall('SET', key, me .. ' ' .. details, 'PX', 60000)
  elseif type(stored) == 'string' and string.match(stored, '^%S+') == me then
    redis.pcall('DEL', key)
  end
  return {0}
end
