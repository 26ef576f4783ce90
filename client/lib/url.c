/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "client/lib/url.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/lib/error.h"
#include "client/lib/system.h"
#include "client/lib/url_search.h"
#include "common/url_text.h"
#include "proto/basics.h"
#include "proto/error_texts.h"

#define MEMORY_SCHEME "memory://"

enum {
	ATTEMPTS = 8,	       /* a daemon may exit between its reply and the connection */
	START_PAUSE_MS = 1000, /* after a daemon has failed to log in, before the next one tries */
};

struct rm_url {
	char *text;			/* with absolute paths; may contain a password */
	struct rm_search *search;	/* NULL: none is under way */
	int64_t begun_us;		/* of the search */
	int64_t delayed_ms, failing_ms; /* how long it continues despite such notices */
	bool is_overdue;
	char *warnings; /* NULL: none */
};

bool rm_url_init(struct redmutex *rm, const char *url,
		 const struct redmutex_connect_options *options)
{
	rm->url = calloc(1, sizeof(*rm->url));
	if (rm->url == NULL)
		return false;
	rm->url->failing_ms = options->connect_timeout_ms;
	rm->url->delayed_ms =
		options->login_wait_ms == REDMUTEX_FOREVER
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

/* ---- connecting ---- */

static int use_reply(struct redmutex *rm, const struct url_daemon_reply *reply)
{
	if (reply->verdict == URL_DAEMON_INVALID) {
		errno = EINVAL;
		return rm_error_note(rm, REDMUTEX_EINVAL, "%s", reply->text);
	}
	if (reply->verdict != URL_DAEMON_READY) {
		rm->start_us = rm_time_after(START_PAUSE_MS);
		errno = reply->verdict == URL_DAEMON_DELAYED && rm->url->delayed_ms > 0
				? ETIMEDOUT
				: ECONNREFUSED;
		return rm_error_note(rm, REDMUTEX_ECONNECT, "%s", reply->text);
	}
	if (reply->warnings[0] != '\0' && rm->url->warnings == NULL)
		rm->url->warnings = strdup(reply->warnings);
	rm->url->delayed_ms = rm->url->failing_ms = 0; /* they are for the first login only */
	snprintf(rm->path, URL_DAEMON_PATH_SIZE, "%.*s", URL_DAEMON_PATH_SIZE - 1, reply->text);
	rm->fd = rm_open_socket(rm->path, strlen(rm->path));
	return rm->fd < 0 ? rm_connect_failed(rm) : 0;
}

static int not_started(const struct redmutex *rm)
{
	errno = ECONNREFUSED;
	return rm_error_note(rm, REDMUTEX_ECONNECT, "the daemon for the URL has not started yet");
}

/* True if this is a notice, and the options of the connection allow more time. */
static bool has_patience(const struct rm_url *url, const struct url_daemon_reply *reply)
{
	const int64_t waited_ms = (redmutex_now_us() - url->begun_us) / 1000;

	return (reply->verdict == URL_DAEMON_DELAYED && waited_ms < url->delayed_ms) ||
	       (reply->verdict == URL_DAEMON_FAILING && waited_ms < url->failing_ms);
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
			url->search = rm_search_new(url->text);
			url->begun_us = redmutex_now_us();
		}
		if (url->search == NULL)
			return rm_error(rm, REDMUTEX_ENOMEM);
		do {
			reply = rm_search_run(url->search, block);
			url->is_overdue = reply != NULL && !has_patience(url, reply);
		} while (block && !url->is_overdue && !(reply != NULL && rm->interrupted));
		if (!url->is_overdue)
			return not_started(rm);
		if (reply->verdict == URL_DAEMON_DELAYED && redmutex_now_us() < wanted_us)
			return rm_error_note(rm, REDMUTEX_ECONNECT, "%s", reply->text);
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
	return rm_url_is_starting(rm) && rm->url->is_overdue;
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
