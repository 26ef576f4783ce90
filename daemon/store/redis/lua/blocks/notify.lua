-- Sends a message to one host, and returns whether the host listens. The count of PUBLISH includes
-- subscribers by pattern, so it only proves that nobody listens.
local function notify(host, word)
  local own = channel .. ':' .. host
  return redis.pcall('PUBLISH', own, word .. ' ' .. me) ~= 0 and
    redis.pcall('PUBSUB', 'NUMSUB', own)[2] ~= 0
end
