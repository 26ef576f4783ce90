-- Publishes the message, and sets `got` to the number of daemons that get it; -1: not known.
-- PUBLISH also counts subscribers by pattern, which wait for no lock.
got = redis.pcall('PUBLISH', channel, message)
if type(got) ~= 'number' then
  got = -1
elseif got > 0 then
  got = redis.pcall('PUBSUB', 'NUMSUB', channel)[2] or -1
end
