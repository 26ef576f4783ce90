-- The counter's expiry is renewed once in ten minutes. %d is faster than %.0f, but prints too few
-- digits on 32-bit servers. If counter_ttl begins with '-' (45), no missing counter is created.
if is_unsaved then
  local digits = string.format('%d', fence)
  if #digits < 12 then digits = string.format('%.0f', fence) end
  if last and least > fence - fence % 600000000 then
    redis.call('SET', counter, digits, 'KEEPTTL')
    -- A short-lived counter must outlast this fence, too, in case the clock steps back.
    local least_ttl = math.min(math.abs(counter_ttl), 20000)
    if (tonumber(redis.pcall('PTTL', counter)) or least_ttl) < least_ttl then
      redis.pcall('PEXPIRE', counter, least_ttl)
    end
  elseif string.byte(counter_ttl) ~= 45 then
    redis.call('SET', counter, digits, 'PX', counter_ttl)
  elseif last then
    redis.call('SET', counter, digits, 'PX', string.sub(counter_ttl, 2))
  end
end
