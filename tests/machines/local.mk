# SPDX-License-Identifier: MIT
# Machines that are unlike the one of the build.
TESTS += tests/machines/check_container_examples.py tests/machines/check_machines.py
EXTRA_DIST += \
	tests/machines/check_container_examples.py \
	tests/machines/check_machines.py \
	tests/machines/check_single.py \
	tests/machines/emulate.py \
	tests/machines/single.sh
