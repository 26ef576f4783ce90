# SPDX-License-Identifier: MIT
# What SECURITY.md promises about the other users of a machine.
noinst_PROGRAMS += tests/security/connector
tests_security_connector_LDADD = $(client_libs)

TESTS += \
	tests/security/check_config_owner.py \
	tests/security/check_core_dumps.py \
	tests/security/check_descriptors.py \
	tests/security/check_identity.py \
	tests/security/check_lost_access.py \
	tests/security/check_mistyped_urls.py \
	tests/security/check_permissions.py \
	tests/security/check_started_daemons.py
