-- Makes a shared lock expire with its last member, which may be sooner than before.
--
-- Needs: lock_key, members_key, last_expiry_ms, now_ms
local left_ms = string.format('%.0f', last_expiry_ms - now_ms)
redis.call('PEXPIRE', lock_key, left_ms)
redis.call('PEXPIRE', members_key, left_ms)
