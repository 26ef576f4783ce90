-- stamp() appends the times of the grant and of the last renewal, by the server's clock in ms, to
-- an announcement that ends with renew=. describe_holder.lua reads them.
--
-- Needs: clock
-- Defines: stamp
local LONGEST_END = ' renew=yes'

local function stamp(text)
  local time = string.find(text, ' renew=%a+$', -#LONGEST_END) and (clock or redis.pcall('TIME'))
  if not time or time.err then return text end
  -- The seconds, and the first three of the six digits of the microseconds.
  local ms = time[1] .. string.sub('00000' .. time[2], -6, -4)
  return text .. ' since=' .. ms .. ' seen=' .. ms
end
