# SPDX-License-Identifier: MIT
"""Gets requests to the daemon and waits for their replies, with threads or with asyncio."""
