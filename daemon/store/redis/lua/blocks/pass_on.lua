-- Gives the free key to the next host, or publishes that it is free, and ends the script. Hosts in
-- the queue listen to the channel. So if nobody gets the message, the queue need not be read.
-- Without a channel, nobody is told.
if not channel then return -1 end
local got
if not (mode and string.find(mode, 'expected', 1, true)) then
  --include publish
  if not mode or got == 0 then return got end
end
--include queue
if hosts[1] and waited then enter() end
-- In a gap that has begun, serve() tells nobody. But the first host has to look, since this daemon
-- may end before the gap does.
local in_gap = gap and gap < 0
serve({lock})
if (in_gap or not served) and not got then
  --include publish
end
return with_queue(got or -1)
