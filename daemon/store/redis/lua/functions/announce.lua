-- Tells other hosts who has the lock. The text begins with the digest of the lock's value.
-- `time`: the reply to TIME, if the script has one
-- `is_new`: the script has found no lock at the key
--
-- Returns true if that key has lost a lock whose announcement is still there. Each ordinary end of
-- a lock removes both, so the key was evicted or deleted.
local function announce(holder_key, value, ttl_ms, announcement, time, is_new)
  --include stamp
  local text = redis.sha1hex(value) .. ' ' .. stamp(announcement, time)
  if is_new and redis.call('SET', holder_key, text, 'NX', 'PX', ttl_ms) then return false end
  redis.call('SET', holder_key, text, 'PX', ttl_ms)
  return is_new
end
