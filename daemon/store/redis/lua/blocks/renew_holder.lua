-- Makes the announcement at the key `holder` expire after ttl, and notes the time of this renewal.
local announced = redis.pcall('GET', holder)
if type(announced) == 'string' then
  local text = string.match(announced, '^(.* seen=)%d+$')
  local time = text and redis.pcall('TIME')
  if time and not time.err then
    text = text .. string.format('%.0f', time[1] * 1000 + math.floor(time[2] / 1000))
  end
  if not time or time.err or redis.pcall('SET', holder, text, 'PX', ttl).err then
    redis.pcall('PEXPIRE', holder, ttl)
  end
end
