# SPDX-License-Identifier: MIT
# Tests in Python, of the package for Python and of what any client may rely on.
python_tests = \
	tests/client/check_names.py \
	tests/serve/check_containers.py \
	tests/serve/check_host_queue.py \
	tests/serve/check_directory.py \
	tests/serve/check_second_daemon.py \
	tests/python/check_arguments.py \
	tests/python/check_broker_cases.py \
	tests/python/check_bytecode.py \
	tests/python/check_cancel.py \
	tests/python/check_crowds.py \
	tests/python/check_deadlock.py \
	tests/python/check_events.py \
	tests/python/check_exit.py \
	tests/python/check_fork.py \
	tests/python/check_guard.py \
	tests/python/check_impolite.py \
	tests/python/check_install.sh \
	tests/python/check_login.py \
	tests/python/check_memory.py \
	tests/python/check_messages.py \
	tests/python/check_nested.py \
	tests/python/check_once.py \
	tests/python/check_python.py \
	tests/python/check_queues.py \
	tests/python/check_redis_py.py \
	tests/python/check_reentry.py \
	tests/python/check_replies.py \
	tests/python/check_resume.py \
	tests/python/check_situations.py \
	tests/python/check_surroundings.py \
	tests/python/check_transcripts.py \
	tests/python/check_user_daemon.py \
	tests/python/check_user_search.py \
	tests/python/check_user_setups.py
TESTS += $(python_tests)

# What every daemon and every client has to do, tried with ours.
TESTS += tests/conformance/check_daemon.py tests/conformance/check_library.py tests/conformance/check_pairs.py
EXTRA_DIST += tests/conformance/run
noinst_PROGRAMS += tests/conformance/adapter
tests_conformance_adapter_SOURCES = tests/conformance/adapter.c
tests_conformance_adapter_LDADD = client/libredmutex.la
tests_conformance_adapter_LINK = $(libtool_link)
