-- Renews the announcement, and notes the time of this renewal in it.
--
-- Needs: holder_key, ttl_ms
local announced = redis.pcall('GET', holder_key)
if type(announced) == 'string' then
  local text = string.match(announced, '^(.* seen=)%d+$')
  local time = text and redis.pcall('TIME')
  if time and not time.err then
    text = text .. string.format('%.0f', time[1] * 1000 + math.floor(time[2] / 1000))
  end
  if not time or time.err or redis.pcall('SET', holder_key, text, 'PX', ttl_ms).err then
    redis.pcall('PEXPIRE', holder_key, ttl_ms)
  end
end
