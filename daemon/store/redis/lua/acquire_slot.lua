-- Acquires the lowest free slot of the mask, unless `limit` slots are taken.
--
-- Keys:
--   the lock_key of each slot
--   counter_key
--   the holder_key of each slot  only with an announcement
-- Arguments:
--   n_slots, mask, limit         the slots to choose from
--   value, ttl_ms                the lock
--   fence_floor, counter_ttl_ms  '': no fence is wanted
--   announcement                 '': none
--   channel, message             optional: published if this daemon has to wait outside the queue
--   the queue's arguments        optional
-- Replies, perhaps inside SCRIPT_NOTED and SCRIPT_QUEUED:
--   {SCRIPT_DONE, fence, slot_no, is_counter_new}
--   {SCRIPT_HELD, shortest_ms, n_receivers, prefix, fence, is_counter_new}
--   {SCRIPT_OTHER, '', shortest_ms}
local n_slots, mask, limit, value, ttl_ms, fence_floor, counter_ttl_ms, announcement, channel,
  message, queue_flags, queue_key, daemon_id, waited_us, details = unpack(ARGV)
n_slots, limit = tonumber(n_slots), tonumber(limit)
local counter_key = KEYS[n_slots + 1]

local NO_SLOT = 0

--include next_fence (may return)
--include read_slots (may return)
--include free_slots
--include queue

-- The best slot has this value already. Next comes one with this daemon's turn, then a free one,
-- and then one with the turn of another daemon.
local slot_no = NO_SLOT
if n_taken < limit and may_take(false) then
  for i = n_slots, 1, -1 do
    if not values[i] and string.byte(mask, i) == SCRIPT_SELECTED then slot_no = i end
  end
end
for i = 1, n_slots do
  if values[i] and n_taken <= limit and string.byte(mask, i) == SCRIPT_SELECTED then
    if may_take(values[i]) then
      if slot_no == NO_SLOT or values[i] == STORE_TURN_PREFIX .. daemon_id then slot_no = i end
    end
  end
end
for i = n_slots, 1, -1 do
  if values[i] == value then slot_no = i end
end

-- Every host can use the first slot, so its holder is the likeliest to have fewer slots.
--include read_holder
--include rival_slots
local rival_n_slots = (slot_no > 1 or slot_no == NO_SLOT and not channel) and
  rival_slots(read_holder(KEYS[n_slots + 2], values[1]))

local function with_notes(reply)
  return with_queue(rival_n_slots and {SCRIPT_NOTED, reply, NO_LISTENER, rival_n_slots} or reply)
end

if slot_no == NO_SLOT then
  -- The reply reports a cooldown ('~'), or a key of another type, only if all taken slots are of
  -- that kind. It reports a turn if that expires first.
  local shortest_ms, prefix, n_cooldowns, n_other_types = PTTL_MISSING, '', 0, 0
  for i = 1, n_slots do
    local left_ms = values[i] and redis.call('PTTL', KEYS[i]) or PTTL_MISSING
    if left_ms > PTTL_MISSING and (shortest_ms < 0 or left_ms >= 0 and left_ms < shortest_ms) then
      shortest_ms, prefix = left_ms, string.match(tostring(values[i]), '^~turn%.') or ''
    end
    if values[i] == OTHER_TYPE then
      n_other_types = n_other_types + 1
    elseif string.find(values[i] or '', '^~') and not string.find(values[i], '^~%l+%.') then
      n_cooldowns = n_cooldowns + 1
    end
  end
  -- A mutex that a reload has reduced to one slot can have a mark.
  if string.find(tostring(values[1]), '^~done%.') then
    prefix = string.sub(values[1], 1, SCRIPT_PREFIX_LEN)
  end

  --include enter_or_publish
  give_turns(free_slots())
  if n_taken > 0 and n_other_types == n_taken then
    return with_queue({SCRIPT_OTHER, '', shortest_ms})
  end
  return with_notes({SCRIPT_HELD, shortest_ms, n_receivers,
    n_taken > 0 and n_cooldowns == n_taken and '~' or prefix,
    fence, had_counter and OLD_COUNTER or NEW_COUNTER})
end

redis.call('SET', KEYS[slot_no], value, 'PX', ttl_ms)
--include keep_fence
local holder_key = KEYS[n_slots + 1 + slot_no]
--include announce
if not values[slot_no] then n_taken = n_taken + 1 end
values[slot_no] = value
leave_queue('first')
give_turns(free_slots())
return with_notes({SCRIPT_DONE, fence, slot_no, had_counter and OLD_COUNTER or NEW_COUNTER})
