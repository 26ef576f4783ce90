# SPDX-License-Identifier: MIT
# Machines that are unlike the one of the build.
TESTS += tests/machines/check_container_examples.py tests/machines/check_machines.py
