/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_CMD_H
#define REDMUTEX_CMD_H
/* Functions that the subcommands of redmutex(1) share. redmutex.c has the list of subcommands. */
#include <signal.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/types.h>

#include "client/redmutex.h"

/* Exit statuses that redmutex_exit_status() does not return. */
enum {
	EXIT_DONE = 0,
	EXIT_FREE = 1, /* `exists` */
	EXIT_USAGE = 64,
	EXIT_OS = 71,
	EXIT_OUTPUT = 74,
	EXIT_LOST = 76,
	EXIT_CANNOT_EXECUTE = 126,
	EXIT_NOT_FOUND = 127,
	EXIT_SIGNAL = 128, /* 128 + the signal */
};

struct cmd_line;
typedef int cmd_function(struct cmd_line *line);

/* A subcommand. */
struct cmd {
	const char *name;
	int min_words, max_words; /* number of arguments after the options */
	const char *usage;	  /* the arguments, as --help shows them */
	const char *summary;
	/* Return: the exit status, or a library error for the caller to print. */
	cmd_function *run;
	/* Checks the arguments before the connection is made; may be NULL. Return: 0, or the exit
	 * status. */
	cmd_function *prepare;
	enum {
		CMD_ASKS,     /* connects, and sends PING first, to see whether the daemon hangs */
		CMD_WAITS,    /* connects; cmd_await() finds out whether the daemon hangs */
		CMD_CONNECTS, /* connects by itself */
	} connection;
	int usage_status;  /* the exit status for wrong arguments; 0: EXIT_USAGE */
	const char *notes; /* printed by --help after the options; may be NULL */
};

cmd_function cmd_run, cmd_acquire, cmd_change_lock, cmd_exists, cmd_info, cmd_list, cmd_until_free,
	cmd_stats, cmd_top, cmd_check, cmd_break, cmd_ping, cmd_queue, cmd_slots;
cmd_function cmd_prepare_run, cmd_prepare_acquire, cmd_prepare_lock, cmd_prepare_slots;

/* The path after -s; NULL: -s was not given */
extern const char *cmd_socket;
/* A line after each error: a refusal of `run` must not look like a failure of its command. */
extern const char *cmd_outcome;

/* The memory of the arguments: writing there changes the title of the process in ps(1). */
extern char *cmd_title;
extern size_t cmd_title_size;

/* ---- arguments ---- */

/* The arguments of a subcommand, with a member for each option of any subcommand. */
struct cmd_line {
	const struct cmd *cmd; /* NULL while the options before its name are parsed */
	const char *socket;
	redmutex_t *rm; /* closed by the end of the process */
	char **words;	/* behind the options; the last one is followed by NULL */
	int n_words;

	struct redmutex_acquire_options lock;
	int64_t begun_us;    /* -w counts from here, for all locks of the command line together */
	int64_t busy_status; /* the exit status when somebody else holds the lock */
	int no_wait;	     /* overrides -w, as in flock(1) */
	int user, detach, verbose, quiet, json, ignored;
	int64_t slot, delay_ms, count;
	char lock_word[256];		  /* release, extend: the lock string */
	int64_t max_held_ms, max_waiters; /* INT64_MAX: no limit */

	/* run */
	const char *shell_text, *on_lost;
	int ignore_loss;  /* --on-lost=ignore */
	int64_t grace_ms; /* between SIGTERM and SIGKILL when a lock is lost */
	int nested;	  /* go on under locks that an outer `run` holds */
	int no_fork, unlock;
	/* What to do while work goes on that the command has left in the background. */
	enum { CMD_HOLD_FOR_REST, CMD_LEAVE_REST, CMD_AWAIT_REST } rest;
};

/* cmd_parse - take the first word and the options from line->words
 * Return: false: nothing is left to do but to exit with *status */
bool cmd_parse(struct cmd_line *line, int *status);
/* cmd_usage - print a fault of the arguments, and the usage. Return: the exit status. */
int cmd_usage(const struct cmd_line *line, const char *format, ...)
	__attribute__((format(printf, 2, 3)));
/* cmd_print_commands - print the help of the program */
void cmd_print_commands(FILE *to);
/* cmd_complain - write an error to standard error, followed by cmd_outcome */
void cmd_complain(const char *format, ...) __attribute__((format(printf, 1, 2)));
/* cmd_tell - write a message there. Return: false: that would block, and the guard of `run` has to
 * end a command in time. */
bool cmd_tell(const char *format, ...) __attribute__((format(printf, 1, 2)));
/* cmd_fatal - print what has failed, with errno, and exit with EXIT_OS */
void cmd_fatal(const char *what) __attribute__((noreturn));

/* ---- the daemon ---- */

/* cmd_socket_path - the path of the daemon's socket; for the user's own daemon, its name */
const char *cmd_socket_path(void);
/* cmd_is_user - was the user's own daemon asked for, by --user or REDMUTEX_SOCKET=user? */
bool cmd_is_user(void);
/* cmd_connect - connect as the command needs it, or say why not. Return: 0, or the exit status. */
int cmd_connect(struct cmd_line *line);
/* cmd_await_pong - send PING. @text: out, the text of an error. Return: as cmd_await(). */
int cmd_await_pong(struct cmd_line *line, const char **text);
/* cmd_reason - the text of an error without the mutex's name, which the library puts first */
const char *cmd_reason(const char *subject, int error, const char *text);
/* cmd_failed - print an error. @subject: the mutex, or NULL. @text: "": redmutex_strerror()
 * Return: the exit status. */
int cmd_failed(const char *subject, int error, const char *text);

/* ---- signals ---- */

/*
 * cmd_signals_block - block all signals. A fault such as SIGSEGV still ends the process.
 * @old: out: the signal mask before; may be NULL
 *
 * Return: a descriptor for poll(2), not to be read, which is readable while a signal is pending.
 */
int cmd_signals_block(sigset_t *old);
/*
 * cmd_signal_next - take a pending signal. Signals that were ignored at the start, as SIGHUP by
 * nohup(1), stay ignored.
 *
 * Return: the number of the signal; 0: none is pending. If the signal is to stop this process, as
 * SIGTSTP, the number is negative, and the signal stays pending until cmd_stop().
 */
int cmd_signal_next(void);
/* cmd_obey - cmd_signal_next() without signals that need no action, such as SIGWINCH */
int cmd_obey(void);
/* cmd_stop_signals - fill the set with the signals by which a terminal stops a process */
void cmd_stop_signals(sigset_t *set);
/*
 * cmd_stop - let a pending SIGTSTP, SIGTTIN or SIGTTOU stop this process
 *
 * Returns after SIGCONT, or at once if a SIGCONT has already cancelled the stop, or if no shell
 * could continue this process.
 */
void cmd_stop(void);
/* cmd_die_of - die of a signal, without a core file. Returns in process 1, which can't. */
void cmd_die_of(int signo);

/* ---- waiting for an answer or a lock ---- */

/* A request. The struct must live as long as the connection is used: an answer may come late. */
struct cmd_wait {
	struct cmd_line *line;
	const char *name;

	/* For cmd_wait(). */
	int fd;		       /* obey() is called when it is readable */
	int (*obey)(void);     /* as cmd_obey(): a signal ends the wait, or stops this process */
	void (*stop)(void);    /* as cmd_stop(); called after the request was cancelled */
	const bool *pointless; /* the wait ends when this becomes true; may be NULL */
	pid_t front;	       /* the process that the user has started */
	bool nested;	       /* wait for a turn under the lock of an outer `run` instead */

	uint64_t id;		     /* of the open request */
	struct redmutex_info info;   /* the last answer to INFO */
	struct redmutex_info oldest; /* the same, or the slot that has been held for longest */
	int64_t begun_us, seen_us;   /* when the wait began, and when `info` came; 0: not yet */
	int64_t look_us, tell_us; /* when to see to the waiting line, and to write one for a log */
	bool looking;		  /* an INFO is open */
	bool shown, told;	  /* a live line is on the terminal; a line has been written */
	bool troubled;		  /* the last line named a fault of the daemon or its store */

	/* The outcome. */
	bool done, held;
	struct redmutex_lock lock; /* if `held`; for EXTEND, its ttl_ms */
	int error;		   /* an error of the library */
	char text[1024];	   /* the text of the error */
	int signo;		   /* the signal that ended the wait, or 0 */
	bool inside;		   /* an outer `run` holds the lock: the wait would never end */
};

/* cmd_on_answer - the callback of a request; its argument is the struct cmd_wait */
redmutex_done_fn cmd_on_answer;
/* cmd_sent - note the start of a request. @error: as the library's call has returned it */
void cmd_sent(struct cmd_wait *wait, int error);
/*
 * cmd_await - wait for an answer that is due now: the one rule for a daemon that hangs
 *
 * The request is written at once. After a second the user is told.
 * Return: wait->error; REDMUTEX_ETIMEDOUT after ten seconds, or after one if a signal has come.
 */
int cmd_await(struct cmd_wait *wait);
/* cmd_wait - acquire the lock, and obey signals meanwhile. Return: may the caller go on? */
bool cmd_wait(struct cmd_wait *wait);
/* cmd_wait_failed - print why not, if somebody wants to read it. Return: the exit status. */
int cmd_wait_failed(const struct cmd_wait *wait);
/* cmd_wait_here - both, for a command without a guard. With -E 0, 0 does not mean wait->held. */
int cmd_wait_here(struct cmd_wait *wait);
/* cmd_give_back - release a lock that was not used, without a rest. Return: 0 or an error. */
int cmd_give_back(struct cmd_wait *wait);

static inline int64_t least(int64_t a, int64_t b)
{
	return a < b ? a : b;
}
static inline int64_t after_ms(int64_t ms)
{
	return redmutex_now_us() + ms * 1000;
}
/* cmd_timeout - the timeout for poll(2) until a time; INT64_MAX: never. Return: an hour at most. */
int cmd_timeout(int64_t until_us);

/* ---- locks inside each other ---- */

/* cmd_held_around - how many locks of this mutex do ancestors of this process hold?
 * @for_ever: count only those that an ancestor keeps until this process has ended */
int cmd_held_around(redmutex_t *rm, const struct redmutex_info *info, bool for_ever);
/* cmd_is_nested - is the command to run under an outer lock of the mutex? */
bool cmd_is_nested(struct cmd_line *line, const char *name);
/* cmd_take_turn - try to exclude the other calls under that lock, until this process ends */
bool cmd_take_turn(const struct cmd_line *line, const char *name);
/* cmd_add_held - add a lock to REDMUTEX_HELD, held by this process */
void cmd_add_held(const char *name, bool shared);
/* cmd_outer_item - the item for a mutex in a list that an outer `run` has put into the environment
 * Return: its beginning; it ends at a comma. NULL: there is none. */
const char *cmd_outer_item(const char *variable, const char *name);

/* ---- output ---- */

void json_string(const char *text);
/* json_text, json_number - write a comma and a member, unless it is empty or below 0 */
void json_text(const char *key, const char *text);
void json_number(const char *key, int64_t number);
/* json_fence - write a fence as a number and as a string: JavaScript and jq 1.6 keep 53 bits of a
 * number */
void json_fence(int64_t fence);
/* json_info - write the state of a mutex as an object: @before, its members, @after */
void json_info(const char *before, const struct redmutex_info *info, const char *after);
/* time_text - write a time for people: `45 s`, `3 min` */
void time_text(int64_t ms, char *out, size_t size);
/* Room for a name after text_visible(). */
enum { NAME_SHOWN_SIZE = 4 * REDMUTEX_NAME_SIZE };
/*
 * name_take - take the first name off a text, in which `\,` stands for a comma
 * @list: in: changed in place; out: the rest, or NULL
 * @is_list: a bare comma ends the name
 *
 * Return: the name; NULL: *list was NULL.
 */
char *name_take(char **list, bool is_list);
/* name_put - write a name as name_take() reads it, in up to twice its size. Return: its end */
char *name_put(char *out, const char *name);
/* name_columns - the width of a name on a screen */
int name_columns(const char *name);
/* cmd_list_one - redmutex_list() for one mutex and its slots, even if its name has a `*` */
int cmd_list_one(redmutex_t *rm, const char *name, redmutex_info_fn *fn, void *arg);
/* name_fit - shorten a name to `columns` in its middle: long names often differ at their ends */
void name_fit(char *name, int columns);
/*
 * info_holder - describe the state and the holder of a mutex
 * @columns: the pid is left out if the text is longer; 0: no limit
 */
void info_holder(const struct redmutex_info *info, int columns, char *out, size_t size);
/* store_trouble - why no lock can be had now, in words; NULL: nothing is known to be wrong */
const char *store_trouble(const struct redmutex_info *info);
/* holder_word - here, elsewhere or none */
const char *holder_word(int holder);
/* is_screen - is the descriptor a terminal that understands ECMA-48? */
bool is_screen(int fd);
/* columns_cut - how many bytes of UTF-8 text fit into `columns`
 * @wide: the columns of a character that is not ASCII; 2 is always enough */
size_t columns_cut(const char *text, int columns, int wide);
/* screen_width - the width of a terminal; 0: it is not a terminal */
int screen_width(int fd);

/* The layout of a table of mutexes. */
struct columns {
	int width; /* of the terminal; 0: no limit */
	int name_width;
};
/* table_fit - choose the widths for these rows and the terminal */
void table_fit(struct columns *columns, const struct redmutex_info *rows, size_t n, int width);
void table_head(const struct columns *columns);
/* table_row - print a row. @job: follows it, on a terminal in a line of its own; may be NULL */
void table_row(const struct columns *columns, const struct redmutex_info *info, const char *job);

#endif
