/* SPDX-License-Identifier: MIT */
/* Locks that are owned by a process, whose pidfd comes with the request. */
#include "config.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "proto/basics.h"
#include "tests/support/harness.h"
#include "tests/support/suite.h"

static const char sections[] = "[mutex a]\nkey = a\n[mutex b]\nkey = b\n";

static struct daemon *daemon_;
static struct client *client1, *client2;
static pid_t pid;
static int pidfd;

static void setup(void)
{
	/* Before the clients connect, or the child would have their connections too. */
	pid = fork();
	if (pid == 0) {
		pause();
		_exit(0);
	}
	daemon_ = daemon_spawn("socket_mode = 0666\n", sections);
	client1 = client_connect(daemon_);
	client2 = client_connect(daemon_);
	pidfd = (int)syscall(SYS_pidfd_open, pid, 0);
	ck_assert_int_ge(pidfd, 0);
}

static void teardown(void)
{
	close(pidfd);
	if (pid > 0) {
		kill(pid, SIGKILL);
		waitpid(pid, NULL, 0);
	}
	client_close(client1);
	client_close(client2);
	ck_assert_int_eq(daemon_stop(daemon_), 0);
}

static void end_process(void)
{
	kill(pid, SIGKILL);
	waitpid(pid, NULL, 0);
	pid = 0;
}

static void say_with(struct client *client, const char *bytes, const int *fds, size_t n_fds)
{
	ck_assert_int_eq(send_with(client->fd, bytes, strlen(bytes), fds, n_fds),
			 (ssize_t)strlen(bytes));
}

static unsigned n_descriptors(void)
{
	struct dirent *entry;
	unsigned n = 0;
	char path[64];
	DIR *directory;

	snprintf(path, sizeof(path), "/proc/%d/fd", (int)daemon_->pid);
	directory = opendir(path);
	ck_assert_ptr_nonnull(directory);
	while ((entry = readdir(directory)))
		n += *entry->d_name != '.';
	closedir(directory);
	return n;
}

START_TEST(the_lock_ends_with_the_process_of_the_pidfd)
{
	char pattern[64];

	say_with(client1, "ACQUIRE a owner=pidfd\n", &pidfd, 1);
	expect(client1, "OK *");
	snprintf(pattern, sizeof(pattern), "OK locked=true * owner=pid:%d", (int)pid);
	say(client2, "INFO a");
	expect(client2, pattern);
	/* The connection that asked for it is not its owner. */
	client_close(client1);
	client1 = client_connect(daemon_);
	say(client1, "PING");
	expect(client1, "OK");
	say(client2, "INFO a");
	expect(client2, pattern);
	say(client2, "@w ACQUIRE a wait=forever");
	end_process();
	expect(client2, "@w OK *");
}
END_TEST

START_TEST(a_descriptor_that_is_not_a_live_pidfd_is_denied)
{
	int null = open("/dev/null", O_RDONLY | O_CLOEXEC);

	say(client1, "ACQUIRE a owner=pidfd");
	expect(client1, "ERR denied no pidfd was received *");
	say_with(client1, "ACQUIRE a owner=pidfd\n", &null, 1);
	expect(client1, "ERR denied * is not a pidfd");
	end_process();
	say_with(client1, "ACQUIRE a owner=pidfd\n", &pidfd, 1);
	expect(client1, "ERR denied the owner process has exited");
	close(null);
}
END_TEST

/*
 * Return: the bytes that the daemon has read from files, or 0 if this kernel does not count them.
 */
static long long n_bytes_read(void)
{
	char path[64];
	long long n = 0;
	FILE *file;

	snprintf(path, sizeof(path), "/proc/%d/io", (int)daemon_->pid);
	file = fopen(path, "re");
	if (file) {
		ck_assert_int_eq(fscanf(file, "rchar: %lld", &n), 1);
		fclose(file);
	}
	return n;
}

/* About an epoll set, /proc has a line of 80 bytes for each member. */
START_TEST(the_description_of_another_descriptor_is_not_read)
{
	const int set = epoll_create1(EPOLL_CLOEXEC);
	struct epoll_event event = {.events = EPOLLIN};
	long long before;

	for (int i = 0; i < 500; i++)
		ck_assert_int_eq(epoll_ctl(set, EPOLL_CTL_ADD, eventfd(0, EFD_CLOEXEC), &event), 0);
	say(client1, "PING");
	expect(client1, "OK");
	before = n_bytes_read();
	say_with(client1, "ACQUIRE a owner=pidfd\n", &set, 1);
	expect(client1, "ERR denied * is not a pidfd");
	ck_assert_int_lt(n_bytes_read() - before, 10000);
}
END_TEST

START_TEST(a_pidfd_belongs_to_the_line_that_it_came_with)
{
	say_with(client1, "PING\n", &pidfd, 1);
	expect(client1, "OK");
	say(client1, "ACQUIRE a owner=pidfd");
	expect(client1, "ERR denied *");
	/* In parts: it comes with the first byte. */
	say_with(client1, "A", &pidfd, 1);
	say(client1, "CQUIRE a owner=pidfd");
	expect(client1, "OK *");
}
END_TEST

START_TEST(pidfd_waits_behind_a_barrier_with_its_line)
{
	char *lock = acquire(client2, "b");

	say(client1, "ACQUIRE b wait=forever");
	say_with(client1, "ACQUIRE a owner=pidfd\n", &pidfd, 1);
	say(client1, "ACQUIRE a owner=pidfd");
	say(client2, "PING");
	expect(client2, "OK");
	say(client2, "RELEASE b %s", lock);
	expect(client2, "OK");
	expect(client1, "OK *");
	expect(client1, "OK *");
	expect(client1, "ERR denied *");
	free(lock);
}
END_TEST

/* The kernel ends a read behind a descriptor, though more may have come: that is read too. */
START_TEST(unexpected_descriptors_are_closed_and_block_nothing)
{
	unsigned before;
	int fds[8];

	for (int i = 0; i < 8; i++)
		fds[i] = pidfd;
	say(client1, "PING");
	expect(client1, "OK");
	before = n_descriptors();
	for (int i = 0; i < 100; i++) {
		say_with(client1, "PING\n", fds, (size_t)(1 + i % 8));
		say(client1, "PING");
		expect(client1, "OK");
		expect(client1, "OK");
	}
	ck_assert_uint_eq(n_descriptors(), before);
	/* Those of a line that never ends go with the connection. */
	for (int i = 0; i < 20; i++)
		say_with(client1, "x", fds, 8);
	client_close(client1);
	client1 = client_connect(daemon_);
	say(client1, "PING");
	expect(client1, "OK");
	AWAIT(HARNESS_WAIT_MS, n_descriptors() == before, nap_ms(2), "some stay open");
}
END_TEST

START_TEST(pidfd_grants_ownership_of_any_users_process)
{
	struct client *other;

	test_skip_unless_root();
	other = client_connect_as(daemon_, 65534, 65534, 65534);
	say(other, "ACQUIRE a owner=pid:%d", (int)pid);
	expect(other, "ERR denied *");
	say_with(other, "ACQUIRE a owner=pidfd\n", &pidfd, 1);
	expect(other, "OK *");
	client_close(other);
}
END_TEST

START_TEST(upgrade_keeps_the_pidfd_of_a_waiting_line)
{
	char *lock = acquire(client2, "b");

	say(client1, "ACQUIRE b wait=forever");
	say_with(client1, "ACQUIRE a owner=pidfd\n", &pidfd, 1);
	say(client2, "PING");
	expect(client2, "OK");
	kill(daemon_->pid, SIGUSR2);
	daemon_expect_log(daemon_, "after a pause of ");
	say(client2, "RELEASE b %s", lock);
	expect(client2, "OK");
	expect(client1, "OK *");
	expect(client1, "OK *");
	free(lock);
}
END_TEST

START_TEST(upgrade_keeps_the_pidfd_of_a_lock)
{
	say_with(client1, "ACQUIRE a owner=pidfd\n", &pidfd, 1);
	expect(client1, "OK *");
	kill(daemon_->pid, SIGUSR2);
	daemon_expect_log(daemon_, "after a pause of ");
	say(client2, "@w ACQUIRE a wait=forever");
	say(client2, "@p PING");
	expect(client2, "@p OK");
	end_process();
	expect(client2, "@w OK *");
}
END_TEST

enum { LINGER_S = 6 * HARNESS_WAIT_MS / 1000 }; /* a daemon that waited would miss each reply */

/* A connection to a reader that reads nothing; @peers: out, its other end and what it came from. */
static int connect_lingering(int peers[2])
{
	const struct linger linger = {.l_onoff = 1, .l_linger = LINGER_S};
	struct sockaddr_in address = {.sin_family = AF_INET,
				      .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
	socklen_t len = sizeof(address);
	int fd = socket(AF_INET, SOCK_STREAM, 0);

	peers[0] = socket(AF_INET, SOCK_STREAM, 0);
	ck_assert_int_eq(bind(peers[0], (struct sockaddr *)&address, len), 0);
	ck_assert_int_eq(listen(peers[0], 1), 0);
	ck_assert_int_eq(getsockname(peers[0], (struct sockaddr *)&address, &len), 0);
	ck_assert_int_eq(connect(fd, (struct sockaddr *)&address, len), 0);
	peers[1] = accept(peers[0], NULL, NULL);
	ck_assert_int_ge(peers[1], 0);
	while (send(fd, sections, sizeof(sections), MSG_DONTWAIT) > 0)
		;
	ck_assert_int_eq(setsockopt(fd, SOL_SOCKET, SO_LINGER, &linger, sizeof(linger)), 0);
	return fd;
}

/* Closing the last descriptor of such a socket takes as long as its owner has said. */
START_TEST(a_socket_that_lingers_holds_nobody_up)
{
	/* Closed behind its line; as one too many; with the connection, unread. */
	static const struct {
		const char *before;
		unsigned n;
	} ways[] = {{"PING", 1}, {"PING", 12}, {"QUIT", 1}};
	int fds[16], peers[2];

	for (size_t i = 0; i < ARRAY_SIZE(ways); i++) {
		struct client *sender = client_connect(daemon_);
		const unsigned n = ways[i].n;

		for (unsigned j = 0; j + 1 < n; j++)
			fds[j] = pidfd;
		fds[n - 1] = connect_lingering(peers);
		/* It gets them when nobody else has that socket any more. */
		kill(daemon_->pid, SIGSTOP);
		say(sender, "%s", ways[i].before);
		say_with(sender, "PING\n", fds, n);
		close(fds[n - 1]);
		kill(daemon_->pid, SIGCONT);
		expect(sender, "OK");
		for (int j = 0; j < 3; j++) {
			say(client2, "PING");
			expect(client2, "OK");
		}
		client_close(sender);
		say(client2, "EXISTS a");
		expect(client2, "OK false");
		close(peers[0]);
		close(peers[1]);
	}
}
END_TEST

static Suite *pidfd_suite(void)
{
	Suite *suite = suite_create("serve/pidfd");
	TCase *tcase = tcase_create("pidfd");

	tcase_add_checked_fixture(tcase, setup, teardown);
	tcase_add_test(tcase, the_lock_ends_with_the_process_of_the_pidfd);
	tcase_add_test(tcase, a_descriptor_that_is_not_a_live_pidfd_is_denied);
	tcase_add_test(tcase, the_description_of_another_descriptor_is_not_read);
	tcase_add_test(tcase, a_pidfd_belongs_to_the_line_that_it_came_with);
	tcase_add_test(tcase, pidfd_waits_behind_a_barrier_with_its_line);
	tcase_add_test(tcase, unexpected_descriptors_are_closed_and_block_nothing);
	tcase_add_test(tcase, a_socket_that_lingers_holds_nobody_up);
	tcase_add_test(tcase, pidfd_grants_ownership_of_any_users_process);
	tcase_add_test(tcase, upgrade_keeps_the_pidfd_of_a_lock);
	tcase_add_test(tcase, upgrade_keeps_the_pidfd_of_a_waiting_line);
	suite_add_tcase(suite, tcase);
	return suite;
}

int main(void)
{
	suite_become_root();
	return suite_run(pidfd_suite());
}
