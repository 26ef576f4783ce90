# SPDX-License-Identifier: MIT
# These run the tests in client/node/test.
node_tests = \
	tests/node/check_client.sh \
	tests/node/check_conformance.sh \
	tests/node/check_memory.sh \
	tests/node/check_user.py
TESTS += $(node_tests)
EXTRA_DIST += $(node_tests) tests/node/install_linters.sh tests/node/need_node.sh
EXTRA_DIST += \
	tests/node/check_lint.sh \
	tests/node/tools.sh \
	tests/conformance/compare \
	tests/conformance/memory_broker.py \
	tests/conformance/transcripts/memory-refusals
