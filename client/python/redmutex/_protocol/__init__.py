# SPDX-License-Identifier: MIT
"""The state of the protocol and of the leases. Nothing here does I/O."""
