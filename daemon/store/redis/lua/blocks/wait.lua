-- Enters the queue. If that is not possible, tells other daemons that a client waits.
local got = -1
if not (mode and enter()) and channel then
  --include publish
end
