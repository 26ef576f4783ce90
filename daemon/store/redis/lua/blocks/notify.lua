-- notify() sends a message to one host, and returns whether the host listens. The count of PUBLISH
-- includes subscribers by pattern, so it only proves that nobody listens.
--
-- Needs: channel, daemon_id
-- Defines: notify
local function notify(host, word)
  local host_channel = channel .. ':' .. host
  return redis.pcall('PUBLISH', host_channel, word .. ' ' .. daemon_id) ~= 0 and
    redis.pcall('PUBSUB', 'NUMSUB', host_channel)[2] ~= 0
end
