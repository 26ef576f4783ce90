# SPDX-License-Identifier: MIT
# These run the tests in client/node/test.
node_tests = \
	tests/node/check_client.sh \
	tests/node/check_conformance.sh \
	tests/node/check_memory.sh \
	tests/node/check_user.py
TESTS += $(node_tests)
EXTRA_DIST += tests/conformance/compare
