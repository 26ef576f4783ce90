-- Acquires an exclusive lock of a mutex that can also be shared. Replaces a shared lock if all its
-- members have expired. Otherwise the key `writer` says for writer_ttl that a client waits for
-- exclusive mode.
local lock, members, writer, counter, holder = unpack(KEYS)
local value, ttl, marker, writer_ttl, floor, counter_ttl, announcement, loss_channel, channel,
  message, mode, queue, me, waited, details = unpack(ARGV)

--include next_fence
--include find_listener
-- A name without a counter has not been in use, so a first attempt has no wish to remove.
if not (last or listens or channel) and
  (redis.pcall('SET', lock, value, 'NX', 'PX', ttl) or {}).ok then
  --include keep_fence
  --include announce
  return -fence
end
--include read_rival
local wish, over = redis.pcall('GET', writer), false
-- The usual way from one host to the next reads no queue.
if mode and there == '~turn.' .. me then
  --include take_alone
  return last and fence or -fence
end
-- Neither does a first attempt on a free key. Defining the queue's functions takes time.
if not (mode or there or listens) then
  --include take_alone
  return last and fence or -fence
end
if there == marker then
  --include read_clock
  local latest = tonumber(redis.call('ZREVRANGE', members, 0, 0, 'WITHSCORES')[2])
  over = not latest or latest <= now
end
if over then there = false end
--include queue
if there ~= value and not may_take(there) then
  -- The gap is over if somebody has used it.
  if there and gap and gap < 0 then move_gap(now_us() + GAP_EVERY_US) end
  --include wait
  if there == marker then
    redis.pcall('SET', writer, entered and '~wish.queued' or '~wish', 'PX', writer_ttl)
  end
  if not there then serve({lock}) end
  local answer = {1, redis.call('PTTL', lock), got, string.sub(there or '~turn.', 1, PREFIX_LEN),
    fence, last and 0 or 1}
  --include note_rival
  return with_queue(answer)
end
--include take_alone
if over then redis.pcall('ZREMRANGEBYSCORE', members, '-inf', '+inf') end
leave('first')
if listens then
  redis.pcall('PUBLISH', loss_channel, 'forgotten -')
  return with_queue({5, -fence, 1})
end
return with_queue(last and fence or -fence)
