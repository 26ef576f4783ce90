-- Stores an exclusive lock with its fence and announcement, and removes the wish.
--
-- Needs: lock_key, wish_key, counter_key, holder_key, value, ttl_ms, counter_ttl_ms, announcement,
--   wish, fence, had_counter, next_count, is_unsaved, clock
redis.call('SET', lock_key, value, 'PX', ttl_ms)
if wish == WISH or wish == QUEUED_WISH then redis.call('DEL', wish_key) end
--include keep_fence
--include announce
