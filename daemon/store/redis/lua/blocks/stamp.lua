-- Appends the time of the grant and that of the last renewal, by the server's clock in ms, to an
-- announcement that ends with renew=. look.lua reads them. Needs next_fence.lua.
local function stamp(text)
  local time = string.find(text, ' renew=%a+$', -10) and (clock or redis.pcall('TIME'))
  if not time or time.err then return text end
  local now = time[1] .. string.sub('00000' .. time[2], -6, -4)
  return text .. ' since=' .. now .. ' seen=' .. now
end
