--include queue/queue

local LONG_WAIT_US = 1000000

-- Drops ended hosts from the head of the queue: after them, the next host would check too seldom.
-- A turn drops them, too, but there is none while a lock is held for long.
local function drop_ended(queue)
  local first = queue.hosts[1]
  if not first or first == queue.daemon_id then return end
  if queue.now_us() - queue.since_us <= LONG_WAIT_US then return end
  if redis.pcall('PUBSUB', 'NUMSUB', queue.channel .. ':' .. first)[2] == 0 then
    notify_first(queue, 'first')
  end
end

-- Adds this daemon, unless it has an entry already. Returns whether it is in the queue now.
local function enter_queue(queue)
  if not queue.flags then return false end
  local key, id = queue.key, queue.daemon_id
  drop_ended(queue)
  local was_empty = not queue.hosts[1]
  if queue.details then redis.pcall('SET', key .. ':' .. id, queue.details, 'PX', QUEUE_TTL_MS) end
  queue.is_queued = position(queue) > 0
  if queue.is_queued then
    redis.pcall('PEXPIRE', key, tostring(QUEUE_TTL_MS))
    return true
  end

  local now_us = queue.now_us()
  if now_us == 0 then return false end
  -- An entry that the daemon may not remove would stop the queue.
  local removal = redis.pcall('ZREM', key, '')
  if type(removal) ~= 'number' then
    -- On a replica, end the script with that error, so that the daemon looks for the master.
    if string.find(removal.err, 'READONLY', 1, true) then redis.call('ZREM', key, '') end
    return false
  end
  queue.is_queued = type(redis.pcall('ZADD', key, 'NX', score(now_us - queue.waited_us), id,
    score(now_us + GAP_EVERY_US), GAP_ENTRY)) == 'number'
  redis.pcall('PEXPIRE', key, tostring(QUEUE_TTL_MS))
  read_queue(queue)
  if not queue.is_queued then return false end
  if was_empty then redis.pcall('PUBLISH', queue.channel, 'want,enter ' .. id) end
  return true
end
