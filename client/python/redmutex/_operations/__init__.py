# SPDX-License-Identifier: MIT
"""What a program can do with locks.

Each operation is written once, as a coroutine. `redmutex.aio` awaits it. In the blocking client every wait blocks the
thread instead of suspending the coroutine, so the coroutine runs to its end in one step.
"""
