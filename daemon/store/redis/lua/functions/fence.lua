-- A script finds the next fence before its first write, and saves it once the lock is granted.

-- The counter's expiry is renewed whenever the fence, a time, passes a multiple of this.
local RENEW_EVERY_US = 600000000
local MIN_TTL_MS = 20000
local INT32_LEN_MAX = 11
-- A flag counts for one grace period: by then, the holder has had its time.
local FLAG_US = 2000000

-- Returns the next fence, which is larger than the counter, the floor and the server's clock in us.
-- A negative floor says that the counter was compared with the clock a moment ago. Then the counter
-- plus one is enough.
--
-- Without a counter, the server may have forgotten the lock. Then, or if the counter is flagged or
-- armed, fence.has_listener tells whether a holder's daemon listens on `loss_channel`, unless that
-- is ''. While a flag counts, fence.is_flagged is set, and the fence does not follow the clock.
--
-- Fails if the clock may not be read, or the counter is out of range.
local function next_fence(counter_key, floor, counter_ttl_ms, loss_channel)
  local fence = {
    value = 0,        -- 0: none is wanted
    is_new = false,   -- the counter was found missing
    old_count = nil,  -- the counter, or '', if it was only read; nil: there is nothing to save
    time = nil,       -- the reply to TIME, if it was needed
  }
  if floor == '' then return fence end

  floor = tonumber(floor)
  if floor < 0 then
    floor = -floor
    if string.byte(counter_ttl_ms) == BYTE_MINUS then
      -- At a quorum, no missing counter may be created, so there is no INCR.
      fence.old_count = redis.call('GET', counter_key) or ''
      local is_flagged = string.byte(fence.old_count) == BYTE_ZERO
      fence.value = is_flagged and 0 or (tonumber(fence.old_count) or 0) + 1
    else
      fence.value = tonumber(redis.pcall('INCR', counter_key)) or 0
    end
    -- A missing counter has given the fence 1, which exceeds no negated floor.
    if fence.value > floor and fence.value < STORE_FENCE_LIMIT then return fence end
  end

  local time = redis.pcall('TIME')
  if time.err then
    return nil, redis.error_reply('NOPERM scripts may not call TIME, which fences need; ' ..
      'hint: allow TIME, or set fence=no')
  end
  local count = redis.call('GET', counter_key)
  if count and #count < FENCE_MIN_DIGITS then
    -- An INCR has created this counter. It needs an expiry even if the lock is refused.
    redis.pcall('PEXPIRE', counter_key, math.abs(counter_ttl_ms))
  end
  local value, next_count = time[1] * 1000000 + time[2], (count and tonumber(count) or 0) + 1
  local has_sign = loss_channel ~= '' and count and string.byte(count) == BYTE_ZERO
  if has_sign and string.sub(count, 1, #ARMED_PREFIX) ~= ARMED_PREFIX then
    has_sign = value < next_count + FLAG_US
    -- The counter was the clock a moment ago, and has to keep showing the age of its flag.
    if has_sign then fence.is_flagged, value = true, next_count end
  end
  if value <= floor then value = floor + 1 end
  if value < next_count then value = next_count end
  if value >= STORE_FENCE_LIMIT then
    return nil, redis.error_reply('FENCE the counter ' .. counter_key .. ' is out of range')
  end
  fence.value = value
  fence.is_new = not count
  fence.old_count = count or ''
  fence.time = time

  if loss_channel == '' then return fence end
  fence.is_new = #fence.old_count < FENCE_MIN_DIGITS
  if fence.is_new or has_sign then
    local n_listeners = tonumber(redis.pcall('PUBSUB', 'NUMSUB', loss_channel)[2]) or 0
    if n_listeners > 0 then fence.has_listener = true end
  end
  return fence
end

-- Writes the fence to the counter, unless an INCR has done so. That removes its prefix.
local function save_fence(fence, counter_key, counter_ttl_ms)
  if not fence.old_count then return end

  -- %d is faster than %.0f, but prints too few digits on 32-bit servers.
  local digits = string.format('%d', fence.value)
  if #digits <= INT32_LEN_MAX then digits = string.format('%.0f', fence.value) end

  local renewed_at = fence.value - fence.value % RENEW_EVERY_US
  if not fence.is_new and (tonumber(fence.old_count) or 0) + 1 > renewed_at then
    redis.call('SET', counter_key, digits, 'KEEPTTL')
    -- A short-lived counter must outlast this fence, too, in case the clock steps back.
    local min_ms = math.min(math.abs(counter_ttl_ms), MIN_TTL_MS)
    if (tonumber(redis.pcall('PTTL', counter_key)) or min_ms) < min_ms then
      redis.pcall('PEXPIRE', counter_key, min_ms)
    end
  elseif string.byte(counter_ttl_ms) ~= BYTE_MINUS then
    redis.call('SET', counter_key, digits, 'PX', counter_ttl_ms)
  elseif not fence.is_new then
    redis.call('SET', counter_key, digits, 'PX', string.sub(counter_ttl_ms, 2))
  end
end
