-- The offers of a shared lock are a sorted set of its members, by the fence of their last OFFER. A
-- repeated ACQUIRE may lead to a grant, so it ends the member's offer by its own fence, negated.

-- An ended offer is remembered for longer than its OFFER may be delayed: see STORE_UNSETTLED_US.
local OFFERS_TTL_MS = 120000

local function note_shared_offer(offers_key, value, fence)
  if fence > 0 and fence < math.abs(redis.call('ZSCORE', offers_key, value) or 0) then return end
  local old_fence = string.format('%.0f', math.max(math.abs(fence) - OFFERS_TTL_MS * 1000, 0))
  redis.call('ZADD', offers_key, string.format('%.0f', fence), value)
  redis.call('ZREMRANGEBYSCORE', offers_key, '-' .. old_fence, old_fence)
  redis.call('PEXPIRE', offers_key, tostring(OFFERS_TTL_MS))
end
