-- Is this word among the queue's flags? `flags`: nil if the script does not use the queue
local function has_flag(flags, word)
  return flags and string.find(',' .. flags, ',' .. word .. ',', 1, true)
end
