-- Tells other hosts who has the lock. The text begins with the digest of the lock's value.
--
-- Needs: holder_key, value, ttl_ms, announcement, clock
if holder_key then
  --include stamp
  redis.call('SET', holder_key,
    redis.sha1hex(string.sub(value, 1, DIGESTED_LEN)) .. ' ' .. stamp(announcement), 'PX', ttl_ms)
end
