-- Reports one batch of the keys that contain the pattern up to its first '*', one on each line.
-- Fence counters are left out, since they outlive their locks.
local pattern, cursor = unpack(ARGV)

local literal = string.gsub(string.match(pattern, '^[^*]*'), '[?%[%]\\]', '\\%0')
local batch = redis.pcall('SCAN', cursor, 'MATCH', '*' .. literal .. '*', 'COUNT', 1000)
if batch.err then
  return redis.error_reply('NOPERM listing all hosts requires +scan in the ACL rule: ' .. batch.err)
end
local keys = {}
for _, key in ipairs(batch[2]) do
  if #key <= 1024 and not string.find(key, '%c') and not string.find(key, '}.*:fence$') then
    keys[#keys + 1] = key
  end
end
return {0, batch[1], table.concat(keys, '\n')}
