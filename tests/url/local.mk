# SPDX-License-Identifier: MIT
noinst_PROGRAMS += tests/url/holder
tests_url_holder_LDADD = $(client_libs)
EXTRA_tests_url_holder_DEPENDENCIES = tests/test_clock_preload.so
noinst_PROGRAMS += tests/url/simple_holder
tests_url_simple_holder_LDADD = $(client_libs)

url_scripts = \
	tests/url/check_across.py \
	tests/url/check_c_recipes.py \
	tests/url/check_data.py \
	tests/url/check_scope.py \
	tests/url/check_fleet.py \
	tests/url/check_full_redis.py \
	tests/url/check_goodbye.py \
	tests/url/check_limits.py \
	tests/url/check_log.py \
	tests/url/check_on_call.py \
	tests/url/check_holding.py \
	tests/url/check_hosted.py \
	tests/url/check_loss.py \
	tests/url/check_login.py \
	tests/url/check_marks.py \
	tests/url/check_max_age.py \
	tests/url/check_minimal_client.py \
	tests/url/check_names.py \
	tests/url/check_once.py \
	tests/url/check_once_per.py \
	tests/url/check_outage.py \
	tests/url/check_recipes.py \
	tests/url/check_releases.py \
	tests/url/check_sandboxes.py \
	tests/url/check_shop.py \
	tests/url/check_simple.py \
	tests/url/check_start.py \
	tests/url/check_tools.py \
	tests/url/check_urls.py
TESTS += $(url_scripts)
