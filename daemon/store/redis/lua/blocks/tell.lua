-- With a channel: publishes the message.
local got = -1
if channel then
  --include publish
end
