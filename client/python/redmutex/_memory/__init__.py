# SPDX-License-Identifier: MIT
"""memory://, a broker inside the process. It is imported only when it is used."""
