/* SPDX-License-Identifier: MIT */
/* The life of a connection: connecting, reconnecting, closing. */
#include "config.h"

#include "client/lib/connection.h"

#include <errno.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/random.h>
#include <unistd.h>

#include "client/lib/encode.h"
#include "client/lib/entry.h"
#include "client/lib/error.h"
#include "client/lib/goodbye.h"
#include "client/lib/lease.h"
#include "client/lib/login.h"
#include "client/lib/loop.h"
#include "client/lib/output.h"
#include "client/lib/request.h"
#include "client/lib/resume.h"
#include "client/lib/structs.h"
#include "client/lib/system.h"
#include "client/lib/threads.h"
#include "client/lib/url.h"
#include "client/lib/user.h"
#include "client/lib/warning.h"
#include "client/lib/watch.h"
#include "common/url_text.h"
#include "proto/basics.h"
#include "proto/error_texts.h"

constexpr int CONNECT_TIMEOUT_MS = 10000;
constexpr int ANSWER_TIMEOUT_MS = 30000;
constexpr int RETRY_FIRST_MS = 10; /* between two tries to connect, doubled each time */
constexpr int RETRY_MAX_MS = 1000;
constexpr int REFUSED_RETRY_MS = 100;
constexpr int RETRY_STOPPED_MS = 250;
/* The default with a URL, since any client can start the daemon. */
constexpr int URL_RECONNECT_MS = 5000;
/* How long redmutex_close() tries to send the rest of the output. */
constexpr int LAST_SEND_MS = 1000;

const char *redmutex_version(void)
{
	return PACKAGE_VERSION;
}

/* ---- connecting ---- */

/* The result has 62 bits, so counting up from it cannot overflow. */
static int64_t random_request_id(void)
{
	uint64_t bits;

	/* Early in the boot, the kernel may have no random bytes yet. */
	if (getrandom(&bits, sizeof(bits), GRND_NONBLOCK) != sizeof(bits))
		bits = (uint64_t)redmutex_now_us() * UINT64_C(0x9e3779b97f4a7c15) ^
		       (uint64_t)getpid() << 40;
	return (int64_t)(bits >> 2);
}

/*
 * Tries to connect once.
 * @block: if the daemon has to be started, wait until it serves
 *
 * Return: 0 or an error, with errno set.
 */
static int connect_once(struct redmutex *rm, bool block)
{
	int error;

	if (rm->url != NULL) {
		error = rm_url_connect(rm, block, rm_calls_wanted_us(rm));
	} else if (rm->own_daemon) {
		error = rm_user_connect(rm, block);
	} else {
		rm->fd = rm_open_socket(rm->path, strlen(rm->path));
		error = rm->fd < 0 ? rm_connect_failed(rm) : 0;
	}
	/* A full queue of new connections has room again soon, and a login ends soon. */
	rm->pause_ms = rm->pause_ms == 0 || error == REDMUTEX_ETIMEDOUT || rm_url_is_starting(rm)
			       ? RETRY_FIRST_MS
			       : rm_resume_pause_ms(rm, min_i64(2 * rm->pause_ms, RETRY_MAX_MS));
	rm->retry_us = rm_time_after(rm->pause_ms);
	if (error < 0)
		return error;
	rm->client = getpid();
	rm->silent = rm->ending = rm->out_broken = false;
	rm->too_old = (struct rm_too_old){.text = ""};
	rm->last_request_id = random_request_id();
	rm_drop_output(rm);
	rm->in_start = rm->in_end = 0;
	error = rm_loop_add(rm) < 0 ? rm_connect_failed(rm) : rm_hello(rm);
	if (error < 0)
		rm_close_fd(&rm->fd);
	else
		rm_leases_connected(rm);
	return error;
}

static bool needs_connection(const struct redmutex *rm)
{
	/* Calls whose `outcome` is set need no connection. They sort first, so test the last. */
	const struct rm_call *last = TAILQ_LAST(&rm->unsent, rm_call_list);

	return rm->fd < 0 && !rm->closing &&
	       (rm->resume.n_absent > 0 || (last != NULL && last->outcome == 0));
}

/* False for the library's own requests, and for those of a check while the work continues. */
static bool is_for_program(struct redmutex *rm, const struct rm_call *call)
{
	const struct rm_lease *lease = rm_lease_find(rm, call->token);

	if (lease != NULL && lease->query_id == call->id)
		return lease->confirm_by_us != 0;
	return call->ask.wait != NULL || call->ask.done != NULL || call->ask.is_nowait;
}

/* True if no call of the program needs a connection, which would start a stopped service. */
static bool would_undo_stop(struct redmutex *rm)
{
	const struct rm_call *call;
	char path[PATH_MAX];

	if (rm->url != NULL || rm->own_daemon)
		return false;
	TAILQ_FOREACH (call, &rm->unsent, entry)
		if (is_for_program(rm, call))
			return false;
	snprintf(path, sizeof(path), "%s.stopped", rm->path);
	return access(path, F_OK) == 0;
}

bool rm_retry(struct redmutex *rm, bool block)
{
	char text[RM_TEXT_SIZE];
	int error = REDMUTEX_ECLOSED;
	bool is_due, ended;

	if (TAILQ_EMPTY(&rm->unsent) && rm->resume.n_absent == 0)
		return false;
	text[0] = '\0';
	is_due = needs_connection(rm) && redmutex_now_us() >= rm_unsent_due(rm);
	if (is_due && would_undo_stop(rm)) {
		rm->retry_us = rm_time_after(RETRY_STOPPED_MS);
		rm_leases_note_unreachable(rm, "redmutexd was stopped");
	} else if (is_due) {
		error = connect_once(rm, block);
		if (error < 0)
			snprintf(text, sizeof(text), "%s", redmutex_error_text(rm));
		rm_leases_note_unreachable(rm, text);
		if (rm_url_is_overdue(rm))
			rm_calls_prolong_waiters(rm);
		else if (rm_url_is_starting(rm)) /* even a single try gets its daemon */
			rm_calls_clamp_patience(rm, rm_time_after(RETRY_MAX_MS), INT64_MAX);
		else if (rm->url != NULL && rm->client == 0 && error != REDMUTEX_ETIMEDOUT)
			rm_calls_clamp_patience(rm, 0, 0); /* this URL has never worked */
	}
	ended = rm_calls_unsent(rm, error, text);
	if (TAILQ_EMPTY(&rm->unsent) && rm->fd < 0 && rm->resume.n_absent == 0) {
		/* No request is left. The next one tries to connect at once. */
		rm_url_give_up(rm);
		rm->pause_ms = 0;
		rm->retry_us = redmutex_now_us();
	}
	if (!rm_url_take_login_warning(rm, text))
		return ended;
	rm_warn(rm, "%s", text);
	return true;
}

/*
 * Tries until there is a connection.
 * @until_us: when to give up; a full listen queue is retried for at least connect_timeout_ms
 * @on_warning: hears of a long login, and must not use the connection; may be NULL
 */
static int connect_until(struct redmutex *rm, int64_t until_us, redmutex_warning_fn *on_warning)
{
	const int64_t room_us = rm_time_after(rm->connect_timeout_ms);
	const bool starts_daemon = rm->own_daemon || rm->url != NULL;
	int error;

	while ((error = connect_once(rm, true)) < 0 && error != REDMUTEX_ENOMEM) {
		int64_t end_us =
			error == REDMUTEX_ETIMEDOUT && room_us > until_us ? room_us : until_us;
		char warning[RM_TEXT_SIZE];

		if (rm_url_take_login_warning(rm, warning)) {
			if (on_warning != NULL)
				on_warning(warning, NULL);
			continue;
		}
		/* If the daemon could not be started, waiting does not help. */
		if (redmutex_now_us() >= end_us || (starts_daemon && error != REDMUTEX_ETIMEDOUT))
			break;
		rm_sleep(rm, 0, min_i64(rm->retry_us, end_us));
	}
	return error;
}

/* Copies the caller's options over the defaults. Return: false if they are not valid. */
static bool options_copy(const struct redmutex_connect_options *given,
			 struct redmutex_connect_options *options)
{
	return rm_struct_in(options, sizeof(*options), given,
			    rm_size_upto(struct redmutex_connect_options, reconnect_ms)) &&
	       options->connect_timeout_ms >= REDMUTEX_FOREVER &&
	       options->timeout_ms >= REDMUTEX_FOREVER &&
	       options->reconnect_ms >= REDMUTEX_FOREVER &&
	       options->login_wait_ms >= REDMUTEX_FOREVER &&
	       options->restart_wait_ms >= REDMUTEX_FOREVER;
}

/* Return: @ms, capped so that calculations don't overflow; @default_ms if @ms is 0. */
static int64_t time_or(int64_t ms, int64_t default_ms)
{
	return ms != 0 ? min_i64(ms, PROTO_TTL_MAX_MS) : default_ms;
}

/*
 * Return: the variable that selects another daemon than the system service, or NULL if none does.
 */
static const char *selecting_variable(void)
{
	const char *socket = getenv("REDMUTEX_SOCKET");

	if (getenv("REDMUTEX_URL") != NULL)
		return "REDMUTEX_URL";
	if (socket == NULL || socket[0] == '\0' || strcmp(socket, REDMUTEX_DEFAULT_SOCKET) == 0)
		return NULL;
	return "REDMUTEX_SOCKET";
}

/*
 * A privileged program uses the service, whose locks may exclude none of the processes that obey
 * the variable. The warning comes once in a process. It omits the value, which may be a secret.
 */
static void warn_of_ignored_variable(void)
{
	static atomic_flag has_warned = ATOMIC_FLAG_INIT;
	const char *variable = selecting_variable();
	char text[RM_TEXT_SIZE];

	if (variable == NULL || atomic_flag_test_and_set(&has_warned))
		return;
	snprintf(text, sizeof(text),
		 "%s is ignored, since this program is set-uid, set-gid or has file capabilities; "
		 "using the system service" PROTO_TEXT_HINT
		 "use ambient capabilities instead, or name the daemon in redmutex_connect()",
		 variable);
	rm_warning_print(text, NULL);
}

/*
 * The arguments come first, then REDMUTEX_URL, then REDMUTEX_SOCKET.
 * Return: false if memory runs out.
 */
static bool choose_daemon(struct redmutex *rm, const char *path,
			  const struct redmutex_connect_options *options)
{
	const char *url = options->url;

	if (options->user) {
		rm->own_daemon = true;
		path = "user";
	} else if (path == NULL && url == NULL) {
		if (rm_is_privileged())
			warn_of_ignored_variable();
		url = secure_getenv("REDMUTEX_URL");
		path = secure_getenv("REDMUTEX_SOCKET");
		if (path == NULL || path[0] == '\0')
			path = REDMUTEX_DEFAULT_SOCKET;
		rm->own_daemon = url == NULL && strcmp(path, "user") == 0;
	}
	if (url != NULL || text_is_url(path))
		return rm_url_init(rm, url != NULL ? url : path, options);
	rm->path = strdup(path);
	return rm->path != NULL;
}

/* @wait: connect now; otherwise the first request does */
static int open_connection(redmutex_t **rmp, const char *path,
			   const struct redmutex_connect_options *given, bool wait,
			   redmutex_warning_fn *on_warning)
{
	struct redmutex_connect_options options = REDMUTEX_CONNECT_OPTIONS_INIT;
	struct redmutex *rm;
	int error, saved;

	if (rmp == NULL)
		return rm_invalid(NULL, "the connection pointer must not be NULL");
	*rmp = NULL;
	if (given != NULL && !options_copy(given, &options))
		return rm_invalid(NULL, "invalid connect options; hint: initialize them with "
					"REDMUTEX_CONNECT_OPTIONS_INIT");
	if ((path != NULL) + (options.url != NULL) + (options.user != 0) > 1)
		return rm_invalid(NULL, "only one of path, url and user may be set");
	rm = malloc(sizeof(*rm));
	if (rm == NULL)
		return rm_error(NULL, REDMUTEX_ENOMEM);
	memset(rm, 0, offsetof(struct redmutex, in));
	rm->fd = rm->pidfd = rm->loop_fd = rm->timer_fd = -1;
	rm->goodbye.fork_pipe[0] = rm->goodbye.fork_pipe[1] = -1;
	if (!choose_daemon(rm, path, &options)) {
		rm_url_deinit(rm);
		free(rm->path);
		free(rm);
		return rm_error(NULL, REDMUTEX_ENOMEM);
	}
	TAILQ_INIT(&rm->unsent);
	TAILQ_INIT(&rm->held);
	TAILQ_INIT(&rm->lost);
	rm->slow_stop_us = INT64_MAX;
	TAILQ_INIT(&rm->sent);
	rm->pid = getpid();
	rm->on_warning = on_warning;
	rm->connect_timeout_ms = time_or(options.connect_timeout_ms, CONNECT_TIMEOUT_MS);
	rm->timeout_ms = time_or(options.timeout_ms, ANSWER_TIMEOUT_MS);
	rm->reconnect_ms = time_or(options.reconnect_ms, wait ? 0 : REDMUTEX_FOREVER);
	if (rm->url != NULL && rm->reconnect_ms == 0)
		rm->reconnect_ms = URL_RECONNECT_MS;
	rm_resume_init(rm, time_or(options.restart_wait_ms, 0));
	pthread_mutex_init(&rm->mutex, NULL);

	pthread_mutex_lock(&rm->mutex);
	rm->wake_fd = rm_above_streams(eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK));
	error = rm->wake_fd < 0 ? rm_connect_failed(rm)
		: wait		? connect_until(rm, rm_time_after(rm->reconnect_ms), on_warning)
				: 0;
	pthread_mutex_unlock(&rm->mutex);
	if (error == 0 && !rm_goodbye_open(rm))
		error = rm_connect_failed(rm);
	saved = errno;
	if (error < 0) {
		rm_destroy(rm);
		errno = saved;
		return error;
	}
	*rmp = rm;
	return 0;
}

int redmutex_connect(redmutex_t **rm, const char *path,
		     const struct redmutex_connect_options *options)
{
	return open_connection(rm, path, options, true, rm_warning_print);
}

int rm_connect_private(redmutex_t **rm, const char *path,
		       const struct redmutex_connect_options *options,
		       redmutex_warning_fn *on_warning)
{
	const int error = open_connection(rm, path, options, true, on_warning);

	if (error == 0)
		(*rm)->is_private = true;
	return error;
}

int redmutex_connect_nowait(redmutex_t **rm, const char *path,
			    const struct redmutex_connect_options *options)
{
	return open_connection(rm, path, options, false, rm_warning_print);
}

const char *redmutex_socket_path(const redmutex_t *rm)
{
	return rm != NULL && !rm->own_daemon ? rm->path : "";
}

int redmutex_reconnect(redmutex_t *rm)
{
	int error = rm_enter(rm);

	if (error < 0)
		return error;
	if (rm->fd < 0)
		error = connect_until(rm, 0, NULL);
	rm_leave(rm);
	return error;
}

/* Called in signal handlers: uses only functions in signal-safety(7), and does not change errno. */
void redmutex_interrupt(redmutex_t *rm)
{
	static const uint64_t one = 1;
	int saved = errno;

	if (rm == NULL || rm->pid != getpid())
		return;
	atomic_store(&rm->interrupted, true);
	/* EAGAIN is no failure: the eventfd is readable already. */
	if (write(rm->wake_fd, &one, sizeof(one)) < 0)
		errno = saved;
}

/* ---- the end ---- */

void redmutex_close(redmutex_t *rm)
{
	int64_t until_us;

	if (rm == NULL || rm->pid == 0)
		return;
	rm_goodbye_close(rm);
	if (rm_is_forked(rm)) {
		rm_destroy(rm);
		return;
	}
	pthread_mutex_lock(&rm->mutex);
	rm_flush(rm);
	until_us = rm_time_after(LAST_SEND_MS);
	while (rm->fd >= 0 && rm->out_len > 0 && redmutex_now_us() < until_us) {
		rm_sleep(rm, POLLOUT, until_us);
		rm_flush(rm);
	}
	/* Releases that were sent will be carried out: they have not failed. */
	if (rm->out_len == 0 && !rm->out_broken)
		rm->on_release_failed = NULL;
	rm->closing = true;
	rm->on_lost = rm->on_expiring = NULL;
	rm->on_warning = NULL;
	/* Only the reading thread may close the socket. No other thread is inside a call now, so
	 * this one can read. */
	rm_reader_enter(rm);
	rm_lost(rm, REDMUTEX_ECLOSED, "");
	rm_calls_lost(rm, REDMUTEX_ECLOSED, "");
	/* Inside a callback, the reading thread frees the connection when it leaves. */
	if (rm_reader_leave(rm))
		pthread_mutex_unlock(&rm->mutex);
}

void rm_lost(struct redmutex *rm, int error, const char *text)
{
	if (rm->fd < 0)
		return;
	rm_loop_remove(rm);
	rm_close_fd(&rm->fd);
	/* A daemon that has refused the connection will probably refuse the next one too. */
	rm->retry_us = rm_time_after(error == REDMUTEX_ECLOSED ? rm->pause_ms : REFUSED_RETRY_MS);
	rm_drop_output(rm);
	rm_resume_disconnected(rm);
	rm_leases_disconnected(rm, error == REDMUTEX_ECLOSED && !rm->closing);
	rm_resume_settle(rm);
	rm_calls_lost(rm, error, text);
	rm_leases_lost(rm);
}

/* ---- callbacks ---- */

void redmutex_on_lost(redmutex_t *rm, redmutex_event_fn *fn, void *arg)
{
	if (rm_enter(rm) < 0)
		return;
	rm->on_lost = fn;
	rm->on_lost_arg = arg;
	rm_leave(rm);
}

void redmutex_on_expiring(redmutex_t *rm, redmutex_event_fn *fn, void *arg)
{
	if (rm_enter(rm) < 0)
		return;
	rm->on_expiring = fn;
	rm->on_expiring_arg = arg;
	rm_leave(rm);
}

void redmutex_on_warning(redmutex_t *rm, redmutex_warning_fn *fn, void *arg)
{
	if (rm_enter(rm) < 0)
		return;
	rm->on_warning = fn;
	rm->on_warning_arg = arg;
	rm_leave(rm);
}

void redmutex_on_release_failed(redmutex_t *rm, redmutex_release_failed_fn *fn, void *arg)
{
	if (rm_enter(rm) < 0)
		return;
	rm->on_release_failed = fn;
	rm->on_release_failed_arg = arg;
	rm_leave(rm);
}
