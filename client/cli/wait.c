/* SPDX-License-Identifier: MIT */
/* Waits for a lock, for run and acquire, and reports the progress to the terminal or a log. */
#include "config.h"

#include "client/cli/cmd.h"

#include <poll.h>
#include <sys/stat.h>

enum {
	LOOK_MS = 50,	       /* until the first INFO, and between two calls of cmd_take_turn() */
	SHOW_MS = 1000,	       /* between two updates of the waiting line on a terminal */
	ELSEWHERE_MS = 5000,   /* between two INFOs for that line, unless the holder is local */
	TELL_FIRST_MS = 10000, /* until the first line for a log */
	TELL_MS = 30000,       /* between two lines for a log */
};

/* ---- the waiting line ---- */

/* Is the waiting line live (redrawn in place)? Not under make(1) or a script: others print, too. */
static bool is_live(const struct cmd_wait *wait)
{
	return !cmd.quiet && is_screen(STDERR_FILENO) && tcgetpgrp(STDERR_FILENO) == wait->front;
}

static void erase(struct cmd_wait *wait)
{
	if (wait->shown)
		fputs("\r\033[K", stderr);
	wait->shown = false;
}

/* The waiting line. @state: NULL: describe the holder. @columns: 0: no limit */
static struct text describe(const struct cmd_wait *wait, const char *state, int columns)
{
	struct redmutex_info info = wait->oldest;
	struct text text = text_of("waiting for %s", wait->name);
	int room;

	if (columns > 0)
		name_fit(text.s + strlen("waiting for "), columns / 3);
	if (wait->info.place > 0)
		text_add(&text, ", place %jd of %jd", wait->info.place, wait->info.waiters);
	text_add(&text, state == NULL && info.slot > 0 ? ": %jd slots, one " : ": ",
		 wait->info.slots);
	if (info.held_ms >= 0)
		info.held_ms += (redmutex_now_us() - wait->seen_us) / 1000;
	room = columns - (int)strlen(text.s) - 16;
	text_add(&text, "%s; waiting %s",
		 state != NULL ? state : info_holder(&info, columns > 0 && room < 1 ? 1 : room).s,
		 time_text((redmutex_now_us() - wait->begun_us) / 1000).s);
	return text;
}

/* Updates the live line, or logs a line if one is due. @trouble: a fault to show now, or NULL */
static void show(struct cmd_wait *wait, const char *trouble)
{
	const char *state = wait->nested ? "another call inside the same lock runs" : trouble;
	const int width = screen_width(STDERR_FILENO);
	/* Leave the last column empty: after writing to it, some terminals begin a new line. */
	const int columns = (width > 1 ? width : 80) - 1;

	if (is_live(wait)) {
		const struct text text = describe(wait, state, columns);

		fprintf(stderr, "\r%.*s\033[K", (int)columns_cut(text.s, columns, 2), text.s);
		wait->shown = true;
	} else if (redmutex_now_us() >= wait->tell_us || (trouble != NULL && !wait->troubled)) {
		wait->told = !cmd.quiet && cmd_tell("%s", describe(wait, state, 0).s);
		wait->tell_us = after_ms(TELL_MS);
	}
	wait->troubled = trouble != NULL;
}

static const char *trouble_of(const struct redmutex_info *info)
{
	return info->locked == REDMUTEX_LOCKED_UNKNOWN ? "its store does not answer"
						       : store_trouble(info);
}

static void on_look(redmutex_t *rm, const struct redmutex_result *result, void *arg)
{
	struct cmd_wait *wait = arg;
	const struct redmutex_info *info = result->info, *slots;
	const bool first = wait->seen_us == 0;
	const bool shares = cmd.lock.mode == REDMUTEX_MODE_SHARED;

	(void)rm;
	wait->looking = false;
	if (wait->done || info == NULL)
		return;
	wait->info = wait->oldest = *info;
	wait->seen_us = redmutex_now_us();
	/* Does this process wait for an outer lock? A shared request under a shared outer lock is
	 * soon granted unless a writer waits: so that case may have to wait for a later INFO. */
	if (first ? !shares || info->mode != REDMUTEX_MODE_SHARED || info->waiters > 1 : shares)
		wait->inside = cmd_held_around(info, true) >= (info->slots > 1 ? info->slots : 1);
	for (int i = 0, n = cmd_list_slots(info, &slots); i < n; i++)
		if (slots[i].held_ms > wait->oldest.held_ms)
			wait->oldest = slots[i];
	if (wait->done) /* granted meanwhile: one of the listed slots is this process's own */
		wait->inside = false;
	else if (!wait->inside)
		show(wait, trouble_of(info));
}

/* Sends INFO if a line needs it, or else updates the live line from the last answer. */
static void look(struct cmd_wait *wait)
{
	const int64_t now_us = redmutex_now_us();
	const bool stale = wait->info.holder == REDMUTEX_HOLDER_HERE ||
			   now_us - wait->seen_us >= ELSEWHERE_MS * INT64_C(1000);

	wait->look_us = after_ms(SHOW_MS);
	if (wait->looking)
		show(wait, "redmutexd or its store does not answer");
	else if (!wait->nested &&
		 (wait->seen_us == 0 || (is_live(wait) ? stale : now_us >= wait->tell_us)))
		wait->looking = redmutex_info_async(cmd.rm, wait->name, on_look, wait, NULL) == 0;
	else if (wait->nested || isatty(STDERR_FILENO))
		show(wait, trouble_of(&wait->info));
	else
		wait->look_us = wait->tell_us;
}

/* ---- the request ---- */

static void ask(struct cmd_wait *wait)
{
	struct redmutex_acquire_options options = cmd.lock;
	const bool watched = tcgetpgrp(STDERR_FILENO) == getpgid(wait->front);
	const int64_t left_us = cmd.deadline_us - redmutex_now_us();

	if (options.wait_ms > 0)
		options.wait_ms = left_us > 0 ? (left_us + 999) / 1000 : 0;
	cmd_sent(wait, 0);
	wait->seen_us = 0;
	wait->look_us = options.wait_ms != 0 ? after_ms(LOOK_MS) : INT64_MAX;
	wait->tell_us = after_ms(cmd.verbose ? 0 : watched ? SHOW_MS : TELL_FIRST_MS);
	if (cmd.sub->run == cmd_until_free)
		cmd_sent(wait, redmutex_wait_async(cmd.rm, wait->name, options.wait_ms,
						   cmd_on_answer, wait, &wait->id));
	else if (!wait->nested)
		cmd_sent(wait, redmutex_acquire_async(cmd.rm, wait->name, &options, cmd_on_answer,
						      wait, &wait->id));
	redmutex_flush(cmd.rm);
	if (wait->meanwhile != NULL)
		wait->meanwhile();
}

void cmd_give_back(struct cmd_wait *wait)
{
	const struct redmutex_release_options options = {.size = sizeof(options), .no_rest = true};

	wait->held = false;
	redmutex_release_with(cmd.rm, wait->name, wait->lock.lock, &options);
}

/* Cancels the request, and releases the lock if it was granted before. */
static void give_up(struct cmd_wait *wait)
{
	erase(wait);
	if (!wait->nested && !wait->done && redmutex_cancel(cmd.rm, wait->id) == 0)
		cmd_await(wait);
	if (wait->held)
		cmd_give_back(wait);
}

/* Waits for the answer, at most until the deadline. Return: must the request be given up? */
static bool await_outcome(struct cmd_wait *wait)
{
	struct pollfd fds[2] = {{redmutex_fd(cmd.rm), POLLIN, 0}, {wait->fd, POLLIN, 0}};

	while (!wait->done && !(wait->nested && cmd_take_turn(wait->name))) {
		if (redmutex_now_us() >= cmd.deadline_us) {
			erase(wait);
			wait->error = wait->nested ? REDMUTEX_EALREADY_LOCKED : cmd_await(wait);
			return wait->signo != 0;
		}
		if (redmutex_now_us() >= wait->look_us)
			look(wait);
		redmutex_flush(cmd.rm);
		poll(fds, 2,
		     wait->nested ? LOOK_MS : cmd_timeout(least(wait->look_us, cmd.deadline_us)));
		if (fds[1].revents != 0 && (wait->signo = cmd_obey(wait->next_signal)) != 0)
			return true;
		redmutex_dispatch(cmd.rm);
		if (wait->inside || (wait->pointless != NULL && *wait->pointless))
			return true;
	}
	return false;
}

bool cmd_wait(struct cmd_wait *wait)
{
	wait->begun_us = redmutex_now_us();
	do {
		if (wait->signo < 0)
			wait->stop();
		wait->signo = 0;
		ask(wait);
		if (await_outcome(wait))
			give_up(wait);
	} while (wait->signo < 0 && wait->error != REDMUTEX_ETIMEDOUT);
	erase(wait);
	if (wait->error == REDMUTEX_ETIMEDOUT) { /* the daemon must not grant it later */
		redmutex_cancel(cmd.rm, wait->id);
		redmutex_flush(cmd.rm);
	}
	wait->signo = wait->signo > 0 ? wait->signo : 0;
	if (wait->error < 0 || wait->signo != 0 || wait->inside)
		return false;
	if (wait->told)
		cmd_tell("%s: the wait is over after %s", wait->name,
			 time_text((redmutex_now_us() - wait->begun_us) / 1000).s);
	return true;
}

void cmd_wait_here(struct cmd_wait *wait)
{
	int status;

	wait->fd = cmd_signals_block(NULL);
	wait->next_signal = cmd_signal_next;
	wait->stop = cmd_stop;
	wait->front = getpid();
	if (cmd_wait(wait))
		return;
	status = cmd_wait_failed(wait);
	/* Die of the same signal: only then does a calling shell leave its loop on Ctrl-C. */
	if (wait->signo == SIGINT || wait->signo == SIGQUIT)
		cmd_die_of(wait->signo);
	cmd_exit(status);
}

/* ---- why there is no lock ---- */

/* Is a message printed if the mutex is locked? `-n` in a cron job is as silent as flock(1). */
static bool is_refusal_told(void)
{
	struct pollfd input = {.fd = STDIN_FILENO, .events = POLLIN};
	struct stat st;

	if (cmd.quiet || cmd.verbose || cmd.sub->run != cmd_run)
		return !cmd.quiet && cmd.verbose;
	if (isatty(STDERR_FILENO) || (cmd.lock.wait_ms != 0 && cmd.busy_status != 0))
		return true;
	/* If the input is an open pipe, a program such as rsync(1) waits for the command. */
	return fstat(STDIN_FILENO, &st) == 0 && (S_ISFIFO(st.st_mode) || S_ISSOCK(st.st_mode)) &&
	       poll(&input, 1, 0) >= 0 && !(input.revents & (POLLHUP | POLLERR | POLLNVAL));
}

/* Says who has the lock, or how to end a rest. */
static void tell_refusal(const char *name)
{
	struct redmutex_info info = REDMUTEX_INFO_INIT;
	const char *quote = strpbrk(name, " !\"#$&()*;<>?[\\`{|~") ? "'" : "";
	const bool told = is_refusal_told();

	if ((!told && !isatty(STDERR_FILENO)) || redmutex_info(cmd.rm, name, &info) < 0)
		return;
	if (info_rests(&info))
		cmd_complain("%s: %s; end that with: redmutex break %s%s%s", name,
			     info_holder(&info, 0).s, quote, name, quote);
	else if (told && cmd.lock.keep_ms > 0)
		cmd_complain(
			"%s: locked: %s; your place is kept for %s: run the same command again",
			name, info_holder(&info, 0).s, time_text(cmd.lock.keep_ms).s);
	else if (told)
		cmd_complain("%s: locked: %s", name, info_holder(&info, 0).s);
}

int cmd_wait_failed(const struct cmd_wait *wait)
{
	const bool may_nest = cmd.sub->run == cmd_run && wait->info.mode == cmd.lock.mode;

	if (wait->signo != 0 && wait->told)
		cmd_complain("%s: the wait was ended: %s", wait->name, strsignal(wait->signo));
	if (wait->signo != 0)
		return EXIT_SIGNAL + wait->signo;
	if (wait->inside) {
		cmd_complain("%s: this runs inside a lock of it, and would wait for itself "
			     "without end%s",
			     wait->name, may_nest ? "; go on under that lock with: --nested" : "");
		return EXIT_USAGE;
	}
	if (wait->error == REDMUTEX_ESUPERSEDED)
		cmd_complain("%s: superseded: a newer one waits in its place", wait->name);
	else if (wait->error == REDMUTEX_EALREADY_LOCKED)
		tell_refusal(wait->name);
	else
		return cmd_failed(wait->name, wait->error, wait->text);
	return (int)cmd.busy_status;
}
