--include queue/has_flag

-- May this daemon overwrite the value `found`, or take a free key (false)? A daemon that was called
-- is older than all others, also if it comes after the end of its turn.
local function may_take(queue, found)
  local first, flags = queue.hosts[1], queue.flags
  if not found then
    if not first or has_flag(flags, 'called') then return true end
    return first == queue.daemon_id and (not queue.gap_us or has_flag(flags, 'freed'))
  end
  if not flags or found == OTHER_TYPE then return false end
  if found == STORE_TURN_PREFIX .. queue.daemon_id then return true end
  return string.sub(found, 1, #STORE_TURN_PREFIX) == STORE_TURN_PREFIX and has_flag(flags, 'called')
end
