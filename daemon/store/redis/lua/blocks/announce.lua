-- Tells other hosts who has the lock. The text begins with the digest of the lock's value.
if holder then
  redis.call('SET', holder, redis.sha1hex(string.sub(value, 1, 64)) .. ' ' .. announcement, 'PX',
    ttl)
end
