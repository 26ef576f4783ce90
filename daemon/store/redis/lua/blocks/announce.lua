-- Tells other hosts who has the lock. The text begins with the digest of the lock's value.
if holder then
  --include stamp
  redis.call('SET', holder, redis.sha1hex(string.sub(value, 1, 64)) .. ' ' .. stamp(announcement),
    'PX', ttl)
end
