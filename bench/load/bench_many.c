/* SPDX-License-Identifier: MIT */
/*
 * Makes many connections, locks or requests, for measurements of the daemon meanwhile:
 *
 *	idle N	opens N connections that send nothing
 *	hold N	holds N locks, 100 for each connection. A last argument has options for ACQUIRE
 *	names N	acquires and releases N new members of a family, one after the other
 *	url N	the same with new names of the family url-*, and the requests of a library
 *	pairs N	acquires and releases one mutex N times
 *	crowd N	acquires and releases N times, with 32 clients that send at the same moment. The
 *		daemon is stopped until all have sent, so its work does not depend on the load
 *	wait N	sends N requests that wait for one lock, 1000 for each connection
 *	try N	sends N requests that are refused, since another connection has the lock
 *	watch N	acquires and releases the mutex `own` every N ms, from the daemon's start until
 *		SIGTERM. Prints the time of day and the daemon's CPU time (ms) after the first
 *		pair, the time of the slowest pair, and the daemon's most CPU time in a pair (ms)
 *
 * Prints "ready" when that is done. idle, hold and wait then continue until the end of standard
 * input.
 */
#include "config.h"

#include "bench/load/bench.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <time.h>
#include <unistd.h>

#include "common/process.h"

enum {
	LOCKS_A_CONNECTION = 100,
	WAITERS_A_CONNECTION = 1000,
	LOCK_LEN = 44,
	CONNECT_PAUSE_US = 1000,
	STATE_PAUSE_US = 100,
	CROWD = 32,
	CROWD_TIMEOUT_S = 60
};

/* Return: the socket, or -1 with errno set. */
static int daemon_try(const char *path)
{
	struct sockaddr_un address = {.sun_family = AF_UNIX};
	int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);

	if (strlen(path) >= sizeof(address.sun_path))
		bench_die("the path of the socket is too long");
	strcpy(address.sun_path, path);
	if (fd < 0 || connect(fd, (struct sockaddr *)&address, sizeof(address)) == 0)
		return fd;
	close(fd);
	return -1;
}

static int daemon_open(const char *path)
{
	const int fd = daemon_try(path);

	if (fd < 0)
		bench_die("cannot connect to %s: %s", path, strerror(errno));
	return fd;
}

static pid_t daemon_pid(int fd)
{
	struct ucred daemon;
	socklen_t len = sizeof(daemon);

	if (getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &daemon, &len) != 0)
		bench_die("cannot get the pid of the daemon: %s", strerror(errno));
	return daemon.pid;
}

static void say(int fd, const char *line)
{
	if (write(fd, line, strlen(line)) != (ssize_t)strlen(line))
		bench_die("cannot write to the daemon");
}

/* Reads a reply. Return: whether it is OK. */
static bool hear_any(int fd, char *reply, size_t size)
{
	size_t n = 0;

	while (n == 0 || reply[n - 1] != '\n') {
		ssize_t got = read(fd, reply + n, size - 1 - n);

		if (got <= 0)
			bench_die("the daemon hung up");
		n += (size_t)got;
	}
	reply[n] = '\0';
	return strncmp(reply, "OK", 2) == 0 || strncmp(reply, "@p OK", 5) == 0;
}

/* Reads a reply, which has to be OK. */
static void hear(int fd, char *reply, size_t size)
{
	if (!hear_any(fd, reply, size))
		bench_die("the daemon answered: %s", reply);
}

/* Sends a line and reads the reply, which has to be OK. */
static void ask(int fd, const char *line, char *reply, size_t size)
{
	say(fd, line);
	hear(fd, reply, size);
}

static void wait_for_end(void)
{
	puts("ready");
	fflush(stdout);
	while (getchar() != EOF)
		;
}

static void hold(const char *path, unsigned n, const char *options)
{
	char lines[LOCKS_A_CONNECTION * 128], reply[512];

	for (unsigned from = 0, to; from < n; from = to) {
		const int fd = daemon_open(path);
		FILE *replies = fdopen(dup(fd), "r");
		size_t len = 0;

		for (to = from; to < n && to < from + LOCKS_A_CONNECTION; to++)
			len += (size_t)sprintf(lines + len, "@%u ACQUIRE hold-%u%s%.80s\n", to, to,
					       *options ? " " : "", options);
		say(fd, lines);
		for (unsigned i = from; i < to; i++) {
			if (!replies || !fgets(reply, sizeof(reply), replies))
				bench_die("the daemon hung up");
			if (!strstr(reply, " OK "))
				bench_die("the daemon answered: %s", reply);
		}
		fclose(replies);
	}
	wait_for_end();
}

/* Each of the options begins with a space. */
static void acquire_and_release(int fd, const char *name, const char *options)
{
	char line[160], reply[512];

	snprintf(line, sizeof(line), "ACQUIRE %s%s\n", name, options);
	ask(fd, line, reply, sizeof(reply));
	snprintf(line, sizeof(line), "RELEASE %s %.*s\n", name, LOCK_LEN, reply + 3);
	ask(fd, line, reply, sizeof(reply));
}

static void one_name(const char *path, unsigned n)
{
	const int fd = daemon_open(path);

	for (unsigned i = 0; i < n; i++)
		acquire_and_release(fd, "names-0", "");
	puts("ready");
}

/* The process id keeps new names apart from those of an earlier run, which the daemon remembers. */
static void new_names(const char *path, unsigned n, const char *family, const char *options)
{
	const int fd = daemon_open(path);
	char name[32];

	for (unsigned i = 0; i < n; i++) {
		snprintf(name, sizeof(name), "%s-%07d-%u", family, getpid(), i);
		acquire_and_release(fd, name, options);
	}
	puts("ready");
}

/* Waits until the daemon is in one of these states of proc_pid_stat(5). */
static void await_state(pid_t daemon, const char *states)
{
	struct process process;

	for (;; usleep(STATE_PAUSE_US)) {
		if (!process_read(daemon, &process) || process.ended)
			bench_die("the daemon has ended");
		if (strchr(states, process.state))
			return;
	}
}

/*
 * The daemon reads all of these lines in one turn. For that, it must have left epoll_wait(2) before
 * the first line is sent. A traced daemon also looks stopped on its way into that call, so it has
 * to fall asleep there first.
 */
static void say_at_once(pid_t daemon, const int fds[CROWD], char lines[CROWD][128])
{
	await_state(daemon, "S");
	kill(daemon, SIGSTOP);
	await_state(daemon, "Tt");
	for (int i = 0; i < CROWD; i++)
		say(fds[i], lines[i]);
	kill(daemon, SIGCONT);
}

static void crowd(const char *path, unsigned n)
{
	char lines[CROWD][128], reply[512];
	int fds[CROWD];
	pid_t daemon;

	alarm(CROWD_TIMEOUT_S); /* on a stopped clock, the daemon's own timeouts never expire */
	for (int i = 0; i < CROWD; i++)
		fds[i] = daemon_open(path);
	daemon = daemon_pid(*fds);
	for (unsigned done = 0; done < n; done += CROWD) {
		for (int i = 0; i < CROWD; i++)
			snprintf(lines[i], sizeof(*lines), "ACQUIRE names-%d\n", i);
		say_at_once(daemon, fds, lines);
		for (int i = 0; i < CROWD; i++) {
			hear(fds[i], reply, sizeof(reply));
			snprintf(lines[i], sizeof(*lines), "RELEASE names-%d %.*s\n", i, LOCK_LEN,
				 reply + 3);
		}
		say_at_once(daemon, fds, lines);
		for (int i = 0; i < CROWD; i++)
			hear(fds[i], reply, sizeof(reply));
	}
	puts("ready");
}

static void wait_in_line(const char *path, unsigned n)
{
	char line[64], reply[512];
	int fd = daemon_open(path);

	ask(fd, "ACQUIRE hold-crowd\n", reply, sizeof(reply));
	for (unsigned i = 0; i < n; i++) {
		if (i % WAITERS_A_CONNECTION == 0)
			fd = daemon_open(path);
		snprintf(line, sizeof(line), "@%u ACQUIRE hold-crowd wait=forever\n", i);
		if (write(fd, line, strlen(line)) != (ssize_t)strlen(line))
			bench_die("cannot write to the daemon");
		/* The reply to PING shows that all requests before it were read. */
		if (i % WAITERS_A_CONNECTION == WAITERS_A_CONNECTION - 1 || i == n - 1)
			ask(fd, "@p PING\n", reply, sizeof(reply));
	}
	wait_for_end();
}

static void try_often(const char *path, unsigned n)
{
	static const char line[] = "ACQUIRE hold-crowd\n";
	char reply[512];
	int fd = daemon_open(path);

	for (unsigned i = 0; i < n; i++) {
		if (write(fd, line, strlen(line)) != (ssize_t)strlen(line) ||
		    read(fd, reply, sizeof(reply)) <= 0 || strncmp(reply, "ERR already", 11) != 0)
			bench_die("it is not refused");
	}
	puts("ready");
}

static double clock_ms(clockid_t clock)
{
	struct timespec now;

	if (clock_gettime(clock, &now) != 0)
		bench_die("the daemon has ended");
	return (double)now.tv_sec * 1e3 + (double)now.tv_nsec / 1e6;
}

static void watch(const char *path, unsigned pause_ms)
{
	const struct timespec pause = {pause_ms / 1000, pause_ms % 1000 * 1000000L};
	double first_ms = 0, first_cpu_ms = 0, slowest_ms = 0, most_cpu_ms = 0;
	char line[128], reply[512];
	clockid_t cpu;
	sigset_t term;
	int fd;

	while ((fd = daemon_try(path)) < 0)
		usleep(CONNECT_PAUSE_US);
	if (clock_getcpuclockid(daemon_pid(fd), &cpu) != 0)
		bench_die("the daemon has ended");
	sigemptyset(&term);
	sigaddset(&term, SIGTERM);
	sigprocmask(SIG_BLOCK, &term, NULL);
	do {
		double ms = clock_ms(CLOCK_MONOTONIC), cpu_ms = clock_ms(cpu);

		do /* a daemon whose store is flooded answers `unavailable` */
			say(fd, "ACQUIRE own wait=forever\n");
		while (!hear_any(fd, reply, sizeof(reply)) && strstr(reply, "ERR unavailable"));
		if (strncmp(reply, "OK ", 3) != 0)
			bench_die("the daemon answered: %s", reply);
		snprintf(line, sizeof(line), "RELEASE own %.*s\n", LOCK_LEN, reply + 3);
		say(fd, line);
		hear_any(fd, reply, sizeof(reply));
		ms = clock_ms(CLOCK_MONOTONIC) - ms;
		cpu_ms = clock_ms(cpu) - cpu_ms;
		slowest_ms = ms > slowest_ms ? ms : slowest_ms;
		most_cpu_ms = cpu_ms > most_cpu_ms ? cpu_ms : most_cpu_ms;
		if (first_ms == 0) {
			first_ms = clock_ms(CLOCK_REALTIME);
			first_cpu_ms = clock_ms(cpu);
		}
	} while (sigtimedwait(&term, NULL, &pause) < 0);
	printf("%.6f %.1f %.1f %.1f\n", first_ms / 1e3, first_cpu_ms, slowest_ms, most_cpu_ms);
}

int main(int argc, char **argv)
{
	const unsigned n = argc == 4 || argc == 5 ? (unsigned)strtoul(argv[3], NULL, 10) : 0;
	struct rlimit files;

	if (n == 0) {
		fprintf(stderr,
			"usage: %s SOCKET idle|hold|names|url|pairs|crowd|wait|try|watch N\n",
			argv[0]);
		return 64;
	}
	getrlimit(RLIMIT_NOFILE, &files);
	files.rlim_cur = files.rlim_max;
	setrlimit(RLIMIT_NOFILE, &files);
	if (strcmp(argv[2], "idle") == 0) {
		for (unsigned i = 0; i < n; i++)
			daemon_open(argv[1]);
		wait_for_end();
	} else if (strcmp(argv[2], "hold") == 0) {
		hold(argv[1], n, argc == 5 ? argv[4] : "");
	} else if (strcmp(argv[2], "wait") == 0) {
		wait_in_line(argv[1], n);
	} else if (strcmp(argv[2], "try") == 0) {
		try_often(argv[1], n);
	} else if (strcmp(argv[2], "crowd") == 0) {
		crowd(argv[1], n);
	} else if (strcmp(argv[2], "url") == 0) {
		new_names(argv[1], n, "url", " wait=forever renew=yes");
	} else if (strcmp(argv[2], "watch") == 0) {
		watch(argv[1], n);
	} else if (strcmp(argv[2], "pairs") == 0) {
		one_name(argv[1], n);
	} else {
		new_names(argv[1], n, "names", "");
	}
	return 0;
}
