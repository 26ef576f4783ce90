/* SPDX-License-Identifier: MIT */
/* The options of all commands: one table, from which they are parsed and --help is printed. */
#include "config.h"

#include "client/cli/cmd.h"

#include <ctype.h>
#include <getopt.h>
#include <limits.h>
#include <stdarg.h>

#define MS_MAX INT64_C(315360000000) /* the longest wait, lease or grace: ten years */

#define FLAG(member, number) NULL, TYPE_FLAG, offsetof(struct cmd_line, member), number, number
#define NOW(member) NULL, TYPE_NOW, offsetof(struct cmd_line, member), 0, 0
#define TEXT(member, word) word, TYPE_TEXT, offsetof(struct cmd_line, member), 0, 0
#define NUMBER(member, word, min, max)                                                             \
	word, TYPE_NUMBER, offsetof(struct cmd_line, member), min, max
#define TIME(member, min, max) "TIME", TYPE_TIME, offsetof(struct cmd_line, member), min, max
#define HOLD(member) "TIME", TYPE_HOLD, offsetof(struct cmd_line, member), 0, MS_MAX

#define LOCK "run acquire"
#define WAIT "run acquire wait"
#define JSON "acquire release exists extend info list queue stats top break ping"
#define TOP "redmutex" /* the global options, before the subcommand */
#define ALL TOP " run wait check slots " JSON

/* Rows of one command with the same letter are names for one option. */
static const struct option_row {
	const char *commands; /* the commands that take the option */
	char letter;	      /* 0: none */
	const char *name;
	const char *value; /* the word for its value in --help; NULL: it takes none */
	enum {
		TYPE_FLAG,
		TYPE_NOW, /* sets the member to the current time */
		TYPE_TEXT,
		TYPE_NUMBER,
		TYPE_TIME,
		TYPE_HOLD, /* a time; 0 is stored as REDMUTEX_NO_HOLD */
	} type;
	size_t offset;	  /* where set_member() stores the value in struct cmd_line */
	int64_t min, max; /* the range of a number, or of a time in ms; a flag stores `min` */
	const char *help; /* NULL: --help leaves it out */
} rows[] = {
	{WAIT, 'n', "nonblock", FLAG(no_wait, 1), "exit 1 at once when it is locked"},
	{WAIT, 'n', "nonblocking", FLAG(no_wait, 1), NULL},
	{WAIT, 'n', "nb", FLAG(no_wait, 1), NULL},
	{WAIT, 'w', "wait", TIME(lock.wait_ms, 0, MS_MAX),
	 "wait at most so long: seconds, or 500ms 5m 1h30m"},
	{WAIT, 'w', "timeout", TIME(lock.wait_ms, 0, MS_MAX), NULL},
	{LOCK, 't', "ttl", TIME(lock.ttl_ms, 10, MS_MAX),
	 "the lease: the lock ends then, unless it is renewed"},
	{"extend", 't', "ttl", TIME(lock.ttl_ms, 10, MS_MAX),
	 "the new lease; default: as long as the last one"},
	{LOCK, 0, "renew", FLAG(lock.renew, REDMUTEX_RENEW_YES),
	 "renew it while its owner lives; the default without -t"},
	{LOCK, 0, "no-renew", FLAG(lock.renew, REDMUTEX_RENEW_NO),
	 "do not renew it: the lock ends with its lease"},
	{LOCK, 's', "shared", FLAG(lock.mode, REDMUTEX_MODE_SHARED),
	 "share the lock with others that use -s"},
	{LOCK, 'x', "exclusive", FLAG(lock.mode, REDMUTEX_MODE_EXCLUSIVE),
	 "hold it alone; the default"},
	{LOCK, 'e', "exclusive", FLAG(lock.mode, REDMUTEX_MODE_EXCLUSIVE), NULL},
	{LOCK, 0, "hold", HOLD(lock.hold_ms),
	 "keep others out for so long, also after the release"},
	{WAIT, 'E', "conflict-exit-code", NUMBER(busy_status, "CODE", 0, 255),
	 "exit with CODE instead of 1"},
	{LOCK, 0, "newest", NOW(lock.newest),
	 "of the commands that wait with it, keep only the newest"},
	{LOCK, 0, "priority", NUMBER(lock.priority, "N", 0, 100),
	 "pass your own waiters with a lower N; 0 to 100"},
	{LOCK, 0, "keep", TIME(lock.keep_ms, 0, 86400000),
	 "keep the place in the queue for the same call again"},
	{LOCK, 0, "note", TEXT(lock.note, "TEXT"), "a text that `info` and `list` show to others"},
	{WAIT, 0, "verbose", FLAG(verbose, 1), "say at once who holds it, and how long it took"},
	{WAIT, 0, "quiet", FLAG(quiet, 1), "say nothing about a wait or a mutex that is locked"},
	{LOCK, 0, "fcntl", FLAG(ignored, 1), NULL}, /* in flock(1), this selects a lock type */
	{"run", 'c', "command", TEXT(shell_text, "TEXT"), "run TEXT by $SHELL instead of COMMAND"},
	{"run", 'o', "close", FLAG(rest, CMD_LEAVE_REST),
	 "release it although work goes on in the background"},
	{"run", 0, "children", FLAG(rest, CMD_AWAIT_REST),
	 "wait for all that the command starts, also services"},
	{"run", 0, "on-lost", TEXT(on_lost, "WHAT"),
	 "when the lock is lost: kill (the default) or ignore"},
	{"run", 0, "grace", TIME(grace_ms, 0, MS_MAX),
	 "time between SIGTERM and SIGKILL then; default: 1"},
	{"run", 0, "nested", FLAG(nested, 1), "use the lock that an outer `redmutex run` holds"},
	{"run", 'F', "no-fork", FLAG(no_fork, 1), NULL},
	{"run", 'u', "unlock", FLAG(unlock, 1), NULL},
	{"acquire", 0, "pid", NUMBER(lock.owner_pid, "PID", 1, INT32_MAX),
	 "end the lock with process PID: --pid $$ in a script"},
	{"acquire", 0, "detach", FLAG(detach, 1), "end the lock only by its release or expiry"},
	{"wait", 0, "condition", FLAG(ignored, 1), /* main() looks for it */
	 "for ExecCondition=: exit 255 for all but 0 and 1"},
	{"check", 0, "max-held", TIME(max_held_ms, 0, MS_MAX),
	 "exit 2 when it has been held for longer"},
	{"check", 0, "max-waiters", NUMBER(max_waiters, "N", 0, INT32_MAX),
	 "exit 1 when more than N wait for it on this host"},
	{"break", 0, "slot", NUMBER(slot, "I", 1, REDMUTEX_SLOTS_MAX),
	 "break the lock of slot I only"},
	{"top", 'd', "delay", TIME(delay_ms, 100, 86400000),
	 "time between two updates; default: 1"},
	{"top", 'n', "count", NUMBER(count, "COUNT", 1, 1000000000),
	 "number of updates; default: 1, or no limit on a terminal"},
	{JSON, 0, "json", FLAG(json, 1), "print JSON"},
	{TOP, 's', "socket", TEXT(socket, "SOCKET"), NULL},
	{ALL, 0, "user", FLAG(user, 1), NULL},
	{ALL, 'h', "help", FLAG(ignored, 1), NULL},
	{ALL, 'V', "version", FLAG(ignored, 1), NULL},
};
enum { N_ROWS = COUNT(rows), NO_LETTER = UCHAR_MAX + 1 };

static bool is_taken(const struct option_row *row)
{
	return strstr(row->commands, cmd.sub != NULL ? cmd.sub->name : TOP) != NULL;
}

/* Return: the value by which getopt_long() reports the option. */
static int letter_of(const struct option_row *row)
{
	return row->letter != 0 ? row->letter : NO_LETTER + (int)(row - rows);
}

static void print_usage(FILE *to)
{
	fprintf(to, "usage: redmutex [-s SOCKET] %s %s\n", cmd.sub->name, cmd.sub->usage);
}

void cmd_usage(const char *format, ...)
{
	char text[1024];
	va_list args;

	va_start(args, format);
	vsnprintf(text, sizeof(text), format, args);
	va_end(args);
	if (cmd.sub == NULL)
		cmd_die(EXIT_USAGE, "%s; try: redmutex --help", text);
	cmd_complain("%s: %s", cmd.sub->name, text);
	print_usage(stderr);
	cmd_exit(cmd.sub->usage_status != 0 ? cmd.sub->usage_status : EXIT_USAGE);
}

static void print_help(void)
{
	print_usage(stdout);
	printf("\n%s\n\n", cmd.sub->summary);
	for (const struct option_row *row = rows; row < rows + N_ROWS; row++) {
		struct text option = text_of(row->letter != 0 ? "-%c, " : "    ", row->letter);

		text_add(&option, "--%s %s", row->name, row->value != NULL ? row->value : "");
		if (is_taken(row) && row->help != NULL)
			printf("  %-19s  %s\n", option.s, row->help);
	}
	fputs(cmd.sub->notes != NULL ? cmd.sub->notes : "", stdout);
}

/* Prints what getopt_long() did not accept. */
__attribute__((noreturn)) static void refuse_option(void)
{
	const char *word = cmd.words[optind - 1], *next = cmd.words[optind];
	const bool is_letter = optopt > 0 && optopt <= UCHAR_MAX;
	const char *at = is_letter && next != NULL && next[0] == '-' ? strchr(next, optopt) : NULL;

	/* optind moves past a word such as `-abc` only after its last letter. Before that, the
	 * fault is in `next`, not in `word`. */
	if (strncmp(word, "--", 2) == 0 && optopt != 0 && (at == NULL || at[1] == '\0'))
		cmd_usage("%.*s takes no value: %s", (int)strcspn(word, "="), word, word);
	cmd_usage("there is no such option: %s", is_letter ? text_of("-%c", optopt).s : word);
}

/* Return: optarg as the number or the time in ms that the option takes. */
static int64_t read_number(const struct option_row *row)
{
	const struct text name =
		row->letter != 0 ? text_of("-%c", row->letter) : text_of("--%s", row->name);
	int64_t number, us;
	char *end;

	if (row->type == TYPE_NUMBER) {
		number = strtoll(optarg, &end, 10);
		if (!isdigit((unsigned char)*optarg) || *end != '\0' || number < row->min ||
		    number > row->max)
			cmd_usage("%s takes a number from %jd to %jd: %s", name.s, row->min,
				  row->max, optarg);
		return number;
	}
	number = duration_parse(optarg, &us) ? us / 1000 + (us % 1000 > 0) : -1;
	if (number < row->min || number > row->max)
		cmd_usage("%s takes " DURATION_FORMS ", from %g to %.0f seconds: %s", name.s,
			  (double)row->min / 1000, (double)row->max / 1000, optarg);
	return row->type == TYPE_HOLD && number == 0 ? REDMUTEX_NO_HOLD : number;
}

/* Stores an option that getopt_long() has found in its member of `cmd`. */
static void set_member(int letter)
{
	const struct option_row *row = rows;
	void *member;

	while (!is_taken(row) || letter_of(row) != letter)
		if (++row == rows + N_ROWS)
			refuse_option();
	member = (char *)&cmd + row->offset;
	if (row->type == TYPE_FLAG)
		*(int *)member = (int)row->min;
	else if (row->type == TYPE_TEXT)
		*(char **)member = optarg;
	else
		*(int64_t *)member = row->type == TYPE_NOW ? redmutex_now_us() : read_number(row);
}

/* Adds a text with its NUL to a hash, by FNV-1a. */
static uint64_t hash_text(uint64_t hash, const char *text)
{
	do
		hash = (hash ^ (unsigned char)*text) * UINT64_C(0x100000001b3);
	while (*text++ != '\0');
	return hash;
}

/* --keep: a number that is equal for calls with the same directory, mutex and command. */
static int64_t make_ticket(void)
{
	char directory[PATH_MAX];
	uint64_t hash = UINT64_C(0xcbf29ce484222325);

	hash = hash_text(hash, getcwd(directory, sizeof(directory)) != NULL ? directory : "");
	hash = hash_text(hash, cmd.shell_text != NULL ? cmd.shell_text : "");
	for (int i = 0; i < cmd.n_words; i++)
		hash = hash_text(hash, cmd.words[i]);
	return (int64_t)(hash >> 1);
}

char *name_take(char **list, bool is_list)
{
	char *name = *list, *out = name, *at = name;

	if (name == NULL)
		return NULL;
	for (; *at != '\0' && !(is_list && *at == ','); at++) {
		at += at[0] == '\\' && at[1] == ',';
		*out++ = *at;
	}
	*list = *at == ',' ? at + 1 : NULL;
	*out = '\0';
	return name;
}

/* Checks the arguments of a subcommand, and derives the other members of `cmd` from them. */
static void complete(void)
{
	const char *variable = getenv("REDMUTEX_SOCKET");
	char *first = cmd.words[0];

	if (cmd.n_words < cmd.sub->min_words)
		cmd_usage("a mutex is needed");
	if (cmd.n_words > cmd.sub->max_words)
		cmd_usage("too many arguments");
	if (cmd.socket != NULL && cmd.socket[0] == '\0')
		cmd_usage("-s needs the path of a socket");
	if (cmd.user && cmd.socket != NULL)
		cmd_usage("--user and -s name two daemons: leave one of them out");
	if (cmd.user)
		setenv("REDMUTEX_SOCKET", "user", 1); /* child processes inherit it */
	else
		cmd.user = cmd.socket == NULL && variable != NULL && strcmp(variable, "user") == 0;
	if (cmd.lock.keep_ms > 0)
		cmd.lock.ticket = make_ticket();
	if (cmd.no_wait)
		cmd.lock.wait_ms = 0;
	cmd.begun_us = redmutex_now_us();
	cmd.deadline_us = cmd.lock.wait_ms < 0 ? INT64_MAX : after_ms(cmd.lock.wait_ms);
	if (cmd.lock.note != NULL) /* cut a long note, since the daemon would refuse it */
		((char *)cmd.lock.note)[note_fitting(cmd.lock.note)] = '\0';
	if (cmd.lock.renew == REDMUTEX_RENEW_CONFIGURED && cmd.lock.ttl_ms == 0 && !cmd.detach)
		cmd.lock.renew = REDMUTEX_RENEW_YES;
	cmd.name = cmd.sub->run == cmd_run ? first : name_take(&first, false);
}

void cmd_parse(void)
{
	struct option names[N_ROWS + 1] = {{NULL, 0, NULL, 0}};
	/* For the error "needs a value", which is about the last word: musl moves that word. */
	const char *last = cmd.words[cmd.n_words - 1];
	char letters[2 * N_ROWS + 3], *at = letters;
	int n = 0, letter;

	/* Global options and those of `run` end at the first non-option: a command follows. */
	at = stpcpy(at, cmd.sub == NULL || cmd.sub->run == cmd_run ? "+:" : ":");
	for (const struct option_row *row = rows; row < rows + N_ROWS; row++) {
		if (!is_taken(row))
			continue;
		names[n++] = (struct option){row->name, row->value != NULL, NULL, letter_of(row)};
		if (row->letter != 0)
			at = stpcpy(at, (char[]){row->letter, row->value != NULL ? ':' : 0, 0});
	}
	opterr = optind = 0; /* 0 makes getopt_long() start again */
	while ((letter = getopt_long(cmd.n_words, cmd.words, letters, names, NULL)) != -1) {
		if (letter == ':')
			cmd_usage("%s needs a value", last);
		if (letter == 'V')
			printf("redmutex %s\n", redmutex_version());
		else if (letter == 'h' && cmd.sub != NULL)
			print_help();
		else if (letter == 'h')
			cmd_print_commands(stdout);
		if (letter == 'V' || letter == 'h')
			cmd_exit(EXIT_DONE);
		set_member(letter);
	}
	cmd.words += optind;
	cmd.n_words -= optind;
	if (cmd.sub != NULL)
		complete();
}
