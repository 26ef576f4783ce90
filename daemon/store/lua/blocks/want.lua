-- With a channel: tells other daemons that a client waits.
local got = -1
if channel then
  --include publish
end
