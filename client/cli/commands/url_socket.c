/* SPDX-License-Identifier: MIT */
/* redmutex url-socket: the starter, for clients in other languages. PROTOCOL.md describes it. */
#include "config.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <unistd.h>

#include "client/cli/commands/commands.h"
#include "client/cli/message.h"
#include "client/lib/login.h"
#include "common/url_control.h"

constexpr int REAP_MS = 1000;

static void print_warning(const char *text, void *)
{
	printf("warning %s\n", visible(text).s);
	fflush(stdout); /* the login may continue for minutes */
}

/* Waits for a daemon whose login has failed. It stays only if another starter still needs it. */
static void reap_daemon(void)
{
	const int64_t until_us = redmutex_now_us() + REAP_MS * 1000;

	while (waitpid(-1, NULL, WNOHANG) >= 0 && redmutex_now_us() < until_us)
		usleep(1000);
}

static void exit_if_unread(int)
{
	struct pollfd output = {.fd = STDOUT_FILENO};
	const int saved = errno;

	if (poll(&output, 1, 0) > 0 && (output.revents & (POLLHUP | POLLERR)) != 0)
		_exit(EXIT_FAILURE);
	errno = saved;
}

/* A login can take minutes, and must not outlive its caller, however that process ends. */
static void watch_caller(void)
{
	const struct timeval interval = {.tv_usec = URL_DAEMON_NOTICE_MS * 1000};
	const struct sigaction action = {.sa_handler = exit_if_unread, .sa_flags = SA_RESTART};
	sigset_t timer;

	sigemptyset(&timer);
	sigaddset(&timer, SIGALRM);
	sigaction(SIGALRM, &action, NULL);
	sigprocmask(SIG_UNBLOCK, &timer, NULL);
	setitimer(ITIMER_REAL, &(struct itimerval){interval, interval}, NULL);
}

static int url_socket_main(struct invocation *inv)
{
	/* One byte more than the longest URL, so that a longer one is refused rather than cut. */
	static char url[sizeof(((struct url_target *)0)->url) + 1];
	const char *wait_ms = getenv("REDMUTEX_WAIT_MS");
	const struct redmutex_connect_options options = {
		.size = sizeof(options),
		.url = url,
		.login_wait_ms = wait_ms != NULL ? strtoll(wait_ms, NULL, 10) : 0,
	};
	int error;

	if (inv->n_args > 1)
		usage_error(inv, "the URL must be on standard input");
	url[fread(url, 1, sizeof(url) - 1, stdin)] = '\0';
	/*
	 * The daemon detaches, and pid 1 may be a program that never reaps orphans, like Node.js.
	 * Where this call is refused, a zombie is the only harm.
	 */
	(void)prctl(PR_SET_CHILD_SUBREAPER, 1);
	watch_caller();
	error = rm_connect_private(&inv->conn.rm, NULL, &options, print_warning);
	if (error < 0) {
		printf("error %s %s\n", redmutex_error_name(error),
		       visible(redmutex_error_text(NULL)).s);
		reap_daemon();
		return redmutex_exit_status(error);
	}
	redmutex_warnings(inv->conn.rm, print_warning, NULL);
	printf("socket %s\n", redmutex_socket_path(inv->conn.rm));
	return EXIT_DONE;
}

const struct subcommand url_socket_subcommand = {
	.name = "url-socket",
	.main = url_socket_main,
	.usage = "<FILE",
	.summary = "Print the socket of the URL daemon",
};
