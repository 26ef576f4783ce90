/* SPDX-License-Identifier: MIT */
/* The daemon as a process: start, reload and stop. */
#include "config.h"

#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "tests/support/harness.h"
#include "tests/support/suite.h"
#include "tests/support/test_clock.h"

static const char sections[] = "[mutex a]\nkey = a\n[mutex b]\nkey = b\n";

START_TEST(the_socket_has_the_configured_mode)
{
	struct daemon *daemon = daemon_spawn("socket_mode = 0640", sections);
	struct stat status;

	ck_assert_int_eq(stat(daemon->socket_path, &status), 0);
	ck_assert_int_eq(status.st_mode & 07777, 0640);
	ck_assert_int_eq(daemon_stop(daemon), 0);
}
END_TEST

START_TEST(a_stale_socket_is_replaced_and_another_file_is_not)
{
	struct daemon *daemon = daemon_spawn("", sections);
	struct client *client1;
	char *path = strdup(daemon->socket_path);
	int fd, status;

	kill(daemon->pid, SIGKILL);
	waitpid(daemon->pid, NULL, 0);
	ck_assert_int_eq(access(path, F_OK), 0);
	daemon_start(daemon);
	client1 = client_connect(daemon);
	say(client1, "PING");
	expect(client1, "OK");
	client_close(client1);
	kill(daemon->pid, SIGKILL);
	waitpid(daemon->pid, NULL, 0);

	ck_assert_int_eq(unlink(path), 0);
	fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
	close(fd);
	status = daemon_spawn_second(daemon);
	ck_assert(WIFEXITED(status) && WEXITSTATUS(status) != 0);
	ck_assert_int_eq(unlink(path), 0);
	daemon_start(daemon);
	ck_assert_int_eq(daemon_stop(daemon), 0);
	free(path);
}
END_TEST

#ifdef HAVE_LIBSYSTEMD
START_TEST(inherited_socket_is_used_and_not_removed)
{
	struct daemon *daemon = daemon_spawn_activated("", sections);
	struct client *client1 = client_connect(daemon);
	char *path = strdup(daemon->socket_path);

	say(client1, "PING");
	expect(client1, "OK");
	client_close(client1);
	kill(daemon->pid, SIGTERM);
	waitpid(daemon->pid, NULL, 0);
	ck_assert_int_eq(access(path, F_OK), 0);
	ck_assert_int_eq(unlink(path), 0);
	daemon_start(daemon);
	ck_assert_int_eq(daemon_stop(daemon), 0);
	free(path);
}
END_TEST

START_TEST(hint_for_an_inherited_socket_names_the_restart)
{
	struct daemon *daemon = daemon_spawn_activated("socket_mode = 0606", sections);
	struct client *client1 = client_connect(daemon);

	say(client1, "PING");
	expect(client1, "OK");
	daemon_expect_log(daemon, "systemctl restart redmutexd.socket");
	client_close(client1);
	kill(daemon->pid, SIGTERM);
	waitpid(daemon->pid, NULL, 0);
	ck_assert_int_eq(unlink(daemon->socket_path), 0);
	daemon_start(daemon);
	ck_assert_int_eq(daemon_stop(daemon), 0);
}
END_TEST

START_TEST(only_a_stop_leaves_a_marker_beside_an_inherited_socket)
{
	const int signal_number = _i ? SIGTERM : SIGUSR1;
	struct daemon *daemon = daemon_spawn_activated("", sections);
	struct client *client1 = client_connect(daemon);
	char marker[256];

	snprintf(marker, sizeof(marker), "%s.stopped", daemon->socket_path);
	say(client1, "PING");
	expect(client1, "OK");
	kill(daemon->pid, signal_number);
	expect_eof(client1);
	ck_assert_int_eq(access(marker, F_OK) == 0, signal_number == SIGTERM);
	client_close(client1);
	waitpid(daemon->pid, NULL, 0);

	ck_assert_int_eq(unlink(daemon->socket_path), 0);
	daemon_start(daemon);
	client1 = client_connect(daemon);
	say(client1, "PING");
	expect(client1, "OK");
	client_close(client1);
	ck_assert_int_ne(access(marker, F_OK), 0);
	ck_assert_int_eq(daemon_stop(daemon), 0);
}
END_TEST
#endif

START_TEST(busy_polling_also_serves_clients)
{
	struct daemon *daemon = daemon_spawn("busy_poll_us = 2000", sections);
	struct client *client1 = client_connect(daemon);

	free(acquire(client1, "a ttl=3000"));
	expect(client1, "EVENT EXPIRING a *");
	expect(client1, "EVENT LOST a * expired");
	say(client1, "PING");
	expect(client1, "OK");
	client_close(client1);
	ck_assert_int_eq(daemon_stop(daemon), 0);
}
END_TEST

START_TEST(check_reports_every_error_and_starts_nothing)
{
	struct daemon *daemon = daemon_spawn("", sections);
	const char *program = getenv("REDMUTEXD");
	char command[400], line[400];
	int n = 0, status;
	FILE *pipe_;

	snprintf(command, sizeof(command), "%s -t -c %s 2>&1",
		 program ? program : "daemon/redmutexd", daemon->conf_path);
	ck_assert_int_eq(system(command), 0);
	daemon_write_conf(daemon, "colour = red",
			  "[mutex x]\nkey = x\nrenew = perhaps\n[odd]\na = b\n");
	pipe_ = popen(command, "r");
	while (fgets(line, sizeof(line), pipe_)) {
		char *rest = line + strlen(daemon->conf_path);

		ck_assert_int_eq(strncmp(line, daemon->conf_path, strlen(daemon->conf_path)), 0);
		ck_assert_int_eq(*rest, ':');
		ck_assert_int_gt(strtol(rest + 1, &rest, 10), 0);
		ck_assert_int_eq(strncmp(rest, ": ", 2), 0);
		n++;
	}
	status = pclose(pipe_);
	ck_assert(WIFEXITED(status) && WEXITSTATUS(status) == 78);
	ck_assert_int_eq(n, 3);
	ck_assert_int_eq(daemon_stop(daemon), 0);
}
END_TEST

/* Runs the daemon's program with an option. Return: what it prints; its status must be that. */
static void run_program(const char *options, const char *conf_path, int expected, char *out,
			size_t size)
{
	const char *program = getenv("REDMUTEXD");
	char command[400];
	FILE *pipe_;
	int status;

	snprintf(command, sizeof(command), "%s %s -c %s 2>&1",
		 program ? program : "daemon/redmutexd", options, conf_path);
	pipe_ = popen(command, "r");
	ck_assert_ptr_nonnull(pipe_);
	out[fread(out, 1, size - 1, pipe_)] = '\0';
	status = pclose(pipe_);
	ck_assert(WIFEXITED(status));
	ck_assert_int_eq(WEXITSTATUS(status), expected);
}

START_TEST(variables_for_libevent_do_not_stop_the_daemon)
{
	struct daemon *daemon;

	setenv("EVENT_NOEPOLL", "1", 1);
	daemon = daemon_spawn("", sections);
	unsetenv("EVENT_NOEPOLL");
	ck_assert_int_eq(daemon_stop(daemon), 0);
}
END_TEST

START_TEST(missing_configuration_gets_a_hint_and_a_sample)
{
	char out[4096];

	run_program("", "/nonexistent/redmutexd.ini", 78, out, sizeof(out));
	ck_assert_ptr_nonnull(strstr(out, "/nonexistent/redmutexd.ini: "));
	ck_assert_ptr_nonnull(strstr(out, "[mutex *]"));
	ck_assert_ptr_nonnull(strstr(out, "url = redis://localhost:6379"));
	ck_assert_ptr_nonnull(strstr(out, "examples/redmutexd.ini"));
}
END_TEST

START_TEST(the_socket_directory_is_created_or_reported)
{
	struct daemon *daemon = daemon_spawn("", sections);
	struct stat status;
	char out[4096];
	mode_t mask;

	kill(daemon->pid, SIGTERM);
	waitpid(daemon->pid, NULL, 0);
	strcpy(daemon->socket_path, "/dev/null/new/sock");
	daemon_write_conf(daemon, "", sections);
	run_program("", daemon->conf_path, 1, out, sizeof(out));
	ck_assert_ptr_nonnull(strstr(out, "cannot create the socket's directory /dev/null/new"));

	free(daemon->socket_path);
	ck_assert_int_gt(asprintf(&daemon->socket_path, "%s/new/sock", daemon->dir), 0);
	daemon_write_conf(daemon, "", sections);
	/* The members of socket_group must be able to enter the directory, whatever the umask. */
	mask = umask(077);
	daemon_start(daemon);
	umask(mask);
	snprintf(out, sizeof(out), "%s/new", daemon->dir);
	ck_assert_int_eq(stat(out, &status), 0);
	ck_assert_msg((status.st_mode & 0777) == 0755, "the directory has mode %o",
		      status.st_mode & 0777);
	ck_assert_int_eq(daemon_stop(daemon), 0);
}
END_TEST

START_TEST(world_readable_password_gets_a_warning_and_stays_hidden)
{
	struct daemon *daemon = daemon_spawn("", sections);
	char out[16384];

	daemon_write_conf(daemon, "",
			  "[mutex x]\nkey = x\nurl = redis://u:secret@127.0.0.1:1\n"
			  "command_timeout_ms = 50\n");
	ck_assert_int_eq(chmod(daemon->conf_path, 0644), 0);
	run_program("--strict", daemon->conf_path, 64, out, sizeof(out));
	run_program("-t --strict", daemon->conf_path, 78, out, sizeof(out));
	run_program("-t", daemon->conf_path, 0, out, sizeof(out));
	ck_assert_ptr_nonnull(strstr(out, ": warning: url: contains a password"));
	ck_assert_ptr_null(strstr(out, "secret"));
	run_program("--dump-config", daemon->conf_path, 0, out, sizeof(out));
	ck_assert_ptr_nonnull(strstr(out, "url = redis://u:***@127.0.0.1:1\n"));
	ck_assert_ptr_null(strstr(out, "secret"));
	kill(daemon->pid, SIGHUP);
	daemon_expect_log(daemon, "the file is world-readable");
	ck_assert_int_eq(daemon_stop(daemon), 0);
}
END_TEST

START_TEST(a_second_daemon_leaves_the_first_its_socket)
{
	struct daemon *daemon = daemon_spawn("", sections);
	int status = daemon_spawn_second(daemon);
	struct client *client1;

	ck_assert(WIFEXITED(status) && WEXITSTATUS(status) != 0);
	daemon_expect_log(daemon, "another daemon");
	client1 = client_connect(daemon);
	say(client1, "PING");
	expect(client1, "OK");
	client_close(client1);
	ck_assert_int_eq(daemon_stop(daemon), 0);
}
END_TEST

/* As the service manager does, before the daemon is started; or where files are tidied up. */
START_TEST(live_socket_is_left_alone_even_without_lock_files)
{
	struct daemon *daemon = daemon_spawn("", sections);
	char command[300];
	struct client *client1;
	int status;

	snprintf(command, sizeof(command), "rm %s.lock %s.held", daemon->socket_path,
		 daemon->socket_path);
	ck_assert_int_eq(system(command), 0);
	status = daemon_spawn_second(daemon);
	ck_assert(WIFEXITED(status) && WEXITSTATUS(status) != 0);
	daemon_expect_log(daemon, "another process is listening on it");
	client1 = client_connect(daemon);
	say(client1, "HELLO");
	expect(client1, "OK redmutexd *");
	client_close(client1);
	ck_assert_int_eq(daemon_stop(daemon), 0);
}
END_TEST

START_TEST(reload_adds_and_removes_mutexes)
{
	struct daemon *daemon = daemon_spawn("", sections);
	struct client *client1 = client_connect(daemon), *client2 = client_connect(daemon);
	char *lock = acquire(client1, "a");

	say(client2, "@w ACQUIRE a wait=forever");
	say(client2, "@p PING");
	expect(client2, "@p OK");
	daemon_reload(daemon, "", "[mutex c]\nkey = c\n", "reloaded");
	expect(client2, "@w ERR unknown_mutex *");
	say(client2, "ACQUIRE c");
	expect(client2, "OK *");
	say(client2, "ACQUIRE b");
	expect(client2, "ERR unknown_mutex *");
	say(client1, "EXTEND a %s", lock);
	expect(client1, "OK ttl=*");
	say(client1, "RELEASE a %s", lock);
	expect(client1, "OK");
	say(client1, "ACQUIRE a");
	expect(client1, "ERR unknown_mutex *");
	free(lock);
	client_close(client1);
	client_close(client2);
	ck_assert_int_eq(daemon_stop(daemon), 0);
}
END_TEST

START_TEST(invalid_reload_changes_nothing)
{
	struct daemon *daemon = daemon_spawn("", sections);
	struct client *client1 = client_connect(daemon);

	daemon_reload(daemon, "", "", "the new configuration has no [mutex] sections");
	daemon_expect_log(daemon, "keeping the previous configuration");
	daemon_reload(daemon, "", "[mutex c]\nkey = c\ncolour = red\n",
		      "keeping the previous configuration");
	daemon_reload(daemon, "", "[mutex a]\nurl = redis://${HOST}:6379\n[mutex c]\n",
		      "every lock of this section would fail");
	say(client1, "ACQUIRE a");
	expect(client1, "OK *");
	say(client1, "ACQUIRE c");
	expect(client1, "ERR unknown_mutex *");
	client_close(client1);
	ck_assert_int_eq(daemon_stop(daemon), 0);
}
END_TEST

START_TEST(stop_notifies_holders_and_waiters_and_ends_after_their_releases)
{
	struct daemon *daemon = daemon_spawn("", sections);
	struct client *client1 = client_connect(daemon), *client2 = client_connect(daemon);

	free(acquire(client1, "a"));
	free(acquire(client2, "b owner=none"));
	say(client2, "@w ACQUIRE a wait=forever");
	say(client2, "@p PING");
	expect(client2, "@p OK");
	test_clock_stop();
	kill(daemon->pid, SIGTERM);
	expect(client1, "EVENT LOST a * shutdown");
	expect(client2, "@w ERR shutting_down *");
	say(client2, "@x ACQUIRE a wait=forever");
	expect(client2, "@x ERR shutting_down *");
	expect_nothing_yet(daemon, client1); /* the key stays in place for a moment */
	client_close(client1);
	expect_eof(client2);
	client_close(client2);
	ck_assert_int_eq(daemon_await(daemon), 0);
}
END_TEST

START_TEST(a_stop_waits_five_seconds_for_holders_and_no_longer)
{
	struct daemon *daemon = daemon_spawn("", sections);
	struct client *client1 = client_connect(daemon);

	free(acquire(client1, "a"));
	test_clock_stop();
	kill(daemon->pid, SIGTERM);
	expect(client1, "EVENT LOST a * shutdown");
	test_clock_advance_ms(daemon, 4999);
	say(client1, "PING");
	expect(client1, "OK");
	test_clock_advance_ms(daemon, 1);
	expect_eof(client1);
	ck_assert_int_eq(daemon_await(daemon), 0);
	client_close(client1);
}
END_TEST

START_TEST(losses_are_reported_first_after_a_suspend)
{
	struct daemon *daemon = daemon_spawn("", sections);
	struct client *client1 = client_connect(daemon);
	char *lock = acquire(client1, "a ttl=1500");

	kill(daemon->pid, SIGSTOP);
	say(client1, "PING");
	say(client1, "RELEASE a %s", lock);
	usleep(1600000);
	kill(daemon->pid, SIGCONT);
	expect(client1, "EVENT LOST a * expired");
	expect(client1, "OK");
	expect(client1, "ERR unlock_fail *");
	free(lock);
	client_close(client1);
	ck_assert_int_eq(daemon_stop(daemon), 0);
}
END_TEST

int main(void)
{
	Suite *suite = suite_create("serve_daemon");
	TCase *tcase = tcase_create("start, reload, stop");

	tcase_add_test(tcase, the_socket_has_the_configured_mode);
	tcase_add_test(tcase, a_stale_socket_is_replaced_and_another_file_is_not);
	tcase_add_test(tcase, the_socket_directory_is_created_or_reported);
#ifdef HAVE_LIBSYSTEMD
	tcase_add_test(tcase, inherited_socket_is_used_and_not_removed);
	tcase_add_test(tcase, hint_for_an_inherited_socket_names_the_restart);
	tcase_add_loop_test(tcase, only_a_stop_leaves_a_marker_beside_an_inherited_socket, 0, 2);
#endif
	tcase_add_test(tcase, busy_polling_also_serves_clients);
	tcase_add_test(tcase, check_reports_every_error_and_starts_nothing);
	tcase_add_test(tcase, variables_for_libevent_do_not_stop_the_daemon);
	tcase_add_test(tcase, missing_configuration_gets_a_hint_and_a_sample);
	tcase_add_test(tcase, world_readable_password_gets_a_warning_and_stays_hidden);
	tcase_add_test(tcase, a_second_daemon_leaves_the_first_its_socket);
	tcase_add_test(tcase, live_socket_is_left_alone_even_without_lock_files);
	tcase_add_test(tcase, reload_adds_and_removes_mutexes);
	tcase_add_test(tcase, invalid_reload_changes_nothing);
	tcase_add_test(tcase, stop_notifies_holders_and_waiters_and_ends_after_their_releases);
	tcase_add_test(tcase, a_stop_waits_five_seconds_for_holders_and_no_longer);
	tcase_add_test(tcase, losses_are_reported_first_after_a_suspend);
	suite_add_tcase(suite, tcase);
	test_clock_enable();
	return suite_run(suite);
}
