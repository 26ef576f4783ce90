-- Stores an exclusive lock. No client of this host waits for exclusive mode any more.
redis.call('SET', lock, value, 'PX', ttl)
if wish == '~wish' or wish == '~wish.queued' then redis.call('DEL', writer) end
--include keep_fence
--include announce
