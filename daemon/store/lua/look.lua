-- Reports the lock. The message, if any, tells other daemons that a client waits.
local lock, holder = unpack(KEYS)
local channel, message = unpack(ARGV)

--include read_lock
if not there then return {2} end
-- An announcement begins with the digest of its lock. That of an earlier lock is ignored.
local mark = redis.sha1hex(string.sub(there, 1, 64)) .. ' '
local text = redis.pcall('GET', holder)
if type(text) ~= 'string' or string.sub(text, 1, #mark) ~= mark then text = mark end
--include tell
return {1, redis.call('PTTL', lock), got, string.sub(text, #mark + 1), string.sub(there, 1, 8)}
