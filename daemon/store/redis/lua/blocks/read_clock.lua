-- Reads the server's clock in ms, as a number and as a text.
--
-- Defines: now_ms, now_text
-- Returns: an error, if the clock may not be read
local now = redis.pcall('TIME')
if now.err then
  return redis.error_reply('NOPERM scripts may not call TIME, which shared locks need')
end
local now_ms = now[1] * 1000 + math.floor(now[2] / 1000)
local now_text = string.format('%.0f', now_ms)
