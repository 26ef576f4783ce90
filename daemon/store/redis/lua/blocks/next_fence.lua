-- Finds the next fence, which is larger than the counter, the floor and the server's clock in us.
-- A negative floor says that the counter was compared with the clock a moment ago. Then the counter
-- plus one is enough. keep_fence.lua writes an unsaved fence, and expects that sum in `least`.
--
-- Needs: counter_key, fence_floor, counter_ttl_ms
-- Defines: fence, had_counter, least, is_unsaved, clock
-- Returns: an error, if the clock may not be read or the counter is out of range
local fence, had_counter, least, is_unsaved = 0, true, 0, false
local clock -- the reply to TIME, if the fence has needed it
if fence_floor ~= '' then
  least = tonumber(fence_floor)
  if least < 0 and string.byte(counter_ttl_ms) == BYTE_MINUS then
    -- At a quorum, no missing counter may be created, so there is no INCR.
    had_counter, least = redis.call('GET', counter_key), -least
    fence = (tonumber(had_counter) or 0) + 1
    if fence > least then least, is_unsaved = fence, true end
  elseif least < 0 then
    fence, least = tonumber(redis.pcall('INCR', counter_key)) or 0, -least
  end

  if fence <= least and not is_unsaved or fence >= STORE_FENCE_LIMIT then
    clock = redis.pcall('TIME')
    if clock.err then
      return redis.error_reply('NOPERM scripts may not call TIME, which fences need; ' ..
        'hint: allow TIME, or set fence=no')
    end
    had_counter, is_unsaved = redis.call('GET', counter_key), true
    -- An INCR has created so small a counter. It needs an expiry even if the lock is refused.
    if had_counter and #had_counter < FENCE_MIN_DIGITS then
      redis.pcall('PEXPIRE', counter_key, math.abs(counter_ttl_ms))
    end
    fence, least = clock[1] * 1000000 + clock[2], least + 1
    if least > fence then fence = least end
    least = (tonumber(had_counter) or 0) + 1
    if least > fence then fence = least end
    if fence >= STORE_FENCE_LIMIT then
      return redis.error_reply('FENCE the counter ' .. counter_key .. ' is out of range')
    end
  end
end
