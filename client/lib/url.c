/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "client/lib/url.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/lib/error.h"
#include "client/lib/system.h"
#include "client/lib/url_search.h"
#include "common/url_text.h"
#include "proto/basics.h"
#include "proto/error_texts.h"

#define MEMORY_SCHEME "memory://"

constexpr int ATTEMPTS = 8; /* a daemon may exit between its reply and the connection */
/* After a daemon has failed to log in, before the next one tries. */
constexpr int START_PAUSE_MS = 1000;
/* Until the warning that a login takes long; sooner on a terminal. */
constexpr int SILENT_MS = 10000;
/* Ends a wait without a limit if no server answers: cron mails only after a job. */
constexpr int ABSENCE_MS = 300000;

/* The wait for a daemon's login. It begins with each search. */
struct login_wait {
	int64_t begun_us;
	int64_t absent_since_us; /* there has been no sign of a server since then */
	bool is_extended;	 /* it has continued beyond the daemon's usual time */
	bool is_overdue;	 /* see rm_url_is_overdue() */
	enum { WARNING_NOT_DUE, WARNING_DUE, WARNING_TAKEN } warning;
	char reason[RM_TEXT_SIZE]; /* of the latest notice */
};

struct rm_url {
	char *text;		  /* with absolute paths; may contain a password */
	struct rm_search *search; /* NULL: none is under way */
	struct login_wait login;
	int64_t wait_ms; /* for the first login, by the options; beyond ten years: no limit */
	char *warnings;	 /* NULL: none */
};

bool rm_url_init(struct redmutex *rm, const char *url,
		 const struct redmutex_connect_options *options)
{
	rm->url = calloc(1, sizeof(*rm->url));
	if (rm->url == NULL)
		return false;
	rm->url->wait_ms = options->login_wait_ms == REDMUTEX_FOREVER
				   ? INT64_MAX
				   : max_i64(options->login_wait_ms, options->connect_timeout_ms);
	rm->url->text = url_make_absolute(url);
	rm->path = calloc(1, URL_DAEMON_PATH_SIZE);
	return rm->url->text != NULL && rm->path != NULL;
}

void rm_url_deinit(struct redmutex *rm)
{
	struct rm_url *url = rm->url;

	if (url == NULL)
		return;
	rm_search_free(url->search);
	if (url->text != NULL)
		explicit_bzero(url->text, strlen(url->text));
	free(url->text);
	free(url->warnings);
	free(url);
	rm->url = NULL;
}

/* ---- waiting for the login ---- */

static bool is_notice(const struct url_daemon_reply *reply)
{
	return reply->verdict >= URL_DAEMON_TRYING;
}

/* True if a caller that waits for @wait_ms, from the start of the login, continues. */
static bool has_patience(const struct login_wait *login, const struct url_daemon_reply *notice,
			 int64_t wait_ms)
{
	const int64_t now_us = redmutex_now_us();

	if (notice->verdict == URL_DAEMON_TRYING)
		return true;
	if (wait_ms > PROTO_TTL_MAX_MS)
		return now_us < login->absent_since_us + ABSENCE_MS * INT64_C(1000);
	return (now_us - login->begun_us) / 1000 < wait_ms;
}

/* Standard error is no terminal in `redmutex url-socket`, even if its caller runs on one. */
static bool is_on_terminal(void)
{
	int fd;

	if (isatty(STDERR_FILENO))
		return true;
	fd = open("/dev/tty", O_RDONLY | O_NOCTTY | O_NONBLOCK | O_CLOEXEC);
	if (fd >= 0)
		close(fd);
	return fd >= 0;
}

/* A notice ends with a way to wait longer, which is for callers that do not wait at all. */
static void remove_advice_to_wait(char *reason)
{
	char *advice = strstr(reason, PROTO_TEXT_HINT PROTO_TEXT_WAIT_LONGER);

	if (advice == NULL)
		advice = strstr(reason, "; " PROTO_TEXT_WAIT_LONGER);
	if (advice != NULL)
		*advice = '\0';
}

/* Return: true if the options or a request have time left, so that the login continues. */
static bool take_notice(struct rm_url *url, const struct url_daemon_reply *notice,
			int64_t wanted_us)
{
	struct login_wait *login = &url->login;
	const int64_t now_us = redmutex_now_us();
	const bool is_unusual = notice->verdict != URL_DAEMON_TRYING;
	bool continues;

	if (notice->verdict == URL_DAEMON_DELAYED)
		login->absent_since_us = now_us;
	login->is_overdue = !has_patience(login, notice, url->wait_ms);
	continues = !login->is_overdue ||
		    has_patience(login, notice, (wanted_us - login->begun_us) / 1000);
	if (continues && login->warning == WARNING_NOT_DUE &&
	    (now_us - login->begun_us >= SILENT_MS * 1000 ||
	     (is_unusual && !login->is_extended && is_on_terminal())))
		login->warning = WARNING_DUE;
	login->is_extended |= continues && is_unusual;
	snprintf(login->reason, sizeof(login->reason), "%s", notice->text);
	if (continues || url->wait_ms > 0 || wanted_us > 0)
		remove_advice_to_wait(login->reason);
	return continues;
}

/*
 * Runs the search. With @block, it returns only for the final reply, for a warning, after an
 * interrupt, or when the time in the options is over.
 * Return: the reply or notice that ends the search, or NULL if it continues.
 */
static const struct url_daemon_reply *await_login(struct redmutex *rm, bool block,
						  int64_t wanted_us)
{
	struct rm_url *url = rm->url;
	const struct login_wait *login = &url->login;

	do {
		const struct url_daemon_reply *reply = rm_search_run(url->search, block);

		if (reply == NULL)
			url->login.is_overdue = false;
		else if (!is_notice(reply) || !take_notice(url, reply, wanted_us))
			return reply;
		else if (reply->verdict != URL_DAEMON_TRYING && rm->interrupted)
			break;
	} while (block && !login->is_overdue && login->warning != WARNING_DUE);
	return NULL;
}

bool rm_url_take_login_warning(struct redmutex *rm, char text[RM_TEXT_SIZE])
{
	if (!rm_url_is_starting(rm) || rm->url->login.warning != WARNING_DUE)
		return false;
	rm->url->login.warning = WARNING_TAKEN;
	snprintf(text, RM_TEXT_SIZE, PROTO_TEXT_STILL_WAITING "%.1000s", rm->url->login.reason);
	return true;
}

/* ---- connecting ---- */

static int use_reply(struct redmutex *rm, const struct url_daemon_reply *reply)
{
	if (reply->verdict == URL_DAEMON_INVALID) {
		errno = EINVAL;
		return rm_error_note(rm, REDMUTEX_EINVAL, "%s", reply->text);
	}
	if (reply->verdict != URL_DAEMON_READY) {
		rm->start_us = rm_time_after(START_PAUSE_MS);
		errno = is_notice(reply) && rm->url->wait_ms > 0 ? ETIMEDOUT : ECONNREFUSED;
		return rm_error_note(rm, REDMUTEX_ECONNECT, "%s",
				     is_notice(reply) ? rm->url->login.reason : reply->text);
	}
	if (reply->warnings[0] != '\0' && rm->url->warnings == NULL)
		rm->url->warnings = strdup(reply->warnings);
	rm->url->wait_ms = 0;
	snprintf(rm->path, URL_DAEMON_PATH_SIZE, "%.*s", URL_DAEMON_PATH_SIZE - 1, reply->text);
	rm->fd = rm_open_socket(rm->path, strlen(rm->path));
	return rm->fd < 0 ? rm_connect_failed(rm) : 0;
}

static int not_started(const struct redmutex *rm)
{
	errno = ECONNREFUSED;
	if (rm_url_is_starting(rm) && rm->url->login.is_extended)
		return rm_error_note(rm, REDMUTEX_ECONNECT, "%s", rm->url->login.reason);
	return rm_error_note(rm, REDMUTEX_ECONNECT, "the daemon for the URL has not started yet");
}

int rm_url_connect(struct redmutex *rm, bool block, int64_t wanted_us)
{
	struct rm_url *url = rm->url;
	bool has_exited = true;
	int error = 0;

	if (url->text[0] == '\0') {
		errno = EINVAL;
		return rm_error_note(rm, REDMUTEX_EINVAL,
				     "the URL is empty" PROTO_TEXT_HINT
				     "check for an unset variable");
	}
	if (strncasecmp(url->text, MEMORY_SCHEME, strlen(MEMORY_SCHEME)) == 0) {
		errno = EINVAL;
		return rm_error_note(
			rm, REDMUTEX_EINVAL,
			MEMORY_SCHEME
			" works only inside a Python or Node.js process" PROTO_TEXT_HINT
			"for locks on one machine, use --user, or set REDMUTEX_SOCKET=user instead "
			"of the URL");
	}
	/* Requests that wait for a reconnect must not flood the server with logins. */
	if (rm->client != 0 && rm->pause_ms != 0 && redmutex_now_us() < rm->start_us)
		return not_started(rm);
	for (int i = 0; i < ATTEMPTS && has_exited; i++) {
		const struct url_daemon_reply *reply;
		int saved;

		if (url->search == NULL) {
			const int64_t now_us = redmutex_now_us();

			url->search = rm_search_new(url->text);
			url->login =
				(struct login_wait){.begun_us = now_us, .absent_since_us = now_us};
		}
		if (url->search == NULL)
			return rm_error(rm, REDMUTEX_ENOMEM);
		reply = await_login(rm, block, wanted_us);
		if (reply == NULL)
			return not_started(rm);
		error = use_reply(rm, reply);
		saved = errno;
		has_exited = reply->verdict == URL_DAEMON_READY && error == REDMUTEX_ECONNECT;
		rm_url_give_up(rm);
		errno = saved;
	}
	return error;
}

bool rm_url_is_starting(const struct redmutex *rm)
{
	return rm->url != NULL && rm->url->search != NULL;
}

bool rm_url_is_overdue(const struct redmutex *rm)
{
	return rm_url_is_starting(rm) && rm->url->login.is_overdue;
}

void rm_url_give_up(struct redmutex *rm)
{
	if (rm->url == NULL)
		return;
	rm_search_free(rm->url->search);
	rm->url->search = NULL;
}

char *rm_url_take_warnings(struct redmutex *rm)
{
	char *warnings = rm->url != NULL ? rm->url->warnings : NULL;

	if (warnings != NULL)
		rm->url->warnings = NULL;
	return warnings;
}
