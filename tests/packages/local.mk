# SPDX-License-Identifier: MIT
# The Python and npm packages. .ci/run runs the tests that need built packages or other tools.
package_tests = tests/packages/check_file_names.sh tests/packages/check_program.py
TESTS += $(package_tests)
