-- Publishes the message, and sets `got` to the number of daemons that get it; -1: not known.
-- PUBLISH also counts subscribers by pattern, which wait for no lock.
--
-- A cluster sends each message to all nodes, so it gets none that nobody waits for. The queue shows
-- waiters that this node does not count, such as those behind a proxy.
local is_unwanted = mode == 'cluster,' and redis.pcall('PUBSUB', 'NUMSUB', channel)[2] == 0 and
  redis.pcall('PTTL', queue) == -2
got = is_unwanted and 0 or redis.pcall('PUBLISH', channel, message)
if type(got) ~= 'number' then
  got = -1
elseif got > 0 then
  got = redis.pcall('PUBSUB', 'NUMSUB', channel)[2] or -1
end
