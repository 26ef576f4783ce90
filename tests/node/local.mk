# SPDX-License-Identifier: MIT
node_tests = \
	client/node/test/broker.test.mjs \
	client/node/test/conformance.test.mjs \
	client/node/test/impolite.test.mjs \
	client/node/test/leases.test.mjs \
	client/node/test/locks.test.mjs \
	client/node/test/memory.test.mjs \
	client/node/test/once.test.mjs \
	client/node/test/program.test.mjs \
	client/node/test/reports.test.mjs \
	client/node/test/runtimes.test.mjs \
	client/node/test/url.test.mjs \
	client/node/test/user.test.mjs
TESTS += $(node_tests)
EXTRA_DIST += tests/conformance/compare

TEST_EXTENSIONS = .mjs
MJS_LOG_DRIVER = $(LOG_DRIVER)
MJS_LOG_COMPILER = $(top_srcdir)/tests/node/need_node.sh node --test-reporter=tap
