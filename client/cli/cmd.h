/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_CLI_CMD_H
#define REDMUTEX_CLI_CMD_H
/* Functions that the subcommands of redmutex(1) share. redmutex.c has the list of subcommands. */
#include <signal.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/lib/redmutex.h"
#include "common/input.h"

#define PRINTF(n) __attribute__((format(printf, n, n + 1)))
#define COUNT(array) (sizeof(array) / sizeof(*(array)))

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

/* Return: the exit status, or a library error for the caller to print. */
typedef int cmd_function(void);
cmd_function cmd_run, cmd_acquire, cmd_change_lock, cmd_exists, cmd_info, cmd_list, cmd_until_free,
	cmd_stats, cmd_top, cmd_check, cmd_break, cmd_ping, cmd_queue, cmd_slots;

struct subcommand {
	const char *name;
	cmd_function *run;
	int min_words, max_words; /* number of arguments after the options */
	const char *usage;	  /* the arguments, as --help shows them */
	const char *summary;
	const char *notes; /* printed by --help after the options; may be NULL */
	bool connects;	   /* the function connects by itself, after checking the arguments */
	int usage_status;  /* the exit status for wrong arguments; 0: EXIT_USAGE */
};

/* ---- arguments ---- */

/* The command line of this process, with a member for each option of any subcommand. */
extern struct cmd_line {
	const struct subcommand *sub; /* NULL while the global options are parsed */
	char **words;		      /* the arguments after the options, followed by NULL */
	int n_words;
	char *name;  /* the first word: a mutex, or a pattern; NULL: there is none */
	char *title; /* the memory of the arguments: writing there changes the title in ps(1) */
	size_t title_size;

	const char *socket; /* NULL: -s was not given */
	int user;	    /* use the user's own daemon: --user or REDMUTEX_SOCKET=user */
	redmutex_t *rm;	    /* stays open until the process ends */
	bool nothing_ran;   /* add "nothing ran" to errors: they aren't from run's command */

	struct redmutex_acquire_options lock;
	int64_t begun_us, deadline_us; /* of -w, for all locks together; INT64_MAX: no deadline */
	int64_t busy_status;	       /* the exit status when somebody else holds the lock */
	int no_wait;		       /* overrides -w, as in flock(1) */
	int condition, detach, verbose, quiet, json, ignored;
	int64_t slot, delay_ms, count;
	int64_t max_held_ms, max_waiters; /* INT64_MAX: no limit */

	/* run */
	char *shell_text, *on_lost;
	bool ignore_loss; /* --on-lost=ignore */
	int64_t grace_ms; /* between SIGTERM and SIGKILL when a lock is lost */
	int nested;	  /* --nested: reuse locks that an outer `run` holds */
	int no_fork, unlock;
	/* How to treat work that the command leaves in the background: default, -o, --children. */
	enum { CMD_HOLD_FOR_REST, CMD_LEAVE_REST, CMD_AWAIT_REST } rest;
} cmd;

/* cmd_parse - parse and remove cmd.words[0] and its options. Exits on --help or a usage error. */
void cmd_parse(void);
/* cmd_print_commands - print the help of the program */
void cmd_print_commands(FILE *to);
/* name_take - split the first name off *list, in place. `\,` stands for a comma.
 * @list: out: the rest, or NULL. @is_list: a bare comma ends the name. Return: NULL at the end */
char *name_take(char **list, bool is_list);

/* ---- messages ---- */

/* cmd_say - write a line to standard error, with control characters made visible. Only an error may
 * block, since the guard of `run` has to end a command in time. Return: was it written? */
PRINTF(2) bool cmd_say(bool is_error, const char *format, ...);
#define cmd_tell(...) cmd_say(false, __VA_ARGS__)
#define cmd_complain(...) cmd_say(true, __VA_ARGS__)
#define cmd_die(status, ...) (cmd_complain(__VA_ARGS__), cmd_exit(status))
/* cmd_usage - print an error in the arguments and the usage, and exit */
PRINTF(1) void cmd_usage(const char *format, ...) __attribute__((noreturn));
/* cmd_exit - write the rest of the output, and exit */
void cmd_exit(int status) __attribute__((noreturn));
/* cmd_reason - the text of an error without the mutex's name, which the library puts first */
const char *cmd_reason(const char *subject, int error, const char *text);
/* cmd_failed - print an error. @subject: the mutex, or NULL. @text: "": redmutex_strerror()
 * Return: the exit status. */
int cmd_failed(const char *subject, int error, const char *text);

/* ---- signals ---- */

/* cmd_signals_block - block all signals. A fault such as SIGSEGV still ends the process.
 * @old: out: the signal mask before; may be NULL
 * Return: a descriptor for poll(2), which is readable while a signal is pending. */
int cmd_signals_block(sigset_t *old);
/*
 * cmd_signal_next - take a pending signal. Signals that were ignored at the start, as SIGHUP by
 * nohup(1), stay ignored.
 *
 * Return: the number of the signal; 0: none is pending. If the signal is to stop this process, as
 * SIGTSTP, the number is negative, and the signal stays pending until cmd_stop().
 */
int cmd_signal_next(void);
/* cmd_obey - call @next, such as cmd_signal_next(), and skip signals that need no action */
int cmd_obey(int (*next)(void));
/* stop_signals - the signals by which a terminal stops a process */
sigset_t stop_signals(void);
/* cmd_stop - let a pending stop signal stop this process. Returns after SIGCONT, or at once if a
 * SIGCONT has already cancelled the stop, or if no shell could continue this process. */
void cmd_stop(void);
/* cmd_die_of - kill this process by a signal, without a core file. Returns only in pid 1. */
void cmd_die_of(int signo);

/* ---- the daemon ---- */

/* A request. The struct must live as long as the connection is used: an answer may come late. */
struct cmd_wait {
	const char *name;

	/* For cmd_wait(). */
	int fd;			  /* next_signal() is called when it is readable */
	int (*next_signal)(void); /* as cmd_signal_next(); a signal ends or pauses the wait */
	void (*stop)(void);	  /* as cmd_stop(); called after the request was cancelled */
	void (*meanwhile)(void);  /* called right after the request is sent; may be NULL */
	const bool *pointless;	  /* the wait ends when this becomes true; may be NULL */
	pid_t front;		  /* the process that the user has started */
	bool nested;		  /* send no ACQUIRE: wait until cmd_take_turn() succeeds */

	uint64_t id;		     /* of the open request */
	struct redmutex_info info;   /* the last answer to INFO */
	struct redmutex_info oldest; /* `info`, or with slots the one that is held longest */
	int64_t begun_us, seen_us;   /* when the wait began, and when `info` came; 0: not yet */
	int64_t look_us, tell_us;    /* when to update the waiting line; when to log a line */
	bool looking;		     /* an INFO is open */
	bool shown, told;	     /* the waiting line is on the terminal; a line was logged */
	bool troubled;		     /* the last line named a fault of the daemon or its store */

	/* The outcome. */
	bool done, held;
	struct redmutex_lock lock; /* if `held`; for EXTEND, its ttl_ms */
	int error;		   /* an error of the library */
	char text[1024];	   /* the text of the error */
	int signo;		   /* the signal that ended the wait, or 0 */
	bool inside;		   /* an outer `run` holds the lock: the wait would never end */
};

/* cmd_socket_path - the path of the daemon's socket; for the user's own daemon, its name */
const char *cmd_socket_path(void);
/* cmd_connect - set cmd.rm, or exit. @ping: also check that the daemon answers */
void cmd_connect(bool ping);
/* cmd_await_pong - send PING, and cmd_await() the answer. Return: the request with its outcome. */
const struct cmd_wait *cmd_await_pong(void);
/* cmd_list_slots - ask the daemon for the taken or resting slots of a mutex
 * @slots: out: borrowed until the next call. Return: how many (0 without slots), or an error. */
int cmd_list_slots(const struct redmutex_info *mutex, const struct redmutex_info **slots);
/* cmd_on_answer - the callback of a request; its argument is the struct cmd_wait */
redmutex_done_fn cmd_on_answer;
/* cmd_sent - reset @wait for a new request. @error: the result of the call that started it */
void cmd_sent(struct cmd_wait *wait, int error);
/* cmd_await - send the request, and wait for an answer that should come at once. If the daemon
 * hangs, the user is told after a second.
 * Return: wait->error; REDMUTEX_ETIMEDOUT after ten seconds, or after one if a signal has come. */
int cmd_await(struct cmd_wait *wait);
/* cmd_wait - acquire the lock, and obey signals meanwhile. Return: may the caller go on? */
bool cmd_wait(struct cmd_wait *wait);
/* cmd_wait_failed - print why cmd_wait() has failed, unless silent. Return: the exit status. */
int cmd_wait_failed(const struct cmd_wait *wait);
/* cmd_wait_here - cmd_wait() in a process that handles its own signals. Exits on failure. */
void cmd_wait_here(struct cmd_wait *wait);
/* cmd_give_back - release an unused lock; others need not wait for the end of its hold */
void cmd_give_back(struct cmd_wait *wait);

static inline int64_t least(int64_t a, int64_t b)
{
	return a < b ? a : b;
}
static inline int64_t after_ms(int64_t ms)
{
	return redmutex_now_us() + ms * 1000;
}
/* cmd_timeout - milliseconds left until until_us, for poll(2); at most an hour */
int cmd_timeout(int64_t until_us);

/* ---- nested locks ---- */

/* cmd_held_around - how many locks of this mutex do ancestors of this process hold?
 * @for_ever: count only those that an ancestor keeps until this process has ended */
int cmd_held_around(const struct redmutex_info *info, bool for_ever);
/* cmd_is_nested - is the command to run under an outer lock of the mutex? */
bool cmd_is_nested(const char *name);
/* cmd_take_turn - try to exclude the other nested runs under the outer lock, until exit */
bool cmd_take_turn(const char *name);
/* cmd_add_held - add a lock of this `run` to REDMUTEX_HELD */
void cmd_add_held(const char *name);
/* cmd_outer_item - find a mutex's item in a list that an outer `run` has put into the environment
 * Return: the start of the item, which ends at a comma or NUL; NULL: there is none. */
const char *cmd_outer_item(const char *variable, const char *name);

/* ---- output ---- */

/* A text that functions return by value, as in puts(time_text(ms).s). A longer one is cut. */
struct text {
	char s[2048];
};
PRINTF(1) struct text text_of(const char *format, ...);
PRINTF(2) void text_add(struct text *text, const char *format, ...);
/* visible - text_visible() of an untrusted text */
struct text visible(const char *text);
/* time_text - a time for people: `45 s`, `3 min` */
struct text time_text(int64_t ms);
/* info_holder - the state and the holder of a mutex
 * @columns: the pid is left out if the text is longer; 0: no limit */
struct text info_holder(const struct redmutex_info *info, int columns);
/* info_rests - does the mutex or slot rest, without a holder? */
bool info_rests(const struct redmutex_info *info);
/* store_trouble - why no lock can be had now, in words; NULL: nothing is known to be wrong */
const char *store_trouble(const struct redmutex_info *info);
extern const char *const holder_words[]; /* for enum redmutex_holder */

void json_string(const char *text);
/* json_text, json_number - write `,"key":value`; skip an empty text or a negative number */
void json_text(const char *key, const char *text);
void json_number(const char *key, int64_t number);
/* json_fence - write a fence as number and as string: JavaScript and jq 1.6 keep only 53 bits */
void json_fence(int64_t fence);
/* json_info - write @before, and the state of a mutex as an object without its closing brace */
void json_info(const char *before, const struct redmutex_info *info);

/* is_screen - is the descriptor a terminal that understands ECMA-48? */
bool is_screen(int fd);
/* screen_width - the width of a terminal; 0: it is not a terminal */
int screen_width(int fd);
/* columns_cut - how many bytes of UTF-8 text fit into `columns`
 * @wide: the columns of a character that is not ASCII; 2 is always enough */
size_t columns_cut(const char *text, int columns, int wide);
/* name_fit - cut out the middle of a name to fit `columns`: long names often differ at the end */
void name_fit(char *name, int columns);

/* The table of mutexes that `list` or `top` prints. */
extern struct mutex_table {
	int width; /* of the terminal; 0: no limit */
	int name_width;
	bool narrow; /* a narrow terminal: the table has fewer columns */
	size_t n;
	struct redmutex_info rows[1000];
} table;
/* table_head - fit the columns to table.rows and the terminal's @width, and print the heading */
void table_head(int width);
/* table_row - print a row. @job: text after the row, on a terminal in its own line; may be NULL */
void table_row(const struct redmutex_info *info, const char *job);

/* ---- the job of a holder or waiter on this machine ---- */

/* job_program - the name of the job's program, which every user may see; "": not known */
struct text job_program(const struct redmutex_info *info);
/* job_text - command and directory, without control characters; valid until the next call
 * Return: NULL: /proc does not show the job, or the caller is neither its user nor root. */
const char *job_text(const struct redmutex_info *info);
/* job_of_holder - job_text(), plus when the holder got its lock and whether it is idle. The first
 * call of this function or job_json() for a holder takes 200 ms, to sample the processor time. */
const char *job_of_holder(const struct redmutex_info *info);
/* job_json - print the members `command` and `directory`, and for a holder `idle`, if known */
void job_json(const struct redmutex_info *info);

#endif
