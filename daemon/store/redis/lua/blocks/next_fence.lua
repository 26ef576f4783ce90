local fence, last, least, clock = 0, true, 0, false
-- The next fence is larger than the counter, the floor and the server's clock. A negative floor
-- says that the counter was compared with the clock a moment ago. Then INCR is enough, and `clock`
-- stays false, so no SET of the counter follows. Lua's numbers are exact up to 2^53.
if floor ~= '' then
  least = tonumber(floor)
  if least < 0 then
    fence, least = tonumber(redis.pcall('INCR', counter)) or 0, -least
  end
  if fence <= least or fence >= 9007199254740992 then
    clock = redis.pcall('TIME')
    if clock.err then
      return redis.error_reply('NOPERM scripts may not call TIME, which fences need; ' ..
        'hint: allow TIME, or set fence=no')
    end
    last = redis.call('GET', counter)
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
