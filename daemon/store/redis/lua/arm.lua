-- Reads the lock like a GET. If its key has this value, also arms the fence counter.
--
-- Keys:
--   lock_key
-- Arguments:
--   value        the lock
--   counter_key  not a declared key, since it may be missing
-- Replies:
--   the reply to the GET
local lock_key = KEYS[1]
local value, counter_key = unpack(ARGV)

local current = redis.pcall('GET', lock_key)
if current ~= value then return current end

-- A missing counter needs no prefix, since it is a sign of a loss itself.
local count = redis.pcall('GET', counter_key)
local digits = type(count) == 'string' and string.match(count, '^0*(%d+)$')
if digits and #digits >= FENCE_MIN_DIGITS then
  redis.pcall('SET', counter_key, ARMED_PREFIX .. digits, 'KEEPTTL')
end
return current
