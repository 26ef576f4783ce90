--include queue/queue
--include queue/set_turn

-- Gives each of these free keys to the first host, as its turn. A gap lasts as long as a turn.
local function give_turns(queue, keys)
  local gave_turn = false
  for _, key in ipairs(keys) do
    if queue.gap_us and queue.hosts[1] then
      if queue.gap_us > 0 then
        move_gap(queue, -(queue.now_us() + STORE_TURN_MS * 1000))
        redis.pcall('PUBLISH', queue.channel, 'free,gap ' .. queue.daemon_id)
      end
      queue.served_ms = queue.served_ms or STORE_TURN_MS
      break
    end
    local host = notify_first(queue, 'turn')
    if not host then break end
    queue.served_ms = math.max(queue.served_ms or 0, set_turn(key, queue.key, host) or 1)
    drop_host(queue, host)
    gave_turn = true
  end
  if gave_turn then notify_first(queue, 'first') end
end
