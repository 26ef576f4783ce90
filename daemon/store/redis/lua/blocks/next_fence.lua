-- Finds the next fence, which is larger than the counter, the floor and the server's clock in us.
-- A negative floor says that the counter was compared with the clock a moment ago. Then the counter
-- plus one is enough.
--
-- Needs: counter_key, fence_floor, counter_ttl_ms
-- Defines: fence, had_counter, is_unsaved, old_counter, next_count, clock
-- Returns: an error, if the clock may not be read or the counter is out of range
local fence = 0          -- 0: none is wanted
local had_counter = true -- false: it was found missing
local is_unsaved         -- the counter was only read, so keep_fence.lua has to write the fence
local old_counter        -- with is_unsaved: the reply to GET
local next_count         -- with is_unsaved: the counter plus one
local clock              -- the reply to TIME, if the fence has needed it

if fence_floor ~= '' then
  local floor = tonumber(fence_floor)
  if floor < 0 then
    floor = -floor
    if string.byte(counter_ttl_ms) == BYTE_MINUS then
      -- At a quorum, no missing counter may be created, so there is no INCR.
      old_counter = redis.call('GET', counter_key)
      next_count = (tonumber(old_counter) or 0) + 1
      fence = next_count
      is_unsaved = true
    else
      fence = tonumber(redis.pcall('INCR', counter_key)) or 0
    end
  end

  -- A missing counter gets here too: it has given the fence 1, which exceeds no negated floor.
  if fence <= floor or fence >= STORE_FENCE_LIMIT then
    clock = redis.pcall('TIME')
    if clock.err then
      return redis.error_reply('NOPERM scripts may not call TIME, which fences need; ' ..
        'hint: allow TIME, or set fence=no')
    end
    old_counter = redis.call('GET', counter_key)
    if not old_counter then
      had_counter = false
    elseif #old_counter < FENCE_MIN_DIGITS then
      -- An INCR has created this counter. It needs an expiry even if the lock is refused.
      redis.pcall('PEXPIRE', counter_key, math.abs(counter_ttl_ms))
    end
    next_count = (tonumber(old_counter) or 0) + 1
    is_unsaved = true

    fence = clock[1] * 1000000 + clock[2]
    if fence <= floor then fence = floor + 1 end
    if fence < next_count then fence = next_count end
    if fence >= STORE_FENCE_LIMIT then
      return redis.error_reply('FENCE the counter ' .. counter_key .. ' is out of range')
    end
  end
end
