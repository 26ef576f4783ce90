-- The announcement at `key` for the lock with the value `there`; '': none. An announcement begins
-- with the digest of its lock, so that of an earlier lock is ignored.
local function read_holder(key, there)
  local text = key and type(there) == 'string' and redis.pcall('GET', key)
  return type(text) == 'string' and
    string.sub(text, 1, 41) == redis.sha1hex(string.sub(there, 1, 64)) .. ' ' and
    string.sub(text, 42) or ''
end
