-- A refusal returns this many bytes of the key's value. That is TOKEN_LEN + 1, so that the daemon
-- can tell a token from a longer value of another library.
local PREFIX_LEN = 45
local GAP_EVERY_US = 5000000
