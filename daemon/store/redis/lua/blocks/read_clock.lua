-- The server's clock in ms, as a number and as a text.
local time = redis.pcall('TIME')
if time.err then
  return redis.error_reply('NOPERM scripts may not call TIME, which shared locks need')
end
local now = time[1] * 1000 + math.floor(time[2] / 1000)
local now_text = string.format('%.0f', now)
