-- Sends a word from this daemon to one host, and returns whether the host listens. The count of
-- PUBLISH includes subscribers by pattern, so it only proves that nobody listens.
local function notify(channel, host, word, daemon_id)
  local host_channel = channel .. ':' .. host
  return redis.pcall('PUBLISH', host_channel, word .. ' ' .. daemon_id) ~= 0 and
    redis.pcall('PUBSUB', 'NUMSUB', host_channel)[2] ~= 0
end
