-- read_holder() returns the announcement at `key` for a lock; '': none. An announcement begins with
-- the digest of its lock's value, so the announcement of an earlier lock is ignored.
--
-- Defines: read_holder
local function read_holder(key, lock_value)
  local text = key and type(lock_value) == 'string' and redis.pcall('GET', key)
  return type(text) == 'string' and
    string.sub(text, 1, SCRIPT_SHA_LEN + 1) ==
      redis.sha1hex(string.sub(lock_value, 1, DIGESTED_LEN)) .. ' ' and
    string.sub(text, SCRIPT_SHA_LEN + 2) or ''
end
