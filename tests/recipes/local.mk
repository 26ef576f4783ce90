# SPDX-License-Identifier: MIT
TESTS += \
	tests/recipes/check_c_recipes.py \
	tests/recipes/check_connection_lock.py \
	tests/recipes/check_containers.py \
	tests/recipes/check_counting.py \
	tests/recipes/check_fences.py \
	tests/recipes/check_from_filelock.py \
	tests/recipes/check_from_flock.py \
	tests/recipes/check_from_postgresql.py \
	tests/recipes/check_from_redis_py.py \
	tests/recipes/check_live_redis.py \
	tests/recipes/check_password_change.py \
	tests/recipes/check_process_lock.py \
	tests/recipes/check_rebooting.py \
	tests/recipes/check_recipes.py \
	tests/recipes/check_redmutex_section.py \
	tests/recipes/check_shop.py \
	tests/recipes/check_singletons.py \
	tests/recipes/check_swallowed_loss.py \
	tests/recipes/check_web_handler.py \
	tests/recipes/check_wrapped_timeout.py

EXTRA_DIST += tests/recipes/count.php
