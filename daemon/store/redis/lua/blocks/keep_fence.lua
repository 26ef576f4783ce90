-- Writes the fence of next_fence.lua to the counter, once the lock is granted.
--
-- Needs: counter_key, counter_ttl_ms, fence, had_counter, next_count, is_unsaved

-- The counter's expiry is renewed whenever the fence, a time, passes a multiple of this.
local RENEW_EVERY_US = 600000000
local MIN_TTL_MS = 20000
local INT32_LEN_MAX = 11

if is_unsaved then
  -- %d is faster than %.0f, but prints too few digits on 32-bit servers.
  local digits = string.format('%d', fence)
  if #digits <= INT32_LEN_MAX then digits = string.format('%.0f', fence) end
  if had_counter and next_count > fence - fence % RENEW_EVERY_US then
    redis.call('SET', counter_key, digits, 'KEEPTTL')
    -- A short-lived counter must outlast this fence, too, in case the clock steps back.
    local min_ms = math.min(math.abs(counter_ttl_ms), MIN_TTL_MS)
    if (tonumber(redis.pcall('PTTL', counter_key)) or min_ms) < min_ms then
      redis.pcall('PEXPIRE', counter_key, min_ms)
    end
  elseif string.byte(counter_ttl_ms) ~= BYTE_MINUS then
    redis.call('SET', counter_key, digits, 'PX', counter_ttl_ms)
  elseif had_counter then
    redis.call('SET', counter_key, digits, 'PX', string.sub(counter_ttl_ms, 2))
  end
end
