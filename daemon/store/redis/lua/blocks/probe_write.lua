-- Finds out why the server would refuse to add to the sorted set; '': it would not. Neither command
-- changes anything. The first gets the second past a full server, as in a real write.
--
-- Needs: key
-- Defines: why_unwritable
redis.pcall('ZREM', key, '')
local probe = redis.pcall('ZADD', key, 'XX', 0, '')
local why_unwritable = type(probe) == 'table' and probe.err or ''
