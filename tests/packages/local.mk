# SPDX-License-Identifier: MIT
# The Python and npm packages. .ci/run runs the tests that need built packages or other tools.
package_tests = tests/packages/check_file_names.sh tests/packages/check_program.py
TESTS += $(package_tests)
EXTRA_DIST += \
	$(package_tests) \
	tests/packages/check_bundlers.py \
	tests/packages/check_installers.py \
	tests/packages/check_other_system.py \
	tests/packages/check_packages.py \
	tests/packages/check_publishing.py \
	tests/packages/check_windows.py \
	tests/packages/other_system/application.mjs \
	tests/packages/other_system/application.py \
	tests/packages/project.py \
	tests/packages/tools.py
