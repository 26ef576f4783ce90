# SPDX-License-Identifier: MIT
TESTS += tests/basics/check_basics.py

# Without the user's flags, which may include a sanitizer: interpreters load it too.
tests/spare_user_preload.so: tests/basics/spare_user_preload.c
	$(AM_V_CCLD)$(MKDIR_P) tests && $(CC) -std=gnu23 -O1 -Wall -Wextra -shared -fPIC \
		-o $@ $(top_srcdir)/tests/basics/spare_user_preload.c -ldl
EXTRA_tests_table_holder_DEPENDENCIES += tests/spare_user_preload.so
EXTRA_DIST += tests/basics/spare_user_preload.c
CLEANFILES += tests/spare_user_preload.so
