-- `there` is the value of the key. A key of another type is no lock.
local there = redis.pcall('GET', lock)
if type(there) == 'table' then
  if not string.find(there.err, 'WRONGTYPE', 1, true) then return there end
  local kind = redis.pcall('TYPE', lock)
  return {3, kind.ok or '', redis.call('PTTL', lock)}
end
