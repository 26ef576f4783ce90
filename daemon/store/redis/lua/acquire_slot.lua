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
--   loss_channel                 '': don't look for a former holder
--   channel, message             optional: published if this daemon has to wait outside the queue
--   the queue's arguments        optional
-- Replies, perhaps inside SCRIPT_NOTED and SCRIPT_QUEUED:
--   {SCRIPT_DONE, fence, slot_no, is_counter_new}
--   {SCRIPT_HELD, shortest_ms, n_receivers, prefix, fence, is_counter_new}
--   {SCRIPT_OTHER, '', shortest_ms}
local n_slots, mask, limit, value, ttl_ms, fence_floor, counter_ttl_ms, announcement, loss_channel,
  channel, message, queue_flags, queue_key, daemon_id, waited_us, details = unpack(ARGV)
n_slots, limit = tonumber(n_slots), tonumber(limit)
local counter_key = KEYS[n_slots + 1]

--include fence
--include free_slots
--include queue/give_turns
--include queue/may_take
--include queue/queue
--include read_slots
--include with_notes

-- Returns the number of the best slot; nil: none may be taken. The best slot has this value
-- already. Next comes one with this daemon's turn, then a free one, and then one with the turn of
-- another daemon.
local function choose_slot(values, queue)
  local n_allowed = count_allowed(values, limit)
  local may_take_free = n_allowed > 0 and may_take(queue, false)
  local own_turn, free, other_turn
  for i, found in ipairs(values) do
    if found == value then return i end
    if n_allowed >= 0 and string.byte(mask, i) == SCRIPT_SELECTED then
      if not found then
        free = free or may_take_free and i
      elseif may_take(queue, found) then
        if found == STORE_TURN_PREFIX .. daemon_id then own_turn = i end
        other_turn = other_turn or i
      end
    end
  end
  return own_turn or free or other_turn
end

local fence, failure = next_fence(counter_key, fence_floor, counter_ttl_ms, loss_channel)
if failure then return failure end
local values, unreadable = read_slots(n_slots)
if unreadable then return unreadable end
local queue = open_queue(channel, queue_flags, queue_key, daemon_id, waited_us, details)
local slot_no = choose_slot(values, queue)

-- Every host can use the first slot, so its holder is the likeliest to have fewer slots.
local rival_n_slots
if slot_no and slot_no > 1 or not slot_no and not channel then
  --include read_announcement
  --include rival_slots
  rival_n_slots = rival_slots(read_announcement(KEYS[n_slots + 2], values[1]), announcement)
end

if slot_no then
  --include announce
  --include queue/leave_queue
  local holder_key = KEYS[n_slots + 1 + slot_no]
  redis.call('SET', KEYS[slot_no], value, 'PX', ttl_ms)
  save_fence(fence, counter_key, counter_ttl_ms)
  local is_new = values[slot_no] ~= value
  local was_deleted =
    holder_key and announce(holder_key, value, ttl_ms, announcement, fence.time, is_new)
  -- After a flush, no slot has a lock. If one has, its holder has only outlasted the counter.
  for i = 1, fence.has_listener and not fence.is_flagged and n_slots or 0 do
    if values[i] and not string.find(tostring(values[i]), '^~') then fence.has_listener = false end
  end
  local has_listener
  if fence.has_listener or was_deleted then
    --include start_grace
    has_listener = start_grace(fence, counter_key, loss_channel)
  end
  values[slot_no] = value
  leave_queue(queue, 'first')
  give_turns(queue, free_slots(values, mask, limit))
  local reply = {SCRIPT_DONE, fence.value, slot_no, fence.is_new and NEW_COUNTER or OLD_COUNTER}
  return with_queue(queue, with_notes(reply, has_listener, rival_n_slots))
end

-- The reply reports a cooldown ('~'), or a key of another type, only if all taken slots are of that
-- kind. It reports a turn if that expires first.
local shortest_ms, prefix, n_cooldowns, n_other_types = PTTL_MISSING, '', 0, 0
for i, found in ipairs(values) do
  local left_ms = found and redis.call('PTTL', KEYS[i]) or PTTL_MISSING
  if left_ms > PTTL_MISSING and (shortest_ms < 0 or left_ms >= 0 and left_ms < shortest_ms) then
    shortest_ms, prefix = left_ms, string.match(tostring(found), '^~turn%.') or ''
  end
  if found == OTHER_TYPE then
    n_other_types = n_other_types + 1
  elseif found and string.find(found, '^~') and not string.find(found, '^~%l+%.') then
    n_cooldowns = n_cooldowns + 1
  end
end
local n_taken = count_taken(values)
if n_taken > 0 and n_cooldowns == n_taken then prefix = '~' end
-- A mutex that a reload has reduced to one slot can have a mark.
if string.find(tostring(values[1]), '^~done%.') then prefix = values[1] end

--include queue/enter_or_publish
--include held_reply
local n_receivers = enter_or_publish(queue, message)
give_turns(queue, free_slots(values, mask, limit))
if n_taken > 0 and n_other_types == n_taken then
  return with_queue(queue, {SCRIPT_OTHER, '', shortest_ms})
end
local reply = held_reply(prefix, shortest_ms, n_receivers, fence)
return with_queue(queue, with_notes(reply, false, rival_n_slots))
