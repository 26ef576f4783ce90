-- Publishes the message, and counts the daemons that get it.
--
-- Needs: channel, message, queue_flags, queue_key
-- Changes: n_receivers

-- A cluster sends each message to all nodes, so it gets none that nobody waits for. The queue shows
-- waiters that this node does not count, such as those behind a proxy.
local is_unwanted = queue_flags == 'cluster,' and
  redis.pcall('PUBSUB', 'NUMSUB', channel)[2] == 0 and
  redis.pcall('PTTL', queue_key) == PTTL_MISSING
n_receivers = is_unwanted and 0 or redis.pcall('PUBLISH', channel, message)
if type(n_receivers) ~= 'number' then
  n_receivers = UNKNOWN_COUNT
elseif n_receivers > 0 then
  -- PUBLISH also counts subscribers by pattern, which wait for no lock.
  n_receivers = redis.pcall('PUBSUB', 'NUMSUB', channel)[2] or UNKNOWN_COUNT
end
