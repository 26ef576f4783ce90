-- Gives each free slot to the next host. With `leave`, this daemon first gives up its position in
-- the queue and its turn. KEYS: n slots.
local n, mask, limit, channel, message, mode, queue, me, waited, details = unpack(ARGV)
n, limit = tonumber(n), tonumber(limit)

--include list_waiters
--include read_slots
--include free_slots
--include queue
expire_if_empty()
local had_turn = false
if says('leave') then
  for i = 1, n do
    if values[i] == '~turn.' .. me then
      redis.call('DEL', KEYS[i])
      values[i], taken, had_turn = false, taken - 1, true
    end
  end
  leave('first')
end
serve(free_slots())
if had_turn and not served then redis.pcall('PUBLISH', channel, message) end
return with_queue({0})
