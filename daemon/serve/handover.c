/* SPDX-License-Identifier: MIT */
/* Replaces the program: checks the new one in a child, waits for open commands, and executes it. */
#include "config.h"

#include "serve/handover.h"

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
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "core/table_save.h"
#include "serve/call.h"
#include "serve/greeter.h"
#include "serve/handover_state.h"
#include "serve/passed.h"
#include "serve/session_output.h"
#include "serve/state.h"
#include "store/open.h"
#include "util/alloc.h"
#include "util/log.h"
#include "util/record.h"

#define MS_US INT64_C(1000)
/* The longest wait for open store commands. The new program repeats those that are left. */
#define DRAIN_US (200 * MS_US)

enum {
	TRIAL_SECONDS = 5,
	MUTEXES_A_SECOND = 10000,
	TRIAL_FD = 3,
	OUTPUT_SIZE = 4096,
};

/* The new program prints these words and its version if it can read the state. */
static const char ready_words[] = "ready to take over: redmutexd ";

/* A release as one number, without its patch level. */
#define RELEASE(major, minor) (1000 * (major) + (minor))

enum handover_state {
	HANDOVER_ASKED,	   /* the check starts at the end of the turn */
	HANDOVER_TRIAL,	   /* a child runs the new program, which checks the state */
	HANDOVER_AGREED,   /* the check succeeded; waits until no BREAK is open */
	HANDOVER_DRAINING, /* only PING and HELLO are answered */
};

struct handover {
	struct server *server;
	struct handover_env env;
	enum handover_state state;
	int64_t until_us; /* HANDOVER_DRAINING: when to stop waiting for open commands */
	int64_t since_us;
	unsigned long release; /* of the new program, once it has agreed: see RELEASE() */

	/* The child that runs the new program for the check. */
	pid_t pid; /* 0: none */
	int pidfd;
	int output_fd; /* an unnamed file for the child's output */
	struct event exit_event, limit_event;
	char output[OUTPUT_SIZE]; /* the beginning of the child's output, as a string */
};

/* ------------------------------------------------------------------ descriptors */

/* Lets the next program inherit these descriptors, but not those that libraries have opened. */
static void inherit_only(const struct handover_fds *fds)
{
	handover_close_on_exec();
	for (size_t i = 0; i < fds->n; i++)
		fcntl(fds->fds[i], F_SETFD, 0);
}

static void fds_free(const struct handover_fds *fds)
{
	if (fds->unread_fd > 0)
		close(fds->unread_fd);
	free(fds->fds);
}

/* The new program uses the saved configuration if the file has become invalid since the check. */
static void save_conf(const struct conf *conf, struct record_writer *w)
{
	char *text = conf_text(conf);

	if (!text)
		return;
	record_begin(w, "conf");
	record_put_text(w, "text", text);
	record_end(w);
	explicit_bzero(text, strlen(text));
	free(text);
}

/*
 * Writes the state to a memfd.
 * @since_us: when the daemon stopped reading requests; 0: the state is only for the check
 * Return: its descriptor, or a negative errno.
 */
static int state_open(struct server *server, struct handover_fds *fds, int64_t since_us)
{
	const bool rehearse = since_us == 0;
	struct greeter *greeter =
		rehearse ? NULL : greeter_new(server, table_n_mutexes(server->table));
	struct record_writer w = {0};
	int fd;

	record_use_file(&w);
	if (greeter) {
		w.pause = greeter_work;
		w.arg = greeter;
	}
	record_open(&w, PACKAGE_VERSION);
	record_begin(&w, "handover");
	record_put_number(&w, "since_us", since_us);
	record_end(&w);
	save_conf(server->conf, &w);
	server_save(server, &w, rehearse, fds);
	record_close(&w);
	fd = record_to_fd(&w);
	record_writer_deinit(&w);
	greeter_free(greeter);
	return fd;
}

/* Tells the next program from which descriptor to read the state. */
static void tell_state_fd(int fd)
{
	char text[16];

	snprintf(text, sizeof(text), "%d", fd);
	setenv(HANDOVER_VARIABLE, text, 1);
}

/* ------------------------------------------------------------------ the end of an attempt */

static void trial_end(struct handover *handover)
{
	if (!handover->pid)
		return;
	event_del(&handover->exit_event);
	event_del(&handover->limit_event);
	close(handover->pidfd);
	close(handover->output_fd);
	handover->pid = 0;
}

/* Kills the child and its children. */
static void trial_kill(struct handover *handover)
{
	const pid_t pid = handover->pid;

	if (!pid)
		return;
	kill(-pid, SIGKILL);
	kill(pid, SIGKILL);
	trial_end(handover);
	waitpid(pid, NULL, 0);
}

void handover_cancel(struct server *server)
{
	struct handover *handover = server->handover;

	if (!handover)
		return;
	trial_kill(handover);
	server->handover = NULL;
	if (handover->state == HANDOVER_DRAINING)
		server_drain(server, false);
	free(handover);
}

static void log_output(struct handover *handover)
{
	char *rest = handover->output, *line;

	while ((line = strsep(&rest, "\n"))) {
		if (*line)
			log_warning("upgrade: it says: %s", line);
	}
}

/* ------------------------------------------------------------------ the trial */

static void trial_read(struct handover *handover)
{
	const ssize_t n = pread(handover->output_fd, handover->output, OUTPUT_SIZE - 1, 0);

	handover->output[n > 0 ? n : 0] = '\0';
}

static unsigned long release_of(const char *version)
{
	char *rest;
	const unsigned long major = strtoul(version, &rest, 10);

	return RELEASE(major, *rest == '.' ? strtoul(rest + 1, NULL, 10) : 0);
}

static void trial_exit_cb(evutil_socket_t fd, short what, void *arg)
{
	struct handover *handover = arg;
	const char *words;
	int status = 0;

	(void)fd;
	(void)what;
	server_turn(handover->server);
	trial_read(handover);
	while (waitpid(handover->pid, &status, 0) < 0 && errno == EINTR)
		;
	trial_end(handover);
	words = strstr(handover->output, ready_words);
	if (WIFEXITED(status) && WEXITSTATUS(status) == 0 && words) {
		words += strlen(ready_words);
		log_info("upgrade: from redmutexd " PACKAGE_VERSION " to %.*s",
			 (int)strcspn(words, "\n"), words);
		handover->release = release_of(words);
		handover->state = HANDOVER_AGREED;
		return;
	}
	if (WIFSIGNALED(status))
		log_error("upgrade: %s was ended by signal %d when it was tried; going on with "
			  "redmutexd " PACKAGE_VERSION,
			  handover->env.path, WTERMSIG(status));
	else
		log_error("upgrade: %s can't take over, it exited with status %d when it was "
			  "tried; going on with redmutexd " PACKAGE_VERSION,
			  handover->env.path, WEXITSTATUS(status));
	log_output(handover);
	handover_cancel(handover->server);
}

/* The longest time for the check. A state with more mutexes takes longer to write and read. */
static int trial_limit_s(const struct server *server)
{
	return TRIAL_SECONDS + (int)(table_n_mutexes(server->table) / MUTEXES_A_SECOND);
}

static void trial_limit_cb(evutil_socket_t fd, short what, void *arg)
{
	struct handover *handover = arg;

	(void)fd;
	(void)what;
	server_turn(handover->server);
	if (pidfd_ended(handover->pidfd)) { /* the child has just ended, so use its result */
		trial_exit_cb(fd, what, handover);
		return;
	}
	trial_read(handover);
	log_error("upgrade: %s did not say within %d s whether it can take over; going on with "
		  "redmutexd " PACKAGE_VERSION,
		  handover->env.path, trial_limit_s(handover->server));
	log_output(handover);
	handover_cancel(handover->server);
}

/* Inserts --handover-check into argv. Return: to be freed. */
static char **trial_argv(char *const *argv)
{
	static char option[] = "--" HANDOVER_OPTION;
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
 * Runs in the child, while the parent serves clients. Writes the state as of the fork. Then
 * executes the new program, which inherits only two files: the state, and one for its output.
 */
static void trial_exec(const struct handover *handover, char **argv, int output_fd)
{
	const struct rlimit output_limit = {1 << 20, 1 << 20};
	struct sigaction action = {.sa_handler = SIG_DFL};
	struct handover_fds fds = {0};
	sigset_t none;
	int state_fd;

	for (int i = 1; i < NSIG; i++)
		sigaction(i, &action, NULL);
	setpgid(0, 0);
	prctl(PR_SET_PDEATHSIG, SIGKILL);
	dup2(output_fd, STDOUT_FILENO);
	dup2(output_fd, STDERR_FILENO);
	state_fd = state_open(handover->server, &fds, 0);
	if (state_fd < 0) {
		fprintf(stderr, "the state can't be written: %s\n", strerror(-state_fd));
		_exit(EXIT_FAILURE);
	}
	inherit_only(&(struct handover_fds){0});
	if (state_fd == TRIAL_FD)
		fcntl(TRIAL_FD, F_SETFD, 0);
	else
		dup2(state_fd, TRIAL_FD);
	tell_state_fd(TRIAL_FD);
	/* The parent logs the output. Only the parent notifies the service manager. */
	unsetenv("JOURNAL_STREAM");
	unsetenv("NOTIFY_SOCKET");
	sigemptyset(&none);
	sigprocmask(SIG_SETMASK, &none, NULL);
	/* The output is kept in memory, so limit its size. The new program writes no other file. */
	setrlimit(RLIMIT_FSIZE, &output_limit);
	execv(handover->env.path, argv);
	fprintf(stderr, "%s: %s\n", handover->env.path, strerror(errno));
	_exit(127);
}

/* Starts the child. Signals are blocked until it has reset its handlers. Return: its pid, or -1. */
static pid_t trial_fork(const struct handover *handover, int output_fd)
{
	char **argv = trial_argv(handover->env.argv);
	sigset_t all, before;
	pid_t pid;
	int error;

	sigfillset(&all);
	sigprocmask(SIG_SETMASK, &all, &before);
	pid = fork();
	if (pid == 0)
		trial_exec(handover, argv, output_fd);
	error = errno;
	sigprocmask(SIG_SETMASK, &before, NULL);
	free(argv);
	errno = error;
	return pid;
}

static void trial_watch(struct handover *handover)
{
	const struct timeval limit = {trial_limit_s(handover->server), 0};
	struct event_base *base = handover->server->base;

	event_assign(&handover->exit_event, base, handover->pidfd, EV_READ, trial_exit_cb,
		     handover);
	event_assign(&handover->limit_event, base, -1, 0, trial_limit_cb, handover);
	event_add(&handover->exit_event, NULL);
	event_add(&handover->limit_event, &limit);
	handover->state = HANDOVER_TRIAL;
}

static bool trial_start(struct handover *handover)
{
	const int output_fd = memfd_create("redmutexd_trial", MFD_CLOEXEC);
	const pid_t pid = output_fd < 0 ? -1 : trial_fork(handover, output_fd);

	if (pid > 0) {
		handover->pidfd = (int)syscall(SYS_pidfd_open, pid, 0);
		if (handover->pidfd >= 0) {
			handover->pid = pid;
			handover->output_fd = output_fd;
			trial_watch(handover);
			return true;
		}
		kill(pid, SIGKILL);
		waitpid(pid, NULL, 0);
	}
	log_error("upgrade: can't try %s: %s; going on with redmutexd " PACKAGE_VERSION,
		  handover->env.path, strerror(errno));
	if (output_fd >= 0)
		close(output_fd);
	return false;
}

/* ------------------------------------------------------------------ its execution */

/* Answers each open WAIT with the error that a release without this verb has for it. */
static void end_waits(struct server *server)
{
	struct session *session;
	struct call *call;

	TAILQ_FOREACH (session, &server->sessions, entry) {
		TAILQ_FOREACH (call, &session->calls, entry) {
			if (call->verb != VERB_WAIT || !call->open)
				continue;
			session_error(session, call_tag(call), PROTO_E_UNKNOWN_COMMAND,
				      "the daemon goes back to a release that has no WAIT");
			call_answered(call);
			request_cancel(&call->request);
		}
	}
}

/*
 * Executes the new program. Returns only on failure, and then the old program can go on. Signals
 * stay blocked meanwhile, so the program that goes on receives them.
 */
static void execute(struct handover *handover)
{
	struct handover_fds fds = {0};
	int state_fd = state_open(handover->server, &fds, handover->since_us), error;

	if (state_fd < 0) {
		log_error("upgrade: can't write the state: %s; going on with "
			  "redmutexd " PACKAGE_VERSION,
			  strerror(-state_fd));
		fds_free(&fds);
		return;
	}
	if (handover->env.leaving)
		handover->env.leaving(handover->env.arg, true);
	inherit_only(&fds);
	fcntl(state_fd, F_SETFD, 0);
	tell_state_fd(state_fd);
	execv(handover->env.path, handover->env.argv);
	error = errno;
	unsetenv(HANDOVER_VARIABLE);
	handover_close_on_exec();
	close(state_fd);
	fds_free(&fds);
	if (handover->env.leaving)
		handover->env.leaving(handover->env.arg, false);
	log_error("upgrade: can't execute %s: %s; going on with redmutexd " PACKAGE_VERSION,
		  handover->env.path, strerror(error));
}

void handover_start(struct server *server, const struct handover_env *env)
{
	struct handover *handover;

	if (server->phase != SERVER_RUNNING) {
		log_warning("upgrade: the daemon stops; nothing is replaced");
		return;
	}
	if (server->handover) {
		log_warning("upgrade: one is under way already");
		return;
	}
	handover = xcalloc(1, sizeof(*handover));
	handover->server = server;
	handover->env = *env;
	handover->state = HANDOVER_ASKED;
	server->handover = handover;
	log_debug("upgrade: trying %s", env->path);
}

bool handover_step(struct server *server, bool has_more)
{
	struct handover *handover = server->handover;
	unsigned n_breaks, n_commands;

	if (handover->state != HANDOVER_TRIAL && has_more)
		return true;
	/*
	 * After an upgrade, all locks are compared with their stores. That writes to most pages,
	 * which is slow after a fork. So fork for the check only when all locks are compared.
	 */
	if (handover->state == HANDOVER_ASKED &&
	    server_now_us(server) < table_recovered_us(server->table))
		return false;
	if (handover->state == HANDOVER_ASKED && !trial_start(handover))
		handover_cancel(server);
	if (handover != server->handover || handover->state == HANDOVER_TRIAL)
		return false;

	n_commands = table_n_commands(server->table, &n_breaks);
	if (handover->state == HANDOVER_AGREED) {
		/* Wait for a BREAK: repeated by the new program, it could break another lock. */
		if (n_breaks > 0)
			return false;
		handover->state = HANDOVER_DRAINING;
		handover->since_us = server_now_us(server);
		handover->until_us = handover->since_us + DRAIN_US;
		server_drain(server, true);
		if (handover->release < RELEASE(0, 3)) {
			end_waits(server);
			return true; /* the next turn delivers the answers of the core */
		}
	}
	if (n_commands > 0 && server_now_us(server) < handover->until_us)
		return false;
	execute(handover);
	handover_cancel(server);
	return true;
}

int64_t handover_due_us(const struct server *server)
{
	const struct handover *handover = server->handover;

	if (handover->state == HANDOVER_ASKED)
		return table_recovered_us(server->table);
	return handover->state == HANDOVER_DRAINING ? handover->until_us : CLOCK_NEVER;
}

/* ------------------------------------------------------------------ in the new program */

/* Opens a store in memory in place of the configured one, so that the check sends no commands. */
static struct store *idle_store(const struct store_env *env, const struct store_settings *settings,
				struct store_listener *listener)
{
	static char url[] = "local:";
	const struct store_settings local = {.url = url};

	(void)settings;
	return store_open(env, &local, listener);
}

int handover_check(const struct server_env *env, struct conf *conf, int fd)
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

/*
 * Finds the first record of that type. Searches only the records before the first `store`.
 * Return: the mapped state, to which the record points, for records_unmap(); NULL: none.
 */
static char *find_record(int fd, const char *type, struct record_reader *reader,
			 struct record *record, size_t *len)
{
	char *data = records_map(fd, len);

	if (data && record_reader_begin(reader, data, *len)) {
		while (record_next(reader, record) && !record_is(record, "store")) {
			if (record_is(record, type))
				return data;
		}
	}
	records_unmap(data, *len);
	return NULL;
}

/* Logs for how long no requests were read, and the previous program's version. */
static void log_pause(struct server *server, int fd)
{
	struct record_reader reader;
	struct record record;
	size_t len;
	char *data = find_record(fd, "handover", &reader, &record, &len);

	if (!data)
		return;
	log_info("redmutexd " PACKAGE_VERSION
		 " goes on for redmutexd %s with %u clients, after a pause of %lld us",
		 reader.program, server->n_sessions,
		 (long long)(server_now_us(server) - record_number(&record, "since_us")));
	records_unmap(data, len);
}

int handover_journal(int fd, char **path)
{
	struct record_reader reader;
	struct record record;
	size_t len;
	char *data = find_record(fd, "journal", &reader, &record, &len);
	int journal_fd;

	*path = data ? record_text(&record, "path") : NULL;
	if (!*path)
		return -1;
	journal_fd = (int)record_number_within(&record, "fd", STDERR_FILENO + 1, INT32_MAX, -1);
	records_unmap(data, len);
	return journal_fd;
}

char *handover_conf(int fd)
{
	struct record_reader reader;
	struct record record;
	size_t len;
	char *data = find_record(fd, "conf", &reader, &record, &len), *text;

	if (!data)
		return NULL;
	text = record_text(&record, "text");
	records_unmap(data, len);
	return text;
}

bool handover_finish(struct server *server, int fd)
{
	char why[256] = "";

	if (!server_load(server, fd, false, why, sizeof(why))) {
		log_error("upgrade: can't go on with the state of the previous program: %s", why);
		return false;
	}
	log_pause(server, fd);
	close(fd);
	return true;
}
