# SPDX-License-Identifier: MIT
TESTS += tests/compat/check_programs.py
EXTRA_DIST += \
	tests/compat/check_programs.py \
	tests/compat/exceptions.txt \
	tests/compat/machine \
	tests/compat/releases.txt \
	tests/releases.py
