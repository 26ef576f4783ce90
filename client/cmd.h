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
		CMD_WAITS,    /* connects; cmd_wait() finds out whether the daemon answers */
		CMD_CONNECTS, /* connects by itself */
	} connection;
	int usage_status;  /* the exit status for wrong arguments; 0: EXIT_USAGE */
	const char *notes; /* printed by --help after the options; may be NULL */
};

cmd_function cmd_run, cmd_acquire, cmd_release, cmd_exists, cmd_extend, cmd_info, cmd_list,
	cmd_until_free, cmd_stats, cmd_top, cmd_check, cmd_break, cmd_ping;
/* release and extend have cmd_prepare_lock(), which gets the lock string */
cmd_function cmd_prepare_run, cmd_prepare_acquire, cmd_prepare_lock;

/* The path after -s; NULL: -s was not given */
extern const char *cmd_socket;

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
	int64_t busy_status; /* the exit status when somebody else holds the lock */
	int no_wait;	     /* overrides -w, as in flock(1) */
	int user, detach, verbose, condition, json, ignored;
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
/*
 * cmd_tell - write a line to standard error, unless that would block
 *
 * The guard of `run` has to end a command in time, whether or not anybody reads from a full pipe.
 * Return: false: nothing was written.
 */
bool cmd_tell(const char *format, ...) __attribute__((format(printf, 1, 2)));
/* cmd_complain - write a line to standard error, with control characters made visible */
void cmd_complain(const char *format, ...) __attribute__((format(printf, 1, 2)));
/* cmd_fatal - print what has failed, with errno, and exit with EXIT_OS */
void cmd_fatal(const char *what) __attribute__((noreturn));

/* ---- the daemon ---- */

/* cmd_socket_path - the path of the daemon's socket; for the user's own daemon, its name */
const char *cmd_socket_path(void);
/* cmd_is_user - was the user's own daemon asked for, by --user or REDMUTEX_SOCKET=user? */
bool cmd_is_user(void);
/*
 * A daemon that has not answered PING after this time is taken to hang: PING waits for no store.
 */
enum { CMD_ANSWER_MS = 1000 };
/* cmd_connect - connect as the command needs it, or say why not. Return: 0, or the exit status. */
int cmd_connect(struct cmd_line *line);
/* cmd_await_answer - send PING. @text: out, the text of an error. Return: 0 or the error. */
int cmd_await_answer(redmutex_t *rm, const char **text);
/* cmd_reason - the text of an error without the mutex's name, which the library puts first */
const char *cmd_reason(const char *subject, int error, const char *text);
/*
 * cmd_failed - print an error
 * @subject: the mutex, or NULL
 * @text: the text of the error; "": redmutex_strerror()
 *
 * Return: the exit status.
 */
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
/*
 * cmd_stop - let a pending SIGTSTP, SIGTTIN or SIGTTOU stop this process
 *
 * Returns after SIGCONT, or at once if a SIGCONT has already cancelled the stop, or if no shell
 * could continue this process.
 */
void cmd_stop(void);
/* cmd_die_of - die of a signal, without a core file. Returns in process 1, which can't. */
void cmd_die_of(int signo);

/* ---- waiting for a lock (run, acquire) ---- */

/*
 * A wait for a lock. The struct must live as long as the connection is used, since a reply may come
 * late.
 *
 * On a terminal, one line shows who holds the lock, and is erased at the end. Without a terminal,
 * there is only a message if the store or the daemon does not answer.
 */
struct cmd_wait {
	struct cmd_line *line;
	const char *name;
	const char *command; /* `run`: the command, for messages; else NULL */
	int fd;		     /* obey() is called when it is readable */
	/* Return: a signal that ends the wait or, negated, that stops this process; or 0. */
	int (*obey)(void *arg);
	/* Stops this process. Called after the request was cancelled; returns when the process
	 * continues.
	 */
	void (*stop)(void *arg);
	void *arg;
	const bool *pointless; /* the wait ends when this becomes true; may be NULL */
	pid_t group;	       /* the line is shown while this process group is in the foreground */

	uint64_t id;	  /* of the open request */
	int64_t begun_us; /* when the first request was sent */
	int64_t due_us;	  /* if no answer has come by then, the daemon is taken to hang */
	int64_t ping_us;  /* when to send PING: shortly before due_us */

	struct redmutex_info info; /* the last answer to INFO */
	int64_t seen_us;	   /* when that answer came; 0: no INFO was answered yet */
	int64_t look_us;	   /* when to send INFO again */
	int64_t ahead;		   /* the largest possible number of waiters in front of this one */
	bool looking;		   /* an INFO is open */
	bool shown;		   /* the line is on the terminal */
	bool told;		   /* the message about a missing answer was written */

	/* The outcome. */
	bool done;
	bool held; /* `lock` is held */
	struct redmutex_lock lock;
	int error;	 /* an error of the library */
	char text[1024]; /* the text of the error */
	int signo;	 /* the signal that ended the wait, or 0 */
	bool inside; /* an ancestor of this process holds the lock, so the wait would never end */
};

/* cmd_wait - acquire the lock, and obey signals meanwhile */
void cmd_wait(struct cmd_wait *wait);
/*
 * cmd_give_back - release the lock
 * @unused: nothing was done under it, so its mutex need not rest
 *
 * Return: 0 or an error.
 */
int cmd_give_back(struct cmd_wait *wait, bool unused);
/* cmd_wait_here - cmd_wait() for a command without a guard: obeys the signals of this process
 *
 * Return: the exit status. With -E 0, it is 0 even if wait->held is false. */
int cmd_wait_here(struct cmd_wait *wait);
/* cmd_wait_failed - print why there is no lock, if somebody can read it. Return: the exit status.
 */
int cmd_wait_failed(const struct cmd_wait *wait);
/* cmd_timeout - the timeout for poll(2) until a time; INT64_MAX: never. Return: an hour at most. */
int cmd_timeout(int64_t until_us);
static inline int64_t least(int64_t a, int64_t b)
{
	return a < b ? a : b;
}

/* ---- locks inside each other ---- */

/* cmd_held_around - how many locks of this mutex do ancestors of this process hold?
 * @for_ever: count only those that an ancestor keeps until this process has ended */
int cmd_held_around(redmutex_t *rm, const struct redmutex_info *info, bool for_ever);
/* cmd_open_turn - open a file that only the nested calls under the same outer `run` lock, to
 * exclude each other. Return: a descriptor or -1. */
int cmd_open_turn(const char *name);
/* cmd_add_held - add a lock to REDMUTEX_HELD, held by this process */
void cmd_add_held(const char *name, bool shared);

/* ---- output ---- */

void json_string(const char *text);
/* json_fence - write a fence as a number and as a string: JavaScript and jq 1.6 keep 53 bits of a
 * number */
void json_fence(int64_t fence);
/* json_info - write the state of a mutex as an object: @before, its members, @after */
void json_info(const char *before, const struct redmutex_info *info, const char *after);
/* time_text - write a time for people: `45 s`, `3 min` */
void time_text(int64_t ms, char *out, size_t size);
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
void table_row(const struct columns *columns, const struct redmutex_info *info);

#endif
