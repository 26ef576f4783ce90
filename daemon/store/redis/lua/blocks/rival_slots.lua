-- The number of slots that the holder of the value `there` has announced at `key`, if it differs
-- from this daemon's; otherwise nil.
local function rival_slots(key, there)
  local pattern = ' slots=(%d+) renew='
  local text = key and type(there) == 'string' and redis.pcall('GET', key)
  local slots = type(text) == 'string' and string.match(text, pattern)
  if slots and slots ~= string.match(announcement, pattern) and
    string.sub(text, 1, 40) == redis.sha1hex(string.sub(there, 1, 64)) then
    return slots
  end
end
