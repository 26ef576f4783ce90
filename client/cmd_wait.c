/* SPDX-License-Identifier: MIT */
/* Waiting for a lock, as run and acquire do. */
#include "config.h"

#include "client/cmd.h"

#include <errno.h>
#include <poll.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum {
	LOOK_MS = 50,	/* until the first INFO about who holds the lock */
	SHOW_MS = 1000, /* between two updates of the line */
	/* If another host has the lock, INFO costs the store a command: send one for 5 updates. */
	SHOW_ELSEWHERE = 5,
	UNSEEN_MS = 5000, /* between the first two INFOs when no line is shown */
	UNSEEN_LATER_MS = 60000,
	PING_MS = 100, /* after the end of the wait: send PING if no answer has come */
	/* After the end of the wait: if no answer has come, the daemon is taken to hang. */
	ANSWER_MS = CMD_ANSWER_MS,
	STORE_MS = 30000, /* more time for a daemon that answers PING: it waits for its store */
	CANCEL_MS = 5000,
};

/* ---- the line on the terminal ---- */

static bool is_shown(const struct cmd_wait *wait)
{
	return is_screen(STDERR_FILENO) && tcgetpgrp(STDERR_FILENO) == wait->group;
}

static void erase(struct cmd_wait *wait)
{
	if (wait->shown)
		fputs("\r\033[K", stderr);
	wait->shown = false;
}

static void show(struct cmd_wait *wait)
{
	struct redmutex_info info = wait->info;
	char name[REDMUTEX_NAME_SIZE], head[256], holder[512], tail[64], text[1024];
	const int64_t now_us = redmutex_now_us();
	int columns = screen_width(STDERR_FILENO), n;

	/* Leave the last column empty: after writing to it, some terminals begin a new line. */
	columns = (columns > 1 ? columns : 80) - 1;
	/* Cuts long names, to fit the holder in. */
	snprintf(name, sizeof(name), "%s", wait->name);
	name_fit(name, columns / 3);
	n = snprintf(head, sizeof(head), "waiting for %s", name);
	if (info.waiters > wait->ahead)
		n += snprintf(head + n, sizeof(head) - (size_t)n, ", place %lld of %lld",
			      (long long)wait->ahead + 1, (long long)info.waiters);
	n += snprintf(tail, sizeof(tail), "; waiting ");
	time_text((now_us - wait->begun_us) / 1000, tail + strlen(tail), 32);
	if (info.held_ms >= 0)
		info.held_ms += (now_us - wait->seen_us) / 1000;
	info_holder(&info, columns > n + 8 ? columns - n - 8 : 1, holder, sizeof(holder));
	snprintf(text, sizeof(text), "%s: %s%s", head, wait->looking ? "no answer" : holder, tail);
	fprintf(stderr, "\r%.*s\033[K", (int)columns_cut(text, columns, 2), text);
	wait->shown = true;
}

/* Says once that there is no answer, when no line is shown. */
static void tell_silence(struct cmd_wait *wait, const char *who)
{
	if (!wait->told)
		wait->told = cmd_tell("redmutex: %s: %s does not answer; waiting until it does\n",
				      wait->name, who);
}

static void on_look(redmutex_t *rm, const struct redmutex_result *result, void *arg)
{
	struct cmd_wait *wait = arg;
	const struct redmutex_info *info = result->info;
	const bool first = wait->seen_us == 0;
	const bool shares = wait->line->lock.mode == REDMUTEX_MODE_SHARED;
	bool check_ancestors = shares; /* exclusive requests: only at the first INFO */

	wait->looking = false;
	if (wait->done || info == NULL)
		return;
	/* A new fence means a new holder, so the queue has moved by one at least. */
	if (first || wait->ahead >= info->waiters)
		wait->ahead = info->waiters > 0 ? info->waiters - 1 : 0;
	else if (info->fence != wait->info.fence && wait->ahead > 0)
		wait->ahead--;
	wait->info = *info;
	wait->seen_us = redmutex_now_us();
	/*
	 * A wait for a lock that an ancestor of this process holds would never end. But a shared
	 * lock is soon granted beside another one, unless a writer waits. So if no one else waits,
	 * this function gives up only after a second INFO.
	 */
	if (first)
		check_ancestors =
			!(shares && info->mode == REDMUTEX_MODE_SHARED && info->waiters <= 1);
	if (check_ancestors &&
	    cmd_held_around(rm, info, true) >= (info->slots > 1 ? info->slots : 1))
		wait->inside = true;
	else if (is_shown(wait))
		show(wait);
	else if (info->locked == REDMUTEX_LOCKED_UNKNOWN)
		tell_silence(wait, "its store");
}

/* Sends INFO, or updates the line from the last answer. */
static void look(struct cmd_wait *wait)
{
	const bool shown = is_shown(wait), here = wait->info.holder == REDMUTEX_HOLDER_HERE;
	const int64_t now_us = redmutex_now_us();

	if (wait->looking && !shown)
		tell_silence(wait, "redmutexd or its store");
	wait->look_us = now_us + INT64_C(1000) * (shown		       ? SHOW_MS
						  : wait->seen_us == 0 ? UNSEEN_MS
								       : UNSEEN_LATER_MS);
	if (!wait->looking &&
	    (here || !shown || now_us - wait->seen_us >= SHOW_ELSEWHERE * SHOW_MS * 1000LL))
		wait->looking =
			redmutex_info_async(wait->line->rm, wait->name, on_look, wait, NULL) == 0;
	else if (shown)
		show(wait);
}

/* ---- the request ---- */

static void on_acquired(redmutex_t *rm, const struct redmutex_result *result, void *arg)
{
	struct cmd_wait *wait = arg;

	(void)rm;
	wait->done = true;
	wait->error = result->error;
	snprintf(wait->text, sizeof(wait->text), "%s", result->text);
	wait->held = result->lock != NULL;
	if (wait->held)
		wait->lock = *result->lock;
}

static int64_t wait_ms(const struct redmutex_acquire_options *options, int64_t now_us)
{
	if (options->deadline_us == 0)
		return options->wait_ms;
	return options->deadline_us > now_us ? (options->deadline_us - now_us + 999) / 1000 : 0;
}

static void ask(struct cmd_wait *wait)
{
	struct redmutex_acquire_options *options = &wait->line->lock;
	const int64_t now_us = redmutex_now_us();

	wait->done = false;
	wait->text[0] = '\0';
	wait->seen_us = 0;
	wait->look_us = options->wait_ms != 0 || options->deadline_us != 0 ? now_us + LOOK_MS * 1000
									   : INT64_MAX;
	wait->due_us = options->wait_ms == REDMUTEX_FOREVER
			       ? INT64_MAX
			       : (options->deadline_us != 0 ? options->deadline_us : now_us) +
					 ANSWER_MS * 1000;
	wait->ping_us =
		wait->due_us == INT64_MAX ? INT64_MAX : wait->due_us - (ANSWER_MS - PING_MS) * 1000;
	if (wait->line->cmd->run == cmd_until_free)
		wait->error =
			redmutex_wait_async(wait->line->rm, wait->name, wait_ms(options, now_us),
					    on_acquired, wait, &wait->id);
	else
		wait->error = redmutex_acquire_async(wait->line->rm, wait->name, options,
						     on_acquired, wait, &wait->id);
	if (wait->error == 0)
		return;
	wait->done = true;
	snprintf(wait->text, sizeof(wait->text), "%s", redmutex_error_text(wait->line->rm));
}

int cmd_give_back(struct cmd_wait *wait, bool unused)
{
	struct redmutex_release_options options = REDMUTEX_RELEASE_OPTIONS_INIT;

	options.no_rest = unused;
	wait->held = false;
	return redmutex_release_with(wait->line->rm, wait->name, wait->lock.lock, &options);
}

/* Cancels the request, and releases the lock if it was granted before. Return: false: the daemon
 * hangs. */
static bool give_up(struct cmd_wait *wait)
{
	redmutex_t *rm = wait->line->rm;
	int64_t until_us = redmutex_now_us() + CANCEL_MS * INT64_C(1000);
	struct pollfd poll_fd = {.fd = redmutex_fd(rm), .events = POLLIN};

	if (redmutex_cancel(rm, wait->id) < 0)
		return wait->done;
	while (!wait->done && redmutex_dispatch(rm) == 0 && !wait->done &&
	       redmutex_now_us() < until_us)
		poll(&poll_fd, 1, CANCEL_MS);
	if (wait->held)
		cmd_give_back(wait, true);
	return wait->done;
}

/* The daemon does not hang. It waits for its store, so the request gets more time. */
static void on_pong(redmutex_t *rm, const struct redmutex_result *result, void *arg)
{
	struct cmd_wait *wait = arg;

	(void)rm;
	if (result->error == 0)
		wait->due_us += STORE_MS * INT64_C(1000);
}

/* Sends INFO and PING when they are due. Return: false: the daemon hangs. */
static bool keep_time(struct cmd_wait *wait)
{
	const int64_t now_us = redmutex_now_us();

	if (now_us >= wait->due_us)
		return false;
	if (now_us >= wait->look_us)
		look(wait);
	if (now_us >= wait->ping_us &&
	    redmutex_ping_async(wait->line->rm, on_pong, wait, NULL) == 0)
		wait->ping_us = INT64_MAX;
	return true;
}

int cmd_timeout(int64_t until_us)
{
	const int64_t left_us = until_us - redmutex_now_us();

	if (until_us == INT64_MAX)
		return -1;
	return left_us > 0 ? (int)least((left_us + 999) / 1000, 3600000) : 0;
}

/*
 * Waits for the answer. Return: 0; or a signal, for which the request was cancelled: positive, it
 * ends the wait; negative, it stops this process.
 */
static int await_outcome(struct cmd_wait *wait)
{
	redmutex_t *rm = wait->line->rm;
	struct pollfd fds[2] = {
		{.fd = redmutex_fd(rm), .events = POLLIN},
		{.fd = wait->fd, .events = POLLIN},
	};

	redmutex_flush(rm);
	while (!wait->done) {
		const int64_t next_us = least(wait->look_us, least(wait->ping_us, wait->due_us));

		if (poll(fds, 2, cmd_timeout(next_us)) < 0)
			continue;
		if (fds[1].revents != 0) {
			int signo = wait->obey(wait->arg);

			if (signo != 0) {
				if (!give_up(wait) && signo < 0)
					wait->error = REDMUTEX_ETIMEDOUT;
				return signo;
			}
		}
		redmutex_dispatch(rm);
		if (wait->done)
			break;
		if (wait->inside || (wait->pointless != NULL && *wait->pointless)) {
			give_up(wait);
			break;
		}
		if (!keep_time(wait)) {
			/* The daemon may still grant the lock later. CANCEL prevents that, or the
			 * end of the connection releases the lock. */
			redmutex_cancel(rm, wait->id);
			redmutex_flush(rm);
			wait->error = REDMUTEX_ETIMEDOUT;
			break;
		}
	}
	return 0;
}

void cmd_wait(struct cmd_wait *wait)
{
	struct redmutex_acquire_options *options = &wait->line->lock;

	if (wait->begun_us == 0)
		wait->begun_us = redmutex_now_us();
	/* One deadline for all locks of the command line, and for a request that is sent again. */
	if (options->wait_ms > 0) {
		options->deadline_us = wait->begun_us + options->wait_ms * 1000;
		options->wait_ms = 0;
	}
	ask(wait);
	while ((wait->signo = await_outcome(wait)) < 0) {
		erase(wait);
		if (wait->error == REDMUTEX_ETIMEDOUT)
			break;
		wait->stop(wait->arg);
		ask(wait);
	}
	if (wait->signo < 0)
		wait->signo = 0;
	erase(wait);
}

static int obey_here(void *arg)
{
	(void)arg;
	return cmd_obey();
}

static void stop_here(void *arg)
{
	(void)arg;
	cmd_stop();
}

int cmd_wait_here(struct cmd_wait *wait)
{
	wait->fd = cmd_signals_block(NULL);
	wait->obey = obey_here;
	wait->stop = stop_here;
	wait->group = getpgrp();
	cmd_wait(wait);
	/* A shell ends its loop when it sees that this process died of the keyboard's signal. */
	if (wait->signo == SIGINT || wait->signo == SIGQUIT)
		cmd_die_of(wait->signo);
	if (wait->signo != 0)
		return EXIT_SIGNAL + wait->signo;
	return wait->inside || wait->error < 0 ? cmd_wait_failed(wait) : EXIT_DONE;
}

int cmd_until_free(struct cmd_line *line)
{
	struct cmd_wait wait = {.line = line, .name = line->words[0]};

	return cmd_wait_here(&wait);
}

/* ---- why there is no lock ---- */

/* Is standard input an open pipe? Then a program such as rsync(1) over ssh(1) expects answers from
 * the command. It gets none, so its user is told the reason. */
static bool is_talked_to(void)
{
	struct pollfd input = {.fd = STDIN_FILENO, .events = POLLIN};
	struct stat st;

	return fstat(STDIN_FILENO, &st) == 0 && (S_ISFIFO(st.st_mode) || S_ISSOCK(st.st_mode)) &&
	       poll(&input, 1, 0) >= 0 && !(input.revents & (POLLHUP | POLLERR | POLLNVAL));
}

int cmd_wait_failed(const struct cmd_wait *wait)
{
	const bool wanted = wait->line->verbose || (wait->command != NULL && is_talked_to());
	struct redmutex_info info = REDMUTEX_INFO_INIT;
	char holder[512];

	if (wait->inside) {
		cmd_complain("%s: this runs inside a lock of it, and would wait for itself "
			     "without end%s",
			     wait->name,
			     wait->command != NULL ? "; go on under that lock with: --nested" : "");
		return EXIT_USAGE;
	}
	if (wait->error == REDMUTEX_ESUPERSEDED)
		cmd_complain("%s: superseded: a newer one waits in its place", wait->name);
	else if (wait->error != REDMUTEX_EALREADY_LOCKED)
		return cmd_failed(wait->name, wait->error, wait->text);
	else if ((wanted || isatty(STDERR_FILENO)) &&
		 redmutex_info(wait->line->rm, wait->name, &info) == 0) {
		info_holder(&info, 0, holder, sizeof(holder));
		if (info.resting_ms >= 0 && info.holder == REDMUTEX_HOLDER_NONE)
			cmd_complain("%s: %s; end that with: redmutex break %s", wait->name, holder,
				     wait->name);
		else if (wanted && wait->command != NULL)
			cmd_complain("%s: locked, so %s was not run: %s", wait->name, wait->command,
				     holder);
		else if (wanted)
			cmd_complain("%s: locked: %s", wait->name, holder);
	}
	return (int)wait->line->busy_status;
}
