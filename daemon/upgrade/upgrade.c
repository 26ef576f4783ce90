/* SPDX-License-Identifier: MIT */
/* An upgrade: checks the new program in a child, waits for open commands, and executes it. */
#include "config.h"

#include "upgrade/upgrade.h"

#include <errno.h>
#include <event2/event.h>
#include <event2/event_struct.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/process.h"
#include "core/upgrade/table_presave.h"
#include "history/history.h"
#include "proto/basics.h"
#include "serve/closer.h"
#include "serve/fd_passing.h"
#include "serve/report/job_verbs.h"
#include "serve/report/log_query.h"
#include "serve/report/shared_history.h"
#include "serve/session_end.h"
#include "serve/state.h"
#include "store/open.h"
#include "upgrade/sweeper.h"
#include "upgrade/upgrade_state.h"
#include "util/alloc.h"
#include "util/log.h"
#include "util/record.h"

/* The longest wait for open store commands. The new program repeats the unanswered ones. */
constexpr int64_t QUIESCE_US = 200 * MS_US;
/* The longest wait for a good moment to stop reading requests: see is_calm(). */
constexpr int64_t CALM_US = SECOND_US;
/* Added to CALM_US for each mutex, so that a LIST in progress has time to end. */
constexpr int LIST_US = 20;

constexpr int TRIAL_SECONDS = 5;
constexpr int MUTEXES_A_SECOND = 10000;
constexpr int TRIAL_FD = 3;
constexpr int OUTPUT_SIZE = 4096;

/* The new program prints these words and its version if it can read the state. */
static const char ready_words[] = "ready to take over: redmutexd ";

/* The end of each message about an upgrade that has failed. */
#define GOING_ON "; continuing with redmutexd " PACKAGE_VERSION

enum upgrade_state {
	UPGRADE_ASKED,	   /* waits for the end of the recovery after a crash or an upgrade */
	UPGRADE_WRITING,   /* quiet mutexes are saved while clients are still served */
	UPGRADE_TRIAL,	   /* a child runs the new program, which checks the state */
	UPGRADE_AGREED,	   /* the check succeeded; mutexes that have changed are written again */
	UPGRADE_QUIESCING, /* waits for open commands; answers only PING and HELLO */
};

struct upgrade {
	struct server *server;
	struct upgrade_env env;
	enum upgrade_state state;
	struct record_writer w;
	struct saver *saver; /* writes to `w`; NULL: the state is not begun */
	size_t n_batches;    /* how many more batches state_continue() may write in this `state` */
	/* When the wait ends: for is_calm() in AGREED, for open commands in QUIESCING. */
	int64_t until_us;
	int64_t since_us;

	/* The child that runs the new program for the check. */
	pid_t pid; /* 0: none */
	int pidfd;
	int output_fd; /* an unnamed file for the child's output */
	struct event exit_event, limit_event;
	char output[OUTPUT_SIZE]; /* the beginning of the child's output, as a string */
};

/* ------------------------------------------------------------------ the state */

static void state_end(struct upgrade *upgrade)
{
	saver_free(upgrade->saver);
	upgrade->saver = NULL;
	record_writer_deinit(&upgrade->w);
}

/* Discards the saved state, if any, and begins a new one in a memfd. */
static void state_begin(struct upgrade *upgrade)
{
	state_end(upgrade);
	record_use_file(&upgrade->w);
	record_open(&upgrade->w, PACKAGE_VERSION);
	upgrade->saver = saver_new(upgrade->server, &upgrade->w);
}

/*
 * Begins a phase of writing ahead. The number of batches is limited, since clients may change
 * mutexes as fast as the daemon writes them.
 */
static void enter_writing(struct upgrade *upgrade, enum upgrade_state state)
{
	upgrade->state = state;
	upgrade->n_batches = saver_n_batches(upgrade->saver);
	upgrade->until_us = CLOCK_NEVER;
}

/*
 * Writes a batch of the mutexes ahead.
 * Return: true if it has to be called again in the next tick.
 */
static bool state_continue(struct upgrade *upgrade)
{
	if (!saver_presave(upgrade->saver))
		return false;
	if (!table_presave_has_all(upgrade->server->table))
		return true;
	if (upgrade->n_batches == 0)
		return false;
	upgrade->n_batches--;
	return true;
}

/*
 * Completes the state with saver_finish().
 * Return: its descriptor, borrowed, or -1 after logging an error.
 */
static int state_finish(struct upgrade *upgrade, int64_t since_us)
{
	char why[128];
	int fd;

	saver_finish(upgrade->saver, since_us);
	fd = record_flush(&upgrade->w);
	/* This comes last, since clients are greeted while the state is written. */
	if (!closer_finish(why, sizeof(why))) {
		log_error("upgrade: %s" GOING_ON, why);
		return -1;
	}
	if (fd >= 0)
		return fd;
	log_error("upgrade: cannot save the state: %s" GOING_ON, strerror(-fd));
	return -1;
}

/* ------------------------------------------------------------------ giving up an upgrade */

/* Waits for the end of the child. Return: its status, as from waitpid(2). */
static int upgrade_check_end(struct upgrade *upgrade)
{
	int status = 0;

	event_del(&upgrade->exit_event);
	event_del(&upgrade->limit_event);
	close(upgrade->pidfd);
	close(upgrade->output_fd);
	while (waitpid(upgrade->pid, &status, 0) < 0 && errno == EINTR)
		;
	upgrade->pid = 0;
	return status;
}

static void upgrade_cancel(struct server *server)
{
	struct upgrade *upgrade = server->upgrade;

	if (!upgrade)
		return;
	if (upgrade->pid) { /* kills the child and its children */
		kill(-upgrade->pid, SIGKILL);
		kill(upgrade->pid, SIGKILL);
		upgrade_check_end(upgrade);
	}
	state_end(upgrade);
	server->upgrade = NULL;
	if (upgrade->state == UPGRADE_QUIESCING)
		server_quiesce(server, false);
	free(upgrade);
}

/* ------------------------------------------------------------------ the check */

static void upgrade_check_read(struct upgrade *upgrade)
{
	const ssize_t n = pread(upgrade->output_fd, upgrade->output, OUTPUT_SIZE - 1, 0);

	upgrade->output[max_i64(n, 0)] = '\0';
}

/* Logs the child's output, and gives up the upgrade. */
static void upgrade_check_fail(struct upgrade *upgrade)
{
	char *rest = upgrade->output, *line;

	while ((line = strsep(&rest, "\n"))) {
		if (*line)
			log_warning("upgrade: output from the new binary: %s", line);
	}
	upgrade_cancel(upgrade->server);
}

/*
 * Continues after a successful check, unless the new program is older than this one. It would skip
 * the records and fields that it does not know, and could then mishandle their locks.
 */
static void upgrade_check_pass(struct upgrade *upgrade, const char *version)
{
	if (strverscmp(version, PACKAGE_VERSION) < 0) {
		log_error("upgrade: cannot downgrade to %s in place" GOING_ON UPGRADE_RESTART_HINT,
			  version);
		upgrade_cancel(upgrade->server);
		return;
	}
	log_info("upgrade: from redmutexd " PACKAGE_VERSION " to %s", version);
	if (!saver_reopen(upgrade->saver))
		state_begin(upgrade);
	enter_writing(upgrade, UPGRADE_AGREED);
}

static void upgrade_check_exit_cb(evutil_socket_t, short, void *arg)
{
	struct upgrade *upgrade = arg;
	char *words;
	int status;

	server_tick(upgrade->server);
	upgrade_check_read(upgrade);
	status = upgrade_check_end(upgrade);
	words = strstr(upgrade->output, ready_words);
	if (WIFEXITED(status) && WEXITSTATUS(status) == 0 && words) {
		words += strlen(ready_words);
		upgrade_check_pass(upgrade, strsep(&words, "\n"));
		return;
	}
	if (WIFSIGNALED(status))
		log_error("upgrade: %s was killed by signal %d during the compatibility "
			  "check" GOING_ON,
			  upgrade->env.path, WTERMSIG(status));
	else
		log_error("upgrade: %s cannot take over: the compatibility check exited with "
			  "status %d" GOING_ON,
			  upgrade->env.path, WEXITSTATUS(status));
	upgrade_check_fail(upgrade);
}

/* The longest time for the check. A state with more mutexes takes longer to read. */
static int upgrade_check_limit_s(const struct server *server)
{
	return TRIAL_SECONDS + (int)(table_n_mutexes(server->table) / MUTEXES_A_SECOND);
}

static void upgrade_check_limit_cb(evutil_socket_t fd, short what, void *arg)
{
	struct upgrade *upgrade = arg;

	server_tick(upgrade->server);
	if (pidfd_ended(upgrade->pidfd)) { /* the child has just ended, so use its result */
		upgrade_check_exit_cb(fd, what, upgrade);
		return;
	}
	upgrade_check_read(upgrade);
	log_error("upgrade: the compatibility check of %s timed out after %d s" GOING_ON,
		  upgrade->env.path, upgrade_check_limit_s(upgrade->server));
	upgrade_check_fail(upgrade);
}

/* Inserts --handover-check into argv. Return: to be freed. */
static char **upgrade_check_argv(char *const *argv)
{
	static char option[] = "--" UPGRADE_OPTION;
	size_t n = 0;
	char **out;

	while (argv[n])
		n++;
	out = xcalloc(n + 2, sizeof(*out));
	out[0] = argv[0];
	out[1] = option;
	for (size_t i = 1; i < n; i++)
		out[i + 1] = argv[i];
	return out;
}

/*
 * Makes the child's environment. The child gets no variables of the service manager, since only the
 * parent logs and notifies. Return: an array to be freed; its strings are borrowed.
 */
static char **upgrade_check_environment(void)
{
	static const char *const withheld[] = {"JOURNAL_STREAM=", "NOTIFY_SOCKET="};
	static char state[] = UPGRADE_VARIABLE "=3";
	size_t n = 0;
	char **out;

	static_assert(TRIAL_FD == 3, "TRIAL_FD must match REDMUTEXD_HANDOVER_FD");
	while (environ[n])
		n++;
	out = xcalloc(n + 2, sizeof(*out));
	n = 0;
	out[n++] = state;
	for (char **variable = environ; *variable; variable++) {
		if (strncmp(*variable, withheld[0], strlen(withheld[0])) != 0 &&
		    strncmp(*variable, withheld[1], strlen(withheld[1])) != 0)
			out[n++] = *variable;
	}
	return out;
}

struct upgrade_check_setup {
	const char *path;
	char **argv, **envp;
	int state_fd, output_fd;
};

/*
 * Runs in the child, which shares the daemon's memory, so it makes only system calls. The new
 * program inherits two files: the state, and one for its output.
 */
[[noreturn]] static void upgrade_check_exec(const struct upgrade_check_setup *start)
{
	const struct rlimit output_limit = {1 << 20, 1 << 20};
	const struct sigaction action = {.sa_handler = SIG_DFL};
	const char *why;
	sigset_t none;

	for (int i = 1; i < NSIG; i++)
		sigaction(i, &action, NULL);
	setpgid(0, 0);
	prctl(PR_SET_PDEATHSIG, SIGKILL);
	dup2(start->output_fd, STDOUT_FILENO);
	dup2(start->output_fd, STDERR_FILENO);
	dup2(start->state_fd, TRIAL_FD);
	fcntl(TRIAL_FD, F_SETFD, 0);
	sigemptyset(&none);
	sigprocmask(SIG_SETMASK, &none, NULL);
	/* The output is kept in memory, so limit its size. The new program writes no other file. */
	setrlimit(RLIMIT_FSIZE, &output_limit);
	execve(start->path, start->argv, start->envp);
	why = strerror(errno);
	_exit(write(STDERR_FILENO, why, strlen(why)) < 0 ? EXIT_FAILURE : 127);
}

/*
 * Uses vfork(2). After fork(2), the daemon would have to copy each page that it writes to, which
 * can stop it for seconds. posix_spawn(3) can't set resource limits, or make the child end with the
 * daemon.
 */
static pid_t upgrade_check_vfork(const struct upgrade_check_setup *start)
{
	const pid_t pid = vfork(); /* NOLINT(bugprone-unsafe-functions) */

	if (pid == 0)
		upgrade_check_exec(start); /* NOLINT(clang-analyzer-unix.Vfork) */
	return pid;
}

/* Starts the child, with signals blocked until it resets the handlers. Return: its pid, or -1. */
static pid_t upgrade_check_spawn(const struct upgrade *upgrade, int state_fd, int output_fd)
{
	const struct upgrade_check_setup start = {
		.path = upgrade->env.path,
		.argv = upgrade_check_argv(upgrade->env.argv),
		.envp = upgrade_check_environment(),
		.state_fd = state_fd,
		.output_fd = output_fd,
	};
	sigset_t all, before;
	pid_t pid;
	int error;

	upgrade_close_on_exec();
	sigfillset(&all);
	sigprocmask(SIG_SETMASK, &all, &before);
	pid = upgrade_check_vfork(&start);
	error = errno;
	sigprocmask(SIG_SETMASK, &before, NULL);
	free(start.argv);
	free(start.envp);
	errno = error;
	return pid;
}

static bool upgrade_check_start(struct upgrade *upgrade)
{
	const struct timeval limit = {upgrade_check_limit_s(upgrade->server), 0};
	struct event_base *base = upgrade->server->base;
	const int state_fd = state_finish(upgrade, 0);
	int output_fd, pidfd;
	pid_t pid;

	if (state_fd < 0)
		return false;
	output_fd = memfd_create("redmutexd_check", MFD_CLOEXEC);
	pid = output_fd < 0 ? -1 : upgrade_check_spawn(upgrade, state_fd, output_fd);
	pidfd = pid > 0 ? process_open_pidfd(pid) : -1;
	if (pidfd < 0) {
		log_error("upgrade: cannot start %s for the compatibility check: %s" GOING_ON,
			  upgrade->env.path, strerror(errno));
		if (pid > 0) {
			kill(pid, SIGKILL);
			waitpid(pid, NULL, 0);
		}
		if (output_fd >= 0)
			close(output_fd);
		return false;
	}
	upgrade->state = UPGRADE_TRIAL;
	upgrade->pid = pid;
	upgrade->pidfd = pidfd;
	upgrade->output_fd = output_fd;
	event_assign(&upgrade->exit_event, base, pidfd, EV_READ, upgrade_check_exit_cb, upgrade);
	event_assign(&upgrade->limit_event, base, -1, 0, upgrade_check_limit_cb, upgrade);
	event_add(&upgrade->exit_event, NULL);
	event_add(&upgrade->limit_event, &limit);
	return true;
}

/* ------------------------------------------------------------------ executing the new program */

static bool has_list(const struct server *server)
{
	const struct session *session;

	TAILQ_FOREACH (session, &server->sessions, entry) {
		if (!TAILQ_EMPTY(&session->listings))
			return true;
	}
	return false;
}

/*
 * Executes the new program. Returns only on failure, and then the old program can continue. Signals
 * stay blocked meanwhile, so none is lost: whichever program continues reads them.
 */
static void execute(struct upgrade *upgrade)
{
	struct server *server = upgrade->server;
	struct sweeper sweeper = {0};
	int state_fd, error;
	char text[16];

	/* A LIST resumes at its position in the table, so rewrite all mutexes in that order. */
	if (has_list(server))
		state_begin(upgrade);
	state_fd = state_finish(upgrade, upgrade->since_us);
	if (state_fd < 0)
		return;
	history_flush(server->report.history);
	if (upgrade->env.leaving)
		upgrade->env.leaving(upgrade->env.arg, true);
	if (table_n_mutexes(server->table) + server->n_sessions >= SWEEPER_OBJECTS_MIN)
		sweeper_start(&sweeper);
	saver_pass_fds(upgrade->saver);
	fcntl(state_fd, F_SETFD, 0);
	snprintf(text, sizeof(text), "%d", state_fd);
	setenv(UPGRADE_VARIABLE, text, 1);
	execv(upgrade->env.path, upgrade->env.argv);
	error = errno;
	sweeper_stop(&sweeper);
	unsetenv(UPGRADE_VARIABLE);
	upgrade_close_on_exec();
	if (upgrade->env.leaving)
		upgrade->env.leaving(upgrade->env.arg, false);
	log_error("upgrade: cannot execute %s: %s" GOING_ON, upgrade->env.path, strerror(error));
}

/*
 * Would the upgrade's pause be short if it began now? The daemon has to write each mutex with an
 * open command during the pause, and all mutexes if a LIST is in progress. After waiting for
 * CALM_US, plus LIST_US for each mutex, this returns true anyway.
 */
static bool is_calm(struct upgrade *upgrade, unsigned n_commands)
{
	struct server *server = upgrade->server;
	const int64_t now_us = server_now_us(server);
	const int64_t n_mutexes = (int64_t)table_n_mutexes(server->table);

	upgrade->until_us = min_i64(upgrade->until_us, now_us + CALM_US + n_mutexes * LIST_US);
	return now_us >= upgrade->until_us ||
	       (n_commands <= TABLE_BATCH && table_next_us(server->table) > now_us &&
		!has_list(server));
}

static bool awaits_stores(const struct server *server, unsigned n_commands)
{
	return n_commands > table_n_checks(server->table) || !LIST_EMPTY(&server->report.queries) ||
	       !LIST_EMPTY(&server->report.job_calls) ||
	       shared_history_is_writing(server->report.shared_history);
}

static bool upgrade_step(struct server *server, bool has_more)
{
	struct upgrade *upgrade = server->upgrade;
	unsigned n_breaks;
	const unsigned n_commands = table_n_commands(server->table, &n_breaks);

	if (upgrade->state == UPGRADE_TRIAL)
		return false;
	if (upgrade->state == UPGRADE_ASKED) {
		/*
		 * Wait for the end of recovery: it compares each lock with its store, which would
		 * outdate the records that were written ahead.
		 */
		if (has_more || server_now_us(server) < table_recovered_us(server->table))
			return has_more;
		state_begin(upgrade);
		enter_writing(upgrade, UPGRADE_WRITING);
	}
	if ((upgrade->state != UPGRADE_QUIESCING && state_continue(upgrade)) || has_more)
		return true;
	if (upgrade->state == UPGRADE_WRITING) {
		if (!upgrade_check_start(upgrade))
			upgrade_cancel(server);
		return false;
	}
	if (upgrade->state == UPGRADE_AGREED) {
		/*
		 * Wait for open BREAKs: if the new program repeated one, it could break a newer
		 * lock.
		 */
		if (n_breaks > 0) {
			upgrade->until_us = CLOCK_NEVER;
			return false;
		}
		if (!is_calm(upgrade, n_commands))
			return false;
		upgrade->state = UPGRADE_QUIESCING;
		upgrade->since_us = server_now_us(server);
		upgrade->until_us = upgrade->since_us + QUIESCE_US;
		server_quiesce(server, true);
		shared_history_flush(server->report.shared_history);
	}
	if (awaits_stores(server, n_commands) && server_now_us(server) < upgrade->until_us)
		return false;
	log_queries_refuse(server);
	job_calls_refuse(server);
	execute(upgrade);
	upgrade_cancel(server);
	return true;
}

static int64_t upgrade_due_us(const struct server *server)
{
	const struct upgrade *upgrade = server->upgrade;

	return upgrade->state == UPGRADE_ASKED ? table_recovered_us(server->table)
					       : upgrade->until_us;
}

void upgrade_start(struct server *server, const struct upgrade_env *env)
{
	static const struct upgrade_hooks hooks = {upgrade_step, upgrade_due_us, upgrade_cancel};
	struct upgrade *upgrade;

	if (server->phase != SERVER_RUNNING) {
		log_warning("upgrade: request ignored because the daemon is stopping");
		return;
	}
	if (server->upgrade) {
		log_warning("upgrade: already in progress");
		return;
	}
	upgrade = xcalloc(1, sizeof(*upgrade));
	upgrade->server = server;
	upgrade->env = *env;
	upgrade->state = UPGRADE_ASKED;
	server->upgrade = upgrade;
	server->upgrade_hooks = &hooks;
	log_debug("upgrade: checking %s", env->path);
}

/* ------------------------------------------------------------------ in the new program */

/* Opens a store in memory in place of the configured one, so that the check sends no commands. */
static struct store *idle_store(const struct store_env *env, const struct store_settings *,
				struct store_listener *listener)
{
	static char url[] = "local:";
	const struct store_settings local = {.url = url};

	return store_open(env, &local, listener);
}

int upgrade_check_run(const struct server_env *env, struct conf *conf, int fd)
{
	struct server_env alone = *env;
	char why[256] = "";
	struct server *server;

	alone.open_store = idle_store;
	server = server_new(&alone, server_base_new(), conf);
	if (!server_load(server, fd, true, why, sizeof(why))) {
		fprintf(stderr, "%s\n", why);
		return EXIT_FAILURE;
	}
	printf("%s%s\n", ready_words, PACKAGE_VERSION);
	return fflush(stdout) == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}

/* Logs the previous program's version, and for how long the daemon has read no requests. */
static void log_pause(struct server *server, int fd)
{
	struct head_record head;

	if (head_record_find(&head, fd, "handover"))
		log_info("redmutexd " PACKAGE_VERSION
			 " took over from redmutexd %s with %u clients, after a pause of %lld us",
			 head.reader.program, server->n_sessions,
			 (long long)(server_now_us(server) -
				     record_number(&head.record, "since_us")));
	records_unmap(head.data, head.len);
}

int upgrade_journal(int fd, char **path)
{
	struct head_record head;
	int journal_fd;

	*path = head_record_find(&head, fd, "journal") ? record_text(&head.record, "path") : NULL;
	journal_fd = *path ? record_fd(&head.record, "fd") : -1;
	records_unmap(head.data, head.len);
	return journal_fd;
}

char *upgrade_conf(int fd)
{
	struct head_record head;
	char *text = head_record_find(&head, fd, "conf") ? record_text(&head.record, "text") : NULL;

	records_unmap(head.data, head.len);
	return text;
}

bool upgrade_finish(struct server *server, int fd)
{
	char why[256] = "";

	if (!server_load(server, fd, false, why, sizeof(why))) {
		log_error("upgrade: cannot load the previous daemon's state: %s", why);
		return false;
	}
	sweeper_collect(server->base);
	log_pause(server, fd);
	close(fd);
	return true;
}
