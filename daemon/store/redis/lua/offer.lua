-- Offers the key back to its last holder, unless a later ACQUIRE has ended this offer.
--
-- Keys:
--   lock_key, counter_key, offer_key
--   offers_key    only for a member of a shared lock
-- Arguments:
--   value, fence  of the ACQUIRE that has taken the key
-- Replies:
--   {SCRIPT_DONE}
local counter_key, offer_key, offers_key = KEYS[2], KEYS[3], KEYS[4]
local value, fence = unpack(ARGV)

-- This outlasts every grace period. It is the counter that ends an offer before a grant.
local OFFER_TTL_MS = '5000'

if offers_key then
  --include shared_offers
  note_shared_offer(offers_key, value, tonumber(fence))
end
if tonumber(redis.call('GET', counter_key)) == tonumber(fence) then
  redis.call('SET', offer_key, value .. ' ' .. fence, 'PX', OFFER_TTL_MS)
  redis.call('SET', counter_key, '0' .. fence, 'KEEPTTL')
end
return {SCRIPT_DONE}
