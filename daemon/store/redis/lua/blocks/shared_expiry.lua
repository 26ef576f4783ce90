-- The lock expires with its last member, which may be sooner than before.
local left = string.format('%.0f', latest - now)
redis.call('PEXPIRE', lock, left)
redis.call('PEXPIRE', members, left)
