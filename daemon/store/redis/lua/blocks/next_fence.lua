local fence, last, least, is_unsaved = 0, true, 0, false
local clock -- the reply to TIME, if the fence has needed it
-- The next fence is larger than the counter, the floor and the server's clock. A negative floor
-- says that the counter was compared with the clock a moment ago. Then the counter plus one is
-- enough. keep_fence.lua writes an unsaved fence, and expects the counter plus one in `least`.
-- Lua's numbers are exact up to 2^53.
if floor ~= '' then
  least = tonumber(floor)
  if least < 0 and string.byte(counter_ttl) == 45 then
    -- At a quorum, no missing counter may be created (see keep_fence.lua), so there is no INCR.
    last, least = redis.call('GET', counter), -least
    fence = (tonumber(last) or 0) + 1
    if fence > least then least, is_unsaved = fence, true end
  elseif least < 0 then
    fence, least = tonumber(redis.pcall('INCR', counter)) or 0, -least
  end
  if fence <= least and not is_unsaved or fence >= 9007199254740992 then
    clock = redis.pcall('TIME')
    if clock.err then
      return redis.error_reply('NOPERM scripts may not call TIME, which fences need; ' ..
        'hint: allow TIME, or set fence=no')
    end
    last, is_unsaved = redis.call('GET', counter), true
    -- An INCR has created so small a counter. It needs an expiry even if the lock is refused.
    if last and #last < 10 then redis.pcall('PEXPIRE', counter, math.abs(counter_ttl)) end
    fence, least = clock[1] * 1000000 + clock[2], least + 1
    if least > fence then fence = least end
    least = (tonumber(last) or 0) + 1
    if least > fence then fence = least end
    if fence >= 9007199254740992 then
      return redis.error_reply('FENCE the counter ' .. counter .. ' is out of range')
    end
  end
end
