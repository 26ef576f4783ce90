-- With a channel: publishes the message.
local got = -1
if channel then
  local mode, queue -- these scripts don't use the queue
  --include publish
end
