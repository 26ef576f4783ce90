# SPDX-License-Identifier: MIT
TESTS += \
	tests/url/check_abandoned_login.py \
	tests/url/check_fleet.py \
	tests/url/check_full_redis.py \
	tests/url/check_hosted.py \
	tests/url/check_late_redis.py \
	tests/url/check_login.py \
	tests/url/check_names.py \
	tests/url/check_on_call.py \
	tests/url/check_releases.py \
	tests/url/check_rivals.py \
	tests/url/check_tools.py \
	tests/url/check_urls.py \
	tests/url/check_wrong_port.py
