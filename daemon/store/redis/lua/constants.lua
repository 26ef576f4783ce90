-- The constants that several files use, but C does not.

-- In a reply with a fence: did the counter exist before?
local OLD_COUNTER = 0
local NEW_COUNTER = 1
-- In a reply with SCRIPT_NOTED: does a former holder listen for its loss?
local NO_LISTENER = 0
local HAS_LISTENER = 1
-- In place of a number of daemons.
local UNKNOWN_COUNT = -1
-- The reply to PTTL for a key that does not exist.
local PTTL_MISSING = -2
-- In place of the value of a slot whose key is not a string.
local OTHER_TYPE = true
-- The first byte of a negative argument.
local BYTE_MINUS = 45
-- The first byte of a fence counter that is flagged or armed. INCR refuses such a number.
local BYTE_ZERO = 48
-- The beginning of an armed counter: see store_fence.arms. A flag is a single zero.
local ARMED_PREFIX = '00'

-- The values of a wish: the writer waits outside the queue of hosts, or in it.
local WISH = '~wish'
local QUEUED_WISH = '~wish.queued'

-- Fences start from the clock, in us. A shorter counter comes from an INCR of a missing key.
local FENCE_MIN_DIGITS = 10

-- The member of the queue of hosts that stands for the next gap.
local GAP_ENTRY = '*'
local GAP_EVERY_US = 5000000
-- For the queue, and for the details of its entries.
local QUEUE_TTL_MS = 60000
