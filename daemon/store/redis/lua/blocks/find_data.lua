-- Tells the application's data from the locks of other programs, which may share the database.
--
-- Most libraries write a short text: a token, a time or a host name. Some write 16, 20 or 24 random
-- bytes (redlock-cs, rslock, rueidislock). Redisson writes a hash of UUID:THREAD, and Symfony a
-- sorted set of a token and '__write__'. All but the texts always have an expiry.
--
-- Returns what the key holds, such as 'list'; false: it may be a lock. `value`: the reply to GET
--
-- 'expiring string' looks like data. But a program can write any value into its lock, such as JSON.
local function find_data(key, value)
  local function has(pattern) return string.find(value, pattern) end
  local kind, members, is_lock = 'string of data'
  if type(value) ~= 'string' then
    kind = redis.pcall('TYPE', key).ok or ''
    if kind == 'zset' then members = redis.pcall('ZREVRANGE', key, 0, 99) end
    if kind == 'hash' and (tonumber(redis.pcall('HLEN', key)) or 100) < 100 then
      members = redis.pcall('HKEYS', key)
    end
    for _, member in ipairs(members or {}) do
      value = member
      if kind == 'hash' and has('^%x+%-%x+%-%x+%-%x+%-%x+:%d') or has('^__write__$') then
        is_lock = true
      elseif value ~= 'mode' and #value ~= 44 then
        return kind
      end
    end
  elseif #value > 160 then
    is_lock = false
  elseif has('^[^ -~]') or has('%c.') then
    -- The patterns are those of Python's pickle and Ruby's Marshal.
    is_lock = (#value == 16 or #value == 20 or #value == 24) and not has('^\128[\2-\5]') and
      not has('^\4\8')
  elseif not (has('^{ *["\'}]') or has('^[[<].*[]>]%s*$') or has('[aO]:%d+:[{"]') or
    has('|%a:.*;')) then
    -- The text is not JSON, HTML or XML, or one of PHP's arrays, objects and sessions.
    return false
  end
  if redis.call('PTTL', key) < 0 then return kind end
  if is_lock then return false end
  return kind == 'string of data' and 'expiring string' or kind
end
