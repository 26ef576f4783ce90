--include queue/has_flag
--include queue/queue

-- Takes this daemon out. If it was the first, or had a turn, sends the word to the next host.
local function leave_queue(queue, word, had_turn)
  if not queue.flags then return end
  local was_first = queue.hosts[1] == queue.daemon_id
  if queue.details or has_flag(queue.flags, 'leave') then
    redis.pcall('DEL', queue.key .. ':' .. queue.daemon_id)
  end
  drop_host(queue, queue.daemon_id)
  if was_first or had_turn then notify_first(queue, word) end
end
