# SPDX-License-Identifier: MIT
if HAVE_CHECK
# Of most: a daemon of the test's own, clients for it, and a redis-server.
LDADD = tests/libharness.a tests/libredisserver.a $(HIREDIS_LIBS) $(CHECK_LIBS)

include tests/proto/local.mk
include tests/util/local.mk
include tests/core/local.mk
include tests/store/local.mk
include tests/conf/local.mk
include tests/serve/local.mk
include tests/client/local.mk
include tests/python/local.mk
include tests/sim/local.mk
include tests/fuzz/local.mk
include tests/torture/local.mk
include tests/machines/local.mk
include tests/tree/local.mk
endif

LOG_DRIVER = $(top_srcdir)/tests/driver
EXTRA_DIST += tests/README.md tests/driver tests/own_machine.py tests/splitmix.h tests/suite.h
