-- Wraps the reply to a refused ACQUIRE in SCRIPT_NOTED, if something is known about the holder.
-- Only a first attempt, which has no channel, reads the holder's announcement.
--
-- Needs: holder_key, announcement, channel, current, has_listener
-- Changes: reply, clock
local LEFT_MS_INDEX = 2

if holder_key and not channel then
  --include read_holder
  --include rival_slots
  --include describe_holder
  local announced = read_holder(holder_key, current)
  local description = describe_holder(announced, reply[LEFT_MS_INDEX])
  reply = {SCRIPT_NOTED, reply, has_listener and HAS_LISTENER or NO_LISTENER,
    rival_slots(announced) or 0, description}
elseif has_listener then
  reply = {SCRIPT_NOTED, reply, HAS_LISTENER}
end
