-- Appends the time of the grant and that of the last renewal, by the server's clock in ms, to an
-- announcement that ends with renew=. look.lua reads them.
local function stamp(text)
  local time = string.find(text, ' renew=%a+$') and redis.pcall('TIME')
  if not time or time.err then return text end
  local now = string.format('%.0f', time[1] * 1000 + math.floor(time[2] / 1000))
  return text .. ' since=' .. now .. ' seen=' .. now
end
