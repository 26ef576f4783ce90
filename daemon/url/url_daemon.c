/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "url/url_daemon.h"

#include <errno.h>
#include <fnmatch.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/signalfd.h>
#include <sysexits.h>
#include <unistd.h>

#include "core/state/view.h"
#include "core/verbs/goodbye.h"
#include "process/background.h"
#include "process/clock.h"
#include "process/core_dumps.h"
#include "process/random.h"
#include "process/signals.h"
#include "proto/basics.h"
#include "proto/error_texts.h"
#include "serve/report/shared_history.h"
#include "serve/state.h"
#include "server.h"
#include "server_stop.h"
#include "store/open.h"
#include "url/control.h"
#include "url/doorbell.h"
#include "url/first_login.h"
#include "url/outer_job.h"
#include "url/zombies.h"
#include "util/alloc.h"
#include "util/log.h"

constexpr int IDLE_S = 10;

struct url_daemon {
	struct control control;
	struct doorbell doorbell;
	struct first_login login;
	struct outer_jobs outer_jobs;
	struct server *server;
	char log_warning[512];		/* the problem with log_file; "": none */
	char start_directory[PATH_MAX]; /* the working directory of the starter; "": not known */
	struct event signal_event, exit_timer;
	uint64_t n_visits;   /* clients and starters so far, as of the start of exit_timer */
	bool has_served;     /* a login has succeeded */
	bool is_terminating; /* a signal has asked the daemon to exit */
	int64_t unneeded_us; /* if is_terminating: since when nobody needs it; 0: somebody does */
};

/* ------------------------------------------------------------------ the end */

/* True if a lock is held, or a position is kept. A cooldown needs no daemon. */
static bool has_locks(struct server *server)
{
	struct table_cursor cursor;
	const struct mutex *mutex;
	bool has_any = false;

	table_cursor_open(server->table, &cursor);
	while (!has_any && (mutex = table_cursor_next(&cursor)))
		has_any = view_state(mutex) != MUTEX_FREE || view_n_waiters(mutex) > 0;
	table_cursor_close(&cursor);
	return has_any;
}

static bool has_unconfirmed(struct server *server)
{
	struct table_cursor cursor;
	const struct mutex *mutex;
	bool has_any = false;

	table_cursor_open(server->table, &cursor);
	while (!has_any && (mutex = table_cursor_next(&cursor)))
		has_any = goodbye_has_unconfirmed(mutex);
	table_cursor_close(&cursor);
	return has_any;
}

static bool is_needed(const struct url_daemon *daemon)
{
	struct server *server = daemon->server;

	if (server->n_sessions > 0 || server->holders.owners || !daemon->login.is_over)
		return true;
	/* Detached locks stay in the store. Only EXTEND needs their daemon. */
	return !daemon->is_terminating && has_locks(server);
}

/* True if the daemon has a reason to stay, although no client needs it. */
static bool must_stay(const struct url_daemon *daemon)
{
	if (daemon->is_terminating)
		return false;
	return shared_history_has_backlog(daemon->server->report.shared_history) ||
	       zombies_prevent_exit();
}

/*
 * A daemon that must stay logs in again for its next starter. So in an outage, that client gets the
 * same error as from a new daemon.
 */
static void retire(struct url_daemon *daemon)
{
	if (daemon->has_served && (is_needed(daemon) || must_stay(daemon))) {
		control_forget_verdict(&daemon->control);
		return;
	}
	control_close(&daemon->control);
	server_stop(daemon->server);
}

static void exit_cb(evutil_socket_t, short, void *arg)
{
	struct url_daemon *daemon = arg;

	server_tick(daemon->server);
	/* If the daemon stays, plan_exit() starts this timer again. */
	if (!is_needed(daemon))
		retire(daemon);
}

/* After a signal, cleanups get as much time as in a client's goodbye. */
static struct timeval exit_delay(struct url_daemon *daemon)
{
	const int64_t now_us = server_now_us(daemon->server);
	int64_t left_us = 0;

	if (!daemon->is_terminating)
		return (struct timeval){.tv_sec = IDLE_S};
	if (!daemon->unneeded_us)
		daemon->unneeded_us = now_us;
	if (has_unconfirmed(daemon->server))
		left_us = max_i64(daemon->unneeded_us + PROTO_GOODBYE_MS * MS_US - now_us, 0);
	return (struct timeval){left_us / SECOND_US, left_us % SECOND_US};
}

static void plan_exit(struct url_daemon *daemon)
{
	const uint64_t n_visits = server_n_accepted(daemon->server) + daemon->control.n_served;

	if (daemon->server->phase != SERVER_RUNNING || is_needed(daemon)) {
		daemon->unneeded_us = 0;
		evtimer_del(&daemon->exit_timer);
	} else if (daemon->is_terminating || n_visits != daemon->n_visits ||
		   !evtimer_pending(&daemon->exit_timer, NULL)) {
		const struct timeval delay = exit_delay(daemon);

		daemon->n_visits = n_visits;
		evtimer_add(&daemon->exit_timer, &delay);
	}
}

static void signal_cb(evutil_socket_t fd, short, void *arg)
{
	struct url_daemon *daemon = arg;
	struct signalfd_siginfo info;

	if (read(fd, &info, sizeof(info)) == sizeof(info))
		daemon->is_terminating = true;
}

/*
 * Return: a signalfd, or -1 with errno set. SIGUSR1 and SIGUSR2 stay blocked, and have no effect.
 */
static int open_signals(void)
{
	sigset_t set;

	sigemptyset(&set);
	sigaddset(&set, SIGHUP);
	sigaddset(&set, SIGINT);
	sigaddset(&set, SIGQUIT);
	sigaddset(&set, SIGTERM);
	sigprocmask(SIG_BLOCK, &set, NULL);
	return signalfd(-1, &set, SFD_NONBLOCK | SFD_CLOEXEC);
}

/* ------------------------------------------------------------------ the start */

struct warnings {
	char lines[sizeof(((struct url_daemon_reply *)0)->warnings)];
};

static void add_warning(struct warnings *warnings, const char *text)
{
	const size_t len = strlen(warnings->lines);

	snprintf(warnings->lines + len, sizeof(warnings->lines) - len, "%s\n", text);
}

/* Short jobs start a daemon each time, so they see only the warnings that are worth repeating. */
static void add_store_warning(void *arg, enum store_warning kind, const char *text)
{
	if (kind == STORE_WARNING_EVICTION || kind == STORE_WARNING_NO_PUBSUB)
		add_warning(arg, text);
}

static void logged_in(struct first_login *login, const char *failure)
{
	struct url_daemon *daemon = container_of(login, struct url_daemon, login);
	struct control *control = &daemon->control;
	const struct conf *conf = daemon->server->conf;
	struct warnings warnings = {""};

	if (failure) {
		control_decide(control, URL_DAEMON_FAILED, failure, "");
		retire(daemon);
		return;
	}
	daemon->has_served = true;
	for (size_t i = 0; i < conf->n_warnings; i++)
		add_warning(&warnings, conf->warnings[i].text);
	if (*daemon->log_warning)
		add_warning(&warnings, daemon->log_warning);
	store_warnings(login->store, add_store_warning, &warnings);
	control_decide(control, URL_DAEMON_READY, control->files.clients, warnings.lines);
}

/* Answers the starter with the first error of the URL. An earlier warning with a remedy is the
 * likely cause, and takes its place. @arg: the control socket */
static void report_invalid(void *arg, const char *, int, const char *text)
{
	struct control *control = arg;
	char *message;

	if (control->first_fd < 0)
		return;
	if (strncmp(text, CONF_WARNING, strlen(CONF_WARNING)) == 0) {
		if (!strstr(text, PROTO_TEXT_HINT))
			return;
		text += strlen(CONF_WARNING);
	}
	if (strncmp(text, "url: ", strlen("url: ")) == 0)
		text += strlen("url: ");
	message = xasprintf("invalid URL: %s", text);
	control_decide(control, URL_DAEMON_INVALID, message, "");
	free(message);
}

static void report_no_socket(struct control *control, int error)
{
	char *message = xasprintf("cannot create a socket beside %s: %s", control->files.control,
				  strerror(error));

	control_decide(control, URL_DAEMON_FAILED, message, "");
	free(message);
}

/* server_env.after_tick */
static void plan(void *arg)
{
	struct url_daemon *daemon = arg;

	if (daemon->login.is_over && control_has_waiting_starter(&daemon->control))
		first_login_repeat(&daemon->login);
	else if (!daemon->login.is_over && control_is_abandoned(&daemon->control))
		first_login_give_up(&daemon->login);
	else if (daemon->server->n_sessions > 0)
		outer_jobs_plan(&daemon->outer_jobs);
	plan_exit(daemon);
}

/* @conf, @listen_fd, @signal_fd: taken over */
static void serve(struct url_daemon *daemon, struct conf *conf, int listen_fd, int signal_fd)
{
	const struct server_env env = {
		.clock = boot_clock(),
		.entropy = fresh_entropy(),
		.open_store = store_open,
		.listen_fd = listen_fd,
		.is_single_user = true,
		.is_for_url = true,
		.user_fd = -1,
		.after_tick = plan,
		.arg = daemon,
	};
	struct event_base *base = server_base_new();

	conf_set_socket(conf, daemon->control.files.clients, "");
	daemon->server = server_new(&env, base, conf);
	evtimer_assign(&daemon->exit_timer, base, exit_cb, daemon);
	event_assign(&daemon->signal_event, base, signal_fd, EV_READ | EV_PERSIST, signal_cb,
		     daemon);
	event_add(&daemon->signal_event, NULL);
	outer_jobs_init(&daemon->outer_jobs, daemon->server);
	control_start(&daemon->control, daemon->server, &daemon->login);
	doorbell_open(&daemon->doorbell, &daemon->control);
	daemon->login.done = logged_in;
	first_login_start(&daemon->login, daemon->server);
	if (server_listen(daemon->server) == 0)
		server_run(daemon->server);

	control_close(&daemon->control);
	first_login_stop(&daemon->login);
	doorbell_close(&daemon->doorbell);
	outer_jobs_deinit(&daemon->outer_jobs);
	server_free(daemon->server);
	first_login_deinit(&daemon->login);
	event_del(&daemon->signal_event);
	close(signal_fd);
	evtimer_del(&daemon->exit_timer);
	event_base_free(base);
	libevent_global_shutdown();
}

/*
 * Return: the value of log_file if other programs take it for a keyword; otherwise NULL. The client
 * has put its working directory before it.
 */
static const char *find_log_keyword(const char *directory, const char *path)
{
	static const char *const keywords[] = {"-",  "stderr", "stdout", "syslog",
					       "no", "none",   "off",	 "false"};
	const size_t len = strcmp(directory, "/") == 0 ? 0 : strlen(directory);

	if (strncmp(path, directory, len) != 0 || path[len] != '/')
		return NULL;
	for (size_t i = 0; i < ARRAY_SIZE(keywords); i++)
		if (strcasecmp(path + len + 1, keywords[i]) == 0)
			return path + len + 1;
	return NULL;
}

/* Locks matter more than their log, so a failure is only a warning. */
static void open_log(struct url_daemon *daemon, const char *path)
{
	/* The daemon outlives the client that starts it, and so must not keep that client's output.
	 */
	static const char *const own_streams[] = {"/dev/std*", "/dev/fd/*", "/proc/self/fd/*"};
	const char *keyword = find_log_keyword(daemon->start_directory, path);
	const char *problem = NULL;
	int error;

	for (size_t i = 0; i < ARRAY_SIZE(own_streams); i++)
		if (fnmatch(own_streams[i], path, 0) == 0)
			problem = "the daemon has no output of its own; hint: in a container, use "
				  "log_file=/proc/1/fd/2";
	if (!problem && (error = log_to_file(path)) < 0)
		problem = strerror(-error);
	if (keyword)
		snprintf(daemon->log_warning, sizeof(daemon->log_warning),
			 "log_file=%s names the file '%.300s'; hint: remove the parameter, or in a "
			 "container use log_file=/proc/1/fd/2",
			 keyword, path);
	else if (problem)
		snprintf(daemon->log_warning, sizeof(daemon->log_warning),
			 "cannot log to '%.300s': %s", path, problem);
	if (!problem)
		log_set_level(LOG_LEVEL_INFO);
}

/* Return: the exit status. */
static int configure_and_serve(struct url_daemon *daemon, int signal_fd)
{
	struct control *control = &daemon->control;
	const struct url_target *target = &control->first.target;
	struct conf *conf;
	int listen_fd;

	if (target->cert_file[0])
		setenv("SSL_CERT_FILE", target->cert_file, 1);
	if (target->cert_dir[0])
		setenv("SSL_CERT_DIR", target->cert_dir, 1);
	conf = conf_load_url(target->url, report_invalid, control);
	if (!conf)
		return EX_CONFIG;
	if (conf->log_file)
		open_log(daemon, conf->log_file);
	socket_files_sweep(&control->files);
	listen_fd = socket_files_listen(&control->files, fresh_entropy());
	if (listen_fd < 0) {
		report_no_socket(control, -listen_fd);
		conf_free(conf);
		return EX_OSERR;
	}
	serve(daemon, conf, listen_fd, signal_fd);
	return daemon->has_served ? EXIT_SUCCESS : EX_UNAVAILABLE;
}

int url_daemon_run(void)
{
	static struct url_daemon daemon;
	int signal_fd, status = EX_OSERR;

	signals_block();
	if (!control_init(&daemon.control, STDIN_FILENO)) {
		fputs("redmutexd: --" URL_DAEMON_OPTION
		      " is for clients, which start it by themselves\n"
		      "hint: set REDMUTEX_URL, and use redmutex or a library\n",
		      stderr);
		return EX_NOINPUT;
	}
	if (!getcwd(daemon.start_directory, sizeof(daemon.start_directory)))
		daemon.start_directory[0] = '\0';
	background_detach();
	core_dumps_init();
	core_dumps_forbid(); /* any client may send a URL with a password */
	log_set_level(LOG_LEVEL_WARNING);
	log_serve();
	signal_fd = open_signals();
	if (signal_fd >= 0 && control_read_first(&daemon.control))
		status = configure_and_serve(&daemon, signal_fd);
	control_close(&daemon.control);
	return status;
}
