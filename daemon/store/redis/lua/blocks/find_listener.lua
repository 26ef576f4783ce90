-- Without a fence counter, the server may have forgotten the lock: sets `listens` if a holder's
-- daemon still listens for its loss. Only an INCR of a missing counter leaves so few digits.
local listens
if loss_channel ~= '' and last ~= true and #(last or '') < 10 then
  last = false
  listens = (tonumber(redis.pcall('PUBSUB', 'NUMSUB', loss_channel)[2]) or 0) > 0
end
