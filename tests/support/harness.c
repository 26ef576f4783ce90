/* SPDX-License-Identifier: MIT */
/* Daemons and clients for tests. */
#include "config.h"

#include "tests/support/harness.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <grp.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/select.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "common/process.h"
#include "tests/support/directory.h"
#include "tests/support/test_clock.h"

long long process_cpu_us(pid_t pid)
{
	struct timespec used;
	clockid_t clock;

	ck_assert_int_eq(clock_getcpuclockid(pid, &clock), 0);
	ck_assert_int_eq(clock_gettime(clock, &used), 0);
	return used.tv_sec * 1000000LL + used.tv_nsec / 1000;
}

long process_rss_kib(pid_t pid)
{
	char path[64], line[128];
	long kib = -1;
	FILE *file;

	snprintf(path, sizeof(path), "/proc/%d/status", (int)pid);
	file = fopen(path, "re");
	while (file && fgets(line, sizeof(line), file)) {
		if (sscanf(line, "VmRSS: %ld", &kib) == 1)
			break;
	}
	if (file)
		fclose(file);
	return kib;
}

static void nap(void)
{
	poll(NULL, 0, 5);
}

static char *format_text(const char *format, ...) __attribute__((format(printf, 1, 2)));

static char *format_text(const char *format, ...)
{
	va_list args;
	char *text;

	va_start(args, format);
	ck_assert_int_ge(vasprintf(&text, format, args), 0);
	va_end(args);
	return text;
}

/* ------------------------------------------------------------------ failures */

enum { LOG_END_BYTES = 600, LOGS_SHOWN_MAX = 4 };

static struct daemon *daemons;
/* How the daemon of the last daemon_await() ended. */
static siginfo_t awaited_end;

static void print_log(const struct daemon *daemon)
{
	FILE *file = fopen(daemon->log_path, "re");
	char line[1024];

	while (file && fgets(line, sizeof(line), file))
		fprintf(stderr, "daemon: %s", line);
	if (file)
		fclose(file);
}

static void describe_log_end(FILE *message, const struct daemon *daemon)
{
	FILE *file = fopen(daemon->log_path, "re");
	char line[LOG_END_BYTES + 1];

	if (!file)
		return;
	fprintf(message, "\n  end of %s:", daemon->log_path);
	if (fseek(file, -LOG_END_BYTES, SEEK_END) == 0 && fgets(line, sizeof(line), file))
		fprintf(message, "\n    ...%.*s", (int)strcspn(line, "\n"), line);
	while (fgets(line, sizeof(line), file))
		fprintf(message, "\n    %.*s", (int)strcspn(line, "\n"), line);
	fclose(file);
}

/* Return: how the daemon has ended. All members are 0 if it still runs, or has been reaped. */
static siginfo_t daemon_peek_end(const struct daemon *daemon)
{
	struct process process;
	siginfo_t end = {0};
	int options = WEXITED | WNOWAIT;

	/* An exiting process closes its sockets a moment before its status is available. */
	if (!process_read(daemon->pid, &process) || !process.exiting)
		options |= WNOHANG;
	waitid(P_PID, (id_t)daemon->pid, &end, options);
	return end;
}

bool daemon_has_ended(const struct daemon *daemon)
{
	struct process process;

	return !process_read(daemon->pid, &process) || process.ended;
}

static void describe_end(FILE *message, const char *subject, const siginfo_t *end)
{
	if (end->si_code == CLD_EXITED)
		fprintf(message, "; %s exited with status %d", subject, end->si_status);
	else
		fprintf(message, "; %s died: %s", subject, strsignal(end->si_status));
}

static void explain_failure(FILE *message)
{
	const struct daemon *daemon;
	int n_shown = 0;

	if (awaited_end.si_status != 0)
		describe_end(message, "the stopped daemon", &awaited_end);
	for (daemon = daemons; daemon; daemon = daemon->next) {
		const siginfo_t end = daemon_peek_end(daemon);

		if (end.si_pid == 0)
			continue;
		describe_end(message, "the daemon", &end);
		describe_log_end(message, daemon);
		print_log(daemon); /* a sanitizer's report is too long for the message */
		return;
	}
	for (daemon = daemons; daemon && n_shown < LOGS_SHOWN_MAX; daemon = daemon->next) {
		describe_log_end(message, daemon);
		n_shown++;
	}
}

/* ------------------------------------------------------------------ daemons */

/* Writes the first section, and adds the timeouts that it lacks. Return: the other sections. */
static const char *write_defaults(FILE *file, const char *sections)
{
	static const char *const keys[] = {"connect_timeout_ms", "command_timeout_ms", NULL};
	const char *next = strstr(sections, "\n[");
	const size_t len = next ? (size_t)(next - sections) : strlen(sections);

	fprintf(file, "%.*s\n", (int)len, sections);
	for (const char *const *key = keys; *key; key++) {
		if (!memmem(sections, len, *key, strlen(*key)))
			fprintf(file, "%s = %d\n", *key, HARNESS_STORE_TIMEOUT_MS);
	}
	return sections + len;
}

void daemon_write_conf(struct daemon *daemon, const char *settings, const char *sections)
{
	FILE *file = fopen(daemon->conf_path, "we");

	ck_assert_ptr_nonnull(file);
	fprintf(file, "[redmutexd]\nsocket = %s\n%s\n", daemon->socket_path, settings);
	if (strncmp(sections, "[defaults]", strlen("[defaults]")) == 0)
		sections = write_defaults(file, sections);
	else
		write_defaults(file, "[defaults]\nurl = local:");
	fprintf(file, "%s\n", sections);
	ck_assert_int_eq(fclose(file), 0);
}

/* @listen_fd: the listening socket for the daemon; -1: none */
static pid_t daemon_fork(const struct daemon *daemon, int listen_fd)
{
	const char *program = getenv("REDMUTEXD");
	pid_t pid;
	int log_fd;

	test_clock_create();
	pid = fork();
	ck_assert_int_ge(pid, 0);
	if (pid > 0)
		return pid;
	prctl(PR_SET_PDEATHSIG, SIGKILL);
	test_clock_export();
	log_fd = open(daemon->log_path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
	dup2(log_fd, STDERR_FILENO);
	if (listen_fd >= 0) {
		char text[16];

		dup2(listen_fd, 3);
		snprintf(text, sizeof(text), "%d", (int)getpid());
		setenv("LISTEN_PID", text, 1);
		setenv("LISTEN_FDS", "1", 1);
	}
	execl(program ? program : "daemon/redmutexd", "redmutexd", "-c", daemon->conf_path,
	      (char *)NULL);
	perror("daemon/redmutexd");
	_exit(127);
}

/* Return: a connected socket, or -1. */
static int socket_connect(const char *path)
{
	struct sockaddr_un address = {.sun_family = AF_UNIX};
	int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);

	ck_assert_int_ge(fd, 0);
	strcpy(address.sun_path, path);
	if (connect(fd, (struct sockaddr *)&address, sizeof(address)) == 0)
		return fd;
	close(fd);
	return -1;
}

/* Waits until the daemon serves clients. */
static void daemon_await_start(struct daemon *daemon)
{
	long long until_ms = now_ms() + HARNESS_WAIT_MS;
	char byte;
	int fd;

	while ((fd = socket_connect(daemon->socket_path)) < 0) {
		if (now_ms() > until_ms || daemon_has_ended(daemon))
			ck_abort_msg("the daemon does not listen");
		nap();
	}
	/* Once the connection is closed, it does not count towards the limits any more. */
	ck_assert_int_eq(write(fd, "QUIT\n", 5), 5);
	while (read(fd, &byte, 1) > 0)
		;
	close(fd);
}

static struct daemon *daemon_new(const char *settings, const char *sections)
{
	struct daemon *daemon = calloc(1, sizeof(*daemon));

	daemon->dir = strdup("/tmp/redmutexd-test-XXXXXX");
	ck_assert_ptr_nonnull(mkdtemp(daemon->dir));
	ck_assert_int_eq(chmod(daemon->dir, 0755), 0);
	daemon->conf_path = format_text("%s/conf.ini", daemon->dir);
	daemon->socket_path = format_text("%s/sock", daemon->dir);
	daemon->log_path = format_text("%s/log", daemon->dir);
	daemon_write_conf(daemon, settings, sections);
	daemon->next = daemons;
	daemons = daemon;
	failure_explain = explain_failure;
	return daemon;
}

static void daemon_free(struct daemon *daemon)
{
	struct daemon **link = &daemons;

	while (*link != daemon)
		link = &(*link)->next;
	*link = daemon->next;
	free(daemon->conf_path);
	free(daemon->log_path);
	free(daemon->socket_path);
	free(daemon->dir);
	free(daemon);
}

void daemon_start(struct daemon *daemon)
{
	daemon->pid = daemon_fork(daemon, -1);
	daemon_await_start(daemon);
}

struct daemon *daemon_spawn(const char *settings, const char *sections)
{
	struct daemon *daemon = daemon_new(settings, sections);

	daemon_start(daemon);
	return daemon;
}

struct daemon *daemon_spawn_activated(const char *settings, const char *sections)
{
	struct daemon *daemon = daemon_new(settings, sections);
	struct sockaddr_un address = {.sun_family = AF_UNIX};
	int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);

	strcpy(address.sun_path, daemon->socket_path);
	ck_assert_int_eq(bind(fd, (struct sockaddr *)&address, sizeof(address)), 0);
	ck_assert_int_eq(listen(fd, 16), 0);
	daemon->pid = daemon_fork(daemon, fd);
	close(fd);
	daemon_await_start(daemon);
	return daemon;
}

void daemon_kill(struct daemon *daemon)
{
	kill(daemon->pid, SIGKILL);
	ck_assert_int_eq(waitpid(daemon->pid, NULL, 0), daemon->pid);
}

int daemon_spawn_second(struct daemon *daemon)
{
	int status;
	pid_t pid = daemon_fork(daemon, -1);

	ck_assert_int_eq(waitpid(pid, &status, 0), pid);
	return status;
}

void daemon_expect_log(struct daemon *daemon, const char *text)
{
	long long until_ms = now_ms() + HARNESS_WAIT_MS;

	for (;;) {
		FILE *file = fopen(daemon->log_path, "re");
		char line[1024];

		while (file && fgets(line, sizeof(line), file)) {
			if (strstr(line, text)) {
				fclose(file);
				return;
			}
		}
		if (file)
			fclose(file);
		if (now_ms() > until_ms) {
			print_log(daemon);
			ck_abort_msg("the daemon does not log: %s", text);
		}
		nap();
	}
}

static char process_state(pid_t pid)
{
	struct process process;

	ck_assert(process_read(pid, &process));
	return process.state;
}

void daemon_await_state(struct daemon *daemon, const char *states)
{
	AWAIT(HARNESS_WAIT_MS, strchr(states, process_state(daemon->pid)), nap_ms(1),
	      "the daemon does not reach the state %s", states);
}

/* A write to the daemon, or a close, wakes it before that call returns. */
void daemon_await_idle(struct daemon *daemon)
{
	daemon_await_state(daemon, "SZ");
}

void daemon_reload(struct daemon *daemon, const char *settings, const char *sections,
		   const char *log_text)
{
	ck_assert_int_eq(truncate(daemon->log_path, 0), 0);
	daemon_write_conf(daemon, settings, sections);
	kill(daemon->pid, SIGHUP);
	daemon_expect_log(daemon, log_text);
}

int daemon_await(struct daemon *daemon)
{
	long long until_ms = now_ms() + HARNESS_WAIT_MS;
	int status;

	while (!daemon_has_ended(daemon)) {
		if (now_ms() > until_ms) {
			print_log(daemon);
			ck_abort_msg("the daemon does not end");
		}
		nap();
	}
	awaited_end = daemon_peek_end(daemon);
	ck_assert_int_eq(waitpid(daemon->pid, &status, 0), daemon->pid);
	if (!WIFEXITED(status) || WEXITSTATUS(status) != 0)
		print_log(daemon);
	ck_assert_msg(access(daemon->socket_path, F_OK) < 0 || !WIFEXITED(status),
		      "the socket file is left behind");
	unlink(daemon->socket_path);
	directory_remove(daemon->dir);
	daemon_free(daemon);
	return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}

int daemon_stop(struct daemon *daemon)
{
	test_clock_resume();
	kill(daemon->pid, SIGTERM);
	return daemon_await(daemon);
}

/* ------------------------------------------------------------------ clients */

struct client *client_connect(struct daemon *daemon)
{
	struct client *client = malloc(sizeof(*client));

	ck_assert_ptr_nonnull(client);
	client->at = client->len = 0;
	client->pid = 0;
	client->fd = socket_connect(daemon->socket_path);
	ck_assert_msg(client->fd >= 0, "cannot connect to the daemon");
	return client;
}

struct client *client_connect_mortal(struct daemon *daemon)
{
	struct client *client = calloc(1, sizeof(*client));
	struct sockaddr_un address = {.sun_family = AF_UNIX};
	int status;

	ck_assert_ptr_nonnull(client);
	snprintf(address.sun_path, sizeof(address.sun_path), "%s", daemon->socket_path);
	client->fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
	client->pid = fork();
	ck_assert_int_ge(client->pid, 0);
	if (client->pid == 0) {
		prctl(PR_SET_PDEATHSIG, SIGKILL);
		if (connect(client->fd, (struct sockaddr *)&address, sizeof(address)) < 0)
			_exit(EXIT_FAILURE);
		/* Its copies would keep the test's other connections open. */
		for (int fd = STDERR_FILENO + 1; fd < FD_SETSIZE; fd++)
			close(fd);
		raise(SIGSTOP);
		_exit(EXIT_FAILURE);
	}
	ck_assert_int_eq(waitpid(client->pid, &status, WUNTRACED), client->pid);
	ck_assert_msg(WIFSTOPPED(status), "cannot connect to the daemon");
	return client;
}

void client_die(struct client *client)
{
	sleeper_kill(client->pid);
	client->pid = 0;
}

struct client *client_connect_as(struct daemon *daemon, uid_t uid, gid_t gid, gid_t group)
{
	struct client *client;

	/* The daemon reads the credentials at connect(2), so the test can become root again. */
	ck_assert_int_eq(setgroups(1, &group), 0);
	ck_assert_int_eq(setegid(gid), 0);
	ck_assert_int_eq(seteuid(uid), 0);
	client = client_connect(daemon);
	ck_assert_int_eq(seteuid(0), 0);
	ck_assert_int_eq(setegid(0), 0);
	return client;
}

struct client *client_connect_limited(struct daemon *daemon)
{
	enum { NOBODY = 65534 };

	return geteuid() == 0 ? client_connect_as(daemon, NOBODY, NOBODY, NOBODY)
			      : client_connect(daemon);
}

void client_close(struct client *client)
{
	if (client->pid)
		client_die(client);
	close(client->fd);
	free(client);
}

ssize_t send_with(int fd, const char *bytes, size_t len, const int *fds, size_t n_fds)
{
	union {
		struct cmsghdr head;
		char bytes[CMSG_SPACE(16 * sizeof(int))];
	} control = {0};
	struct iovec iovec = {(char *)bytes, len};
	struct msghdr message = {
		.msg_iov = &iovec,
		.msg_iovlen = 1,
		.msg_control = &control,
		.msg_controllen = CMSG_SPACE(n_fds * sizeof(int)),
	};

	control.head.cmsg_level = SOL_SOCKET;
	control.head.cmsg_type = SCM_RIGHTS;
	control.head.cmsg_len = CMSG_LEN(n_fds * sizeof(int));
	memcpy(CMSG_DATA(&control.head), fds, n_fds * sizeof(int));
	return sendmsg(fd, &message, MSG_DONTWAIT | MSG_NOSIGNAL);
}

void say_bytes(struct client *client, const char *bytes, size_t len)
{
	/* Not ck_assert(): it makes a system call even if it holds, which is slow for each line. */
	if (send(client->fd, bytes, len, MSG_NOSIGNAL) != (ssize_t)len)
		ck_abort_msg("cannot send to the daemon: %s", strerror(errno));
}

void say(struct client *client, const char *format, ...)
{
	va_list args;
	char *line;
	int len;

	va_start(args, format);
	len = vasprintf(&line, format, args);
	va_end(args);
	if (len < 0)
		ck_abort_msg("out of memory");
	line[len] = '\n'; /* replaces the NUL */
	say_bytes(client, line, (size_t)len + 1);
	free(line);
}

/*
 * Reads once.
 * Return: false after a timeout, or at the end of the connection, where *eof is true.
 */
static bool client_read(struct client *client, int timeout_ms, bool *eof)
{
	struct pollfd poll_fd = {.fd = client->fd, .events = POLLIN};
	ssize_t n;

	*eof = false;
	if (poll(&poll_fd, 1, timeout_ms) <= 0)
		return false;
	memmove(client->bytes, client->bytes + client->at, client->len);
	client->at = 0;
	n = read(client->fd, client->bytes + client->len, sizeof(client->bytes) - client->len);
	*eof = n <= 0;
	if (n > 0)
		client->len += (size_t)n;
	return n > 0;
}

const char *hear(struct client *client)
{
	const char *end;
	size_t len;
	bool eof;

	while (!(end = memchr(client->bytes + client->at, '\n', client->len))) {
		if (!client_read(client, HARNESS_WAIT_MS, &eof))
			ck_abort_msg(eof ? "the connection was closed"
					 : "timed out waiting for a reply");
	}
	len = (size_t)(end - (client->bytes + client->at));
	if (len >= sizeof(client->line))
		ck_abort_msg("a line is too long");
	memcpy(client->line, client->bytes + client->at, len);
	client->line[len] = '\0';
	client->at += len + 1;
	client->len -= len + 1;
	return client->line;
}

const char *expect(struct client *client, const char *pattern)
{
	const char *line = hear(client), *store;
	char *compared;
	bool matches;

	if (strstr(line, "EVENT CAUSE ") == line && strstr(pattern, "EVENT LOST ") == pattern)
		line = hear(client);
	store = strstr(line, " url=");
	compared = strdup(line);
	/* INFO ends in url= and key=, which vary with the store: compare them only on request. */
	if (store && !strstr(pattern, " url="))
		compared[store - line] = '\0';
	matches = fnmatch(pattern, compared, 0) == 0;
	free(compared);
	if (!matches)
		ck_abort_msg("got \"%s\", expected \"%s\"", line, pattern);
	return line;
}

void expect_silence(struct client *client, int ms)
{
	bool eof;

	if (client->len == 0)
		client_read(client, ms, &eof);
	ck_assert_msg(client->len == 0, "got \"%.*s\", expected nothing", (int)client->len,
		      client->bytes + client->at);
}

void expect_nothing_yet(struct daemon *daemon, struct client *client)
{
	daemon_await_idle(daemon);
	expect_silence(client, 0);
}

/* @left_ms: in: the remaining time at the last call; out: the remaining time now */
static bool ttl_has_grown(struct client *client, const char *name, const char *lock,
			  long long *left_ms)
{
	const long long before_ms = *left_ms;

	say(client, "INFO %s %s", name, lock);
	ck_assert_int_eq(sscanf(expect(client, "OK ttl=*"), "OK ttl=%lld", left_ms), 1);
	return *left_ms > before_ms;
}

void expect_renewal(struct client *client, const char *name, const char *lock)
{
	long long left_ms = LLONG_MAX;

	AWAIT(HARNESS_WAIT_MS, ttl_has_grown(client, name, lock, &left_ms), nap(),
	      "%s is not renewed", name);
}

void expect_eof(struct client *client)
{
	bool eof;

	ck_assert_msg(client->len == 0, "got \"%.*s\", expected the end", (int)client->len,
		      client->bytes + client->at);
	ck_assert_msg(!client_read(client, HARNESS_WAIT_MS, &eof), "got \"%.*s\", not the end",
		      (int)client->len, client->bytes);
	ck_assert_msg(eof, "the connection stays open");
}

char *acquire(struct client *client, const char *format, ...)
{
	const char *reply;
	va_list args;
	char *words;

	va_start(args, format);
	ck_assert_int_ge(vasprintf(&words, format, args), 0);
	va_end(args);
	say(client, "ACQUIRE %s", words);
	free(words);
	reply = expect(client, "OK * ttl=*");
	return strndup(reply + 3, strcspn(reply + 3, " "));
}

int pipe_full(const char *path)
{
	char bytes[4096];
	int fd;

	ck_assert_int_eq(mkfifo(path, 0600), 0);
	fd = open(path, O_RDWR | O_NONBLOCK | O_CLOEXEC);
	ck_assert_int_ge(fd, 0);
	memset(bytes, '.', sizeof(bytes));
	while (write(fd, bytes, sizeof(bytes)) > 0)
		continue;
	return fd;
}

void pipe_drain(int fd, char *last, size_t size)
{
	ssize_t n;

	last[0] = '\0';
	while ((n = read(fd, last, size - 1)) > 0)
		last[n] = '\0';
}

pid_t sleeper_start(void)
{
	pid_t pid = fork();

	ck_assert_int_ge(pid, 0);
	if (pid == 0) {
		prctl(PR_SET_PDEATHSIG, SIGKILL);
		for (;;)
			pause();
	}
	return pid;
}

void sleeper_kill(pid_t pid)
{
	kill(pid, SIGKILL);
	ck_assert_int_eq(waitpid(pid, NULL, 0), pid);
}
