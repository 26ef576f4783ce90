/* SPDX-License-Identifier: MIT */
/* redmutexd: handles options, signals and the service manager, and sets up the server. */
#include "config.h"

#include <errno.h>
#include <event2/event.h>
#include <fcntl.h>
#include <getopt.h>
#include <libgen.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/auxv.h>
#include <sys/random.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <sysexits.h>
#include <time.h>
#include <unistd.h>

#ifdef HAVE_LIBSYSTEMD
#include <systemd/sd-daemon.h>
#else
/* There is no service manager to talk to. */
#define SD_LISTEN_FDS_START 3
#define sd_notify(unset, state) ((void)(state))
#define sd_watchdog_enabled(unset, us) (*(us) = 0, 0)
#define sd_listen_fds(unset) 0
#define sd_is_socket(fd, family, type, listening) 0
#endif

#include "common/input.h"

#include "as_service.h"
#include "conf/conf.h"
#include "core/mistake.h"
#include "journal/journal.h"
#include "server.h"
#include "store/open.h"
#include "unknown_users.h"
#include "upgrade/handover.h"
#include "user/daemon.h"
#include "user/singleton.h"
#include "user/slots.h"
#include "user/state.h"
#include "util/alloc.h"
#include "util/keyed_hash.h"
#include "util/log.h"

#define DEFAULT_CONF SYSCONFDIR "/redmutexd.ini"

enum {
	OTHER_DESCRIPTORS = 256, /* in addition to those for clients and watched processes */
	USER_EXIT_IDLE_S = 300,	 /* the default of --exit-idle-time with --user */
	IDLE_CHECKS = 5,	 /* how often idle_cb() runs within --exit-idle-time */
};

struct program {
	const char *conf_path; /* NULL: the user's own, with --user */
	bool is_of_user;
	bool is_starting; /* the configuration is read for a start or an upgrade */
	int listen_fd;	  /* from the service manager; -1: none */
	int user_fd;	  /* the abstract socket of --user; -1: none, or an upgrade passes it on */
	int exit_idle_s;  /* 0: never */
	struct event_base *base;
	struct server *server;
	struct event *signals;
	struct unknown_users unknown_users;
	struct event *watchdog; /* NULL: the service manager wants none */
	struct event *idle;	/* NULL: the daemon does not end by itself */
	unsigned n_idle_checks; /* consecutive checks that found the daemon unused */
	uint64_t n_accepted;	/* server_n_accepted() at the last idle check */
	struct handover_env handover;
	int handover_fd;  /* the previous program's state; -1: none */
	bool has_mutexes; /* the configuration in use has a [mutex] section */
};

/* ------------------------------------------------------------------ time and random bytes */

static int64_t now_us(clockid_t id)
{
	struct timespec now;

	clock_gettime(id, &now);
	return (int64_t)now.tv_sec * 1000000 + now.tv_nsec / 1000;
}

static int64_t boottime_now_us(struct clock *clock)
{
	(void)clock;
	return now_us(CLOCK_BOOTTIME);
}

/* Return: a timer that calls @function every @us microseconds, with @program as its argument. */
static struct event *repeat(struct program *program, event_callback_fn function, uint64_t us)
{
	const struct timeval period = {(time_t)(us / 1000000), (suseconds_t)(us % 1000000)};
	struct event *timer = event_new(program->base, -1, EV_PERSIST, function, program);

	event_add(timer, &period);
	return timer;
}

/* Random bytes, taken from the kernel in blocks. */
struct random {
	struct entropy entropy;
	unsigned char block[256]; /* getrandom(2) fills up to 256 bytes despite signals */
	size_t left;
};

static void random_fill(struct entropy *entropy, void *buf, size_t size)
{
	struct random *random = container_of(entropy, struct random, entropy);
	unsigned char *out = buf;

	while (size > 0) {
		size_t n;

		if (random->left == 0) {
			if (getrandom(random->block, sizeof(random->block), 0) !=
			    sizeof(random->block)) {
				log_error("getrandom: %s", strerror(errno));
				abort();
			}
			random->left = sizeof(random->block);
		}
		n = size < random->left ? size : random->left;
		memcpy(out, random->block + sizeof(random->block) - random->left, n);
		memset(random->block + sizeof(random->block) - random->left, 0, n);
		random->left -= n;
		out += n;
		size -= n;
	}
}

static struct clock boottime = {.now_us = boottime_now_us};
static struct random chance = {.entropy = {.fill = random_fill}};

static void seed_hashes(void)
{
	unsigned char key[KEYED_HASH_KEY];

	random_fill(&chance.entropy, key, sizeof(key));
	keyed_hash_seed(key);
	explicit_bzero(key, sizeof(key));
}

/* ------------------------------------------------------------------ the service manager */

static void notify_reloading(void)
{
	char state[64];

	snprintf(state, sizeof(state), "RELOADING=1\nMONOTONIC_USEC=%lld",
		 (long long)now_us(CLOCK_MONOTONIC));
	sd_notify(0, state);
}

static void watchdog_feed(const struct program *program)
{
	if (program->watchdog)
		sd_notify(0, "WATCHDOG=1");
}

static void watchdog_cb(evutil_socket_t fd, short what, void *arg)
{
	struct program *program = arg;

	(void)fd;
	(void)what;
	server_tick(program->server);
	watchdog_feed(program);
}

/* Starts the watchdog's timer, and feeds it at once: an upgrade may have left it unfed. */
static void watchdog_start(struct program *program)
{
	uint64_t us;

	if (sd_watchdog_enabled(0, &us) <= 0)
		return;
	program->watchdog = repeat(program, watchdog_cb, us / 2);
	watchdog_feed(program);
}

/* Return: the socket from the service manager; -1: none; -2: it has passed unusable descriptors. */
static int inherited_socket(void)
{
	int n = sd_listen_fds(1);

	if (n <= 0)
		return -1;
	if (n == 1 && sd_is_socket(SD_LISTEN_FDS_START, AF_UNIX, SOCK_STREAM, 1) > 0)
		return SD_LISTEN_FDS_START;
	log_error("%d sockets were handed over; one listening Unix stream socket is expected", n);
	return -2;
}

/* Warns if the socket of systemd has another mode or group than the configuration says. */
static void check_inherited_socket(int fd, const struct conf *conf)
{
	struct sockaddr_un address = {.sun_path = ""};
	socklen_t size = sizeof(address) - 1;
	struct stat file;

	if (getsockname(fd, (struct sockaddr *)&address, &size) < 0 ||
	    stat(address.sun_path, &file) < 0)
		return;
	if ((file.st_mode & 0777) != conf->socket_mode &&
	    conf->socket_mode != 0660) /* the default */
		log_warning("socket_mode has no effect on the socket of systemd, which has mode "
			    "%04o: set SocketMode= with: systemctl edit redmutexd.socket",
			    (unsigned)(file.st_mode & 0777));
	if (conf->socket_group.is_known && file.st_gid != conf->socket_group.id)
		log_warning("socket_group has no effect on the socket of systemd: set SocketGroup= "
			    "with: systemctl edit redmutexd.socket");
}

/* ------------------------------------------------------------------ configuration */

/* Shows a fault on the terminal. @arg: CONF_WARNING for a warning, else NULL */
static void print_conf_error(void *arg, const char *file, int line, const char *text)
{
	char name[4096], number[16] = "";
	const char *kind = arg ? arg : "";

	if (line > 0)
		snprintf(number, sizeof(number), ":%d", line);
	fprintf(stderr, "%s%s: %s%s\n", text_visible(file, name, sizeof(name)), number, kind, text);
}

/* As print_conf_error(), but to the log. */
static void log_conf_error(void *arg, const char *file, int line, const char *text)
{
	const enum log_level level = arg ? LOG_LEVEL_WARNING : LOG_LEVEL_ERROR;

	if (line > 0)
		log_write(level, NULL, "%s:%d: %s", file, line, text);
	else
		log_write(level, NULL, "%s: %s", file, text);
}

static void report_warnings(const struct conf *conf, conf_error_fn *report)
{
	static char kind[] = CONF_WARNING;

	for (size_t i = 0; i < conf->n_warnings; i++)
		report(kind, conf->warnings[i].file, conf->warnings[i].line,
		       conf->warnings[i].text);
}

static const char *conf_name(const struct program *program)
{
	return program->conf_path ? program->conf_path : "~/.config/redmutexd.ini";
}

/*
 * Reads the configuration. A file without mutexes is a fault if the configuration in use has some:
 * a full disk or an interrupted copy may have truncated the file. Return: NULL after a fault.
 */
static struct conf *load_conf(struct program *program, conf_error_fn *fault)
{
	struct conf *conf;

	if (program->is_of_user)
		conf = user_daemon_load(program->conf_path, fault);
	else if (program->is_starting)
		conf = conf_load_early(program->conf_path, fault, NULL);
	else
		conf = conf_load(program->conf_path, fault, NULL);
	if (!conf)
		return NULL;
	if (conf->n_mutexes == 0 && program->has_mutexes) {
		fault(NULL, conf_name(program), 0,
		      "there is no [mutex] section any more: restart the daemon if that is meant");
		conf_free(conf);
		return NULL;
	}
	program->has_mutexes = conf->n_mutexes > 0;
	if (program->is_of_user)
		user_slots_apply(conf);
	return conf;
}

/* Raises RLIMIT_NOFILE to the number of descriptors that max_clients may need. */
static void raise_limit(const struct conf *conf)
{
	const rlim_t want = (rlim_t)conf->max_clients + OTHER_DESCRIPTORS;
	struct rlimit limit;

	if (getrlimit(RLIMIT_NOFILE, &limit) < 0 || limit.rlim_cur >= want)
		return;
	limit.rlim_cur = limit.rlim_max < want ? limit.rlim_max : want;
	if (setrlimit(RLIMIT_NOFILE, &limit) < 0 || limit.rlim_cur < want)
		log_warning("%llu file descriptors are allowed, and max_clients = %u may need %llu",
			    (unsigned long long)limit.rlim_cur, conf->max_clients,
			    (unsigned long long)want);
}

/* The first fault of the last reload of a user's own daemon; "": there was none. */
static char first_error[512];

/* @conf: taken over */
static void apply_config(struct program *program, struct conf *conf)
{
	first_error[0] = '\0';
	report_warnings(conf, log_conf_error);
	raise_limit(conf);
	unknown_users_watch(&program->unknown_users, conf);
	server_reload(program->server, conf);
}

static void reload(struct program *program)
{
	struct conf *conf;

	notify_reloading();
	conf = load_conf(program, log_conf_error);
	if (conf) {
		apply_config(program, conf);
	} else {
		server_reload_failed(program->server);
		log_error("%s is not taken over; the daemon goes on with what it had",
			  conf_name(program));
	}
	sd_notify(0, "READY=1");
}

static void save_first_error(void *arg, const char *file, int line, const char *text)
{
	log_conf_error(arg, file, line, text);
	if (!first_error[0] && strncmp(text, CONF_WARNING, strlen(CONF_WARNING)) != 0)
		snprintf(first_error, sizeof(first_error), line > 0 ? "%s:%d: %s" : "%s%.0d: %s",
			 file, line, text);
}

/*
 * Reloads the configuration of a user's own daemon if the file has changed. Called before each
 * client is accepted, since nobody sends such a daemon a SIGHUP. Nobody reads its log either, so
 * each client is told of a fault, as if it had tried to start the daemon. Held locks stay held.
 * Return: the fault for the client; NULL: none
 */
static const char *reload_changed(void *arg)
{
	struct program *program = arg;
	struct conf *conf;

	if (user_daemon_is_outdated(program->conf_path)) {
		first_error[0] = '\0';
		conf = load_conf(program, save_first_error);
		if (conf)
			apply_config(program, conf);
	}
	return first_error[0] ? first_error : NULL;
}

/* Called for the verb SLOTS in a user's own daemon. */
static bool set_slots(void *arg, const char *name, unsigned n_slots, char *why, size_t size)
{
	struct program *program = arg;
	struct conf *conf = load_conf(program, save_first_error);
	const bool is_set = conf && user_slots_set(conf, name, n_slots, why, size);

	if (!conf)
		snprintf(why, size, "%s", first_error);
	conf_free(conf);
	if (is_set)
		reload(program);
	return is_set;
}

/*
 * Called when an unknown user or group of the configuration has become known. Reloads the saved
 * text of that configuration, not the file, which may have been edited since.
 */
static void user_known(void *arg, const char *conf_text)
{
	struct program *program = arg;
	struct conf *conf = conf_load_text(conf_text, log_conf_error);

	server_tick(program->server);
	if (conf)
		apply_config(program, conf);
}

/* ------------------------------------------------------------------ running */

static void stop(struct program *program)
{
	sd_notify(0, "STOPPING=1");
	server_stop(program->server);
}

/* Ends the daemon when it has had no client and no lock for --exit-idle-time. */
static void idle_cb(evutil_socket_t fd, short what, void *arg)
{
	struct program *program = arg;
	const uint64_t n_accepted = server_n_accepted(program->server);

	(void)fd;
	(void)what;
	server_tick(program->server);
	if (n_accepted != program->n_accepted || server_is_used(program->server))
		program->n_idle_checks = 0;
	else
		program->n_idle_checks++;
	program->n_accepted = n_accepted;
	if (program->n_idle_checks >= IDLE_CHECKS) {
		log_info("nobody has used this daemon for %d s", program->exit_idle_s);
		stop(program);
	}
}

static void handle_signal(struct program *program, int signal_number)
{
	server_tick(program->server);
	if (signal_number == SIGHUP)
		reload(program);
	else if (signal_number == SIGUSR2)
		handover_start(program->server, &program->handover);
	else
		stop(program);
}

static sigset_t watched_signals(void)
{
	sigset_t set;

	sigemptyset(&set);
	sigaddset(&set, SIGHUP);
	sigaddset(&set, SIGINT);
	sigaddset(&set, SIGTERM);
	sigaddset(&set, SIGUSR2);
	return set;
}

/* Reads one signal at a time: only signals that are still unread survive an upgrade. */
static void signal_cb(evutil_socket_t fd, short what, void *arg)
{
	struct signalfd_siginfo info;

	(void)what;
	if (read(fd, &info, sizeof(info)) == sizeof(info))
		handle_signal(arg, (int)info.ssi_signo);
	while (DAEMON_MISTAKE(signal_behind_lost) && read(fd, &info, sizeof(info)) > 0)
		;
}

/*
 * Signals are blocked, and read from a signalfd. execve(2) keeps the mask and the pending signals,
 * so the new program reads a signal that came during an upgrade. With handlers, a signal that the
 * old program had caught but not acted on would be lost.
 */
static void read_signals(struct program *program)
{
	const sigset_t set = watched_signals();
	const int fd = signalfd(-1, &set, SFD_NONBLOCK | SFD_CLOEXEC);

	if (fd < 0) {
		log_error("can't read signals: %s", strerror(errno));
		abort();
	}
	program->signals = event_new(program->base, fd, EV_READ | EV_PERSIST, signal_cb, program);
	event_add(program->signals, NULL);
}

/*
 * Opens the journal. Return: false: the daemon must not run, since another daemon has the file, or
 * since --user needs the file and can't open it. Otherwise a daemon runs without a journal.
 */
static bool open_journal(const struct program *program, const struct conf *conf,
			 struct journal_file **journal)
{
	struct journal_env env = {.path = conf->state_file, .now.clock = &boottime};
	char *path = NULL;
	int fd = -1, error;

	journal_boot_id(&chance.entropy, env.now.boot);
	if (program->handover_fd >= 0)
		fd = handover_journal(program->handover_fd, &path);
	if (fd >= 0) {
		env.path = path;
		error = journal_inherit(&env, fd, journal);
	} else {
		error = journal_open(&env, journal);
		if (!error && program->handover_fd >= 0)
			journal_clear(*journal);
	}
	free(path);
	if (error == JOURNAL_E_BUSY && program->is_of_user)
		log_error(
			"your own redmutexd runs where this process can't reach it: in a container "
			"or another network namespace");
	else if (error == JOURNAL_E_BUSY)
		log_error("%s is in use by another daemon; give this one another state_file, or "
			  "another socket",
			  conf->state_file);
	if (error >= 0)
		return error == 0;
	/* The last daemon may have left locks in a file that this one can't see. */
	if (program->is_of_user && program->handover_fd < 0) {
		log_error("your own redmutexd needs this file: start it where the file can be "
			  "written, by: redmutex --user ping");
		return false;
	}
	log_error("without a state file: what is locked when this process crashes stays locked "
		  "until it expires");
	return true;
}

/* Begins to serve, or takes over from the previous program. Return: false if it can't. */
static bool serve(struct program *program)
{
	int fd;

	if (program->handover_fd < 0)
		return server_listen(program->server) == 0;
	if (!handover_finish(program->server, program->handover_fd))
		return false;
	/* Release 0.3.0 had no abstract socket to hand over. */
	fd = program->is_of_user ? singleton_bind() : -1;
	return fd < 0 || server_add_socket(program->server, fd) == 0;
}

/* Creates the folder of the socket and the state file, if no service manager has done that. */
static bool make_socket_directory(const char *socket_path, mode_t mode)
{
	char *path = xstrdup(socket_path);
	const char *directory = dirname(path);
	bool is_there = mkdir(directory, mode) == 0 || errno == EEXIST;

	if (!is_there)
		log_error("the socket's folder %s can't be made: %s; make it, or write another "
			  "\"socket = \" in [redmutexd]",
			  directory, strerror(errno));
	free(path);
	return is_there;
}

static int run(struct program *program, struct conf *conf)
{
	struct server_env env = {
		.clock = &boottime,
		.entropy = &chance.entropy,
		.open_store = store_open,
		.listen_fd = program->listen_fd,
		.is_private = program->is_of_user,
		.user_fd = program->user_fd,
		.before_accept = program->is_of_user ? reload_changed : NULL,
		.set_slots = program->is_of_user ? set_slots : NULL,
		.arg = program,
	};
	const sigset_t signals = watched_signals();
	int status = EXIT_FAILURE;

	/* Must precede the start of threads and the report that the daemon is ready. */
	sigprocmask(SIG_BLOCK, &signals, NULL);
	/* A write(2) to a closed socket, or beyond the size limit, must not end the daemon. */
	signal(SIGPIPE, SIG_IGN);
	signal(SIGXFSZ, SIG_IGN);
	if (program->is_of_user && program->handover_fd < 0)
		user_state_prepare(conf->state_file);
	if ((program->handover_fd < 0 && env.listen_fd < 0 &&
	     !make_socket_directory(conf->socket_path, program->is_of_user ? 0700 : 0755)) ||
	    !open_journal(program, conf, &env.journal)) {
		conf_free(conf);
		return EXIT_FAILURE;
	}
	raise_limit(conf);
	log_serve();
	program->base = server_base_new();
	program->server = server_new(&env, program->base, conf);
	read_signals(program);
	program->unknown_users =
		(struct unknown_users){.base = program->base, .known = user_known, .arg = program};
	unknown_users_watch(&program->unknown_users, conf);
	if (serve(program)) {
		background_ready();
		if (program->handover_fd < 0)
			log_info("redmutexd %s serves %s", PACKAGE_VERSION,
				 env.listen_fd >= 0 ? "the socket that was handed over"
						    : conf->socket_path);
		sd_notify(0, "READY=1");
		watchdog_start(program);
		if (program->exit_idle_s > 0)
			program->idle =
				repeat(program, idle_cb,
				       (uint64_t)program->exit_idle_s * 1000000 / IDLE_CHECKS);
		server_run(program->server);
		status = EXIT_SUCCESS;
	} else if (program->handover_fd >= 0) {
		_exit(EXIT_FAILURE); /* the next start treats this like a crash */
	}
	server_free(program->server);
	journal_close(env.journal);
	if (program->watchdog)
		event_free(program->watchdog);
	if (program->idle)
		event_free(program->idle);
	unknown_users_stop(&program->unknown_users);
	close(event_get_fd(program->signals));
	event_free(program->signals);
	event_base_free(program->base);
	libevent_global_shutdown();
	return status;
}

/* ------------------------------------------------------------------ upgrades */

static void report_leaving(void *arg, bool leaves)
{
	if (leaves) {
		watchdog_feed(arg);
		notify_reloading();
	} else {
		sd_notify(0, "READY=1");
	}
}

/* Return: @path made absolute, to be freed; NULL: it does not lead to the running program. */
static char *running_path(const char *path)
{
	char *cwd, *absolute;

	if (!path || !strchr(path, '/') || !conf_same_file(path, "/proc/self/exe"))
		return NULL;
	if (*path == '/')
		return xstrdup(path);
	cwd = getcwd(NULL, 0);
	absolute = cwd ? xasprintf("%s/%s", cwd, path) : NULL;
	free(cwd);
	return absolute;
}

/*
 * Return: the path that an upgrade executes. That is the path by which the program was started, so
 * that a symbolic link is followed again; if that is not known, the target of /proc/self/exe.
 */
static char *program_path(const char *name)
{
	char *path = running_path(name), link[4096], *mark;
	ssize_t len;

	if (!path)
		path = running_path((const char *)getauxval(AT_EXECFN));
	if (path)
		return path;
	len = readlink("/proc/self/exe", link, sizeof(link) - 1);
	if (len < 0)
		return xstrdup(name);
	link[len] = '\0';
	mark = strrchr(link, ' ');
	if (mark && strcmp(mark, " (deleted)") == 0)
		*mark = '\0';
	return xstrdup(link);
}

/* Return: the descriptor of the previous program's state; -1: not started by an upgrade. */
static int inherited_state(void)
{
	const char *text = getenv(HANDOVER_VARIABLE);
	int fd = text && *text ? atoi(text) : -1;

	unsetenv(HANDOVER_VARIABLE);
	return fd > STDERR_FILENO ? fd : -1;
}

/*
 * Loads the configuration. In an upgrade, the file may have become invalid since --handover-check.
 * Exiting would lose the locks, so the daemon then uses @before, the previous program's
 * configuration.
 */
static struct conf *load_or_inherit_conf(struct program *program, char *before,
					 conf_error_fn *fault)
{
	struct conf *conf;

	program->has_mutexes = before && strstr(before, "\n[mutex ");
	conf = load_conf(program, fault);
	if (conf || !before || fault == print_conf_error)
		return conf;
	conf = conf_load_text(before, log_conf_error);
	if (conf)
		log_error("upgrade: going on with the configuration of before; mend %s and reload "
			  "it",
			  conf_name(program));
	return conf;
}

static int check_handover(const struct program *program, struct conf *conf)
{
	struct server_env env = {
		.clock = &boottime, .entropy = &chance.entropy, .listen_fd = -1, .user_fd = -1};

	if (program->handover_fd < 0) {
		fprintf(stderr,
			"--" HANDOVER_OPTION ": there is no state in $" HANDOVER_VARIABLE "\n");
		return EX_USAGE;
	}
	raise_limit(conf);
	return handover_check(&env, conf, program->handover_fd);
}

static void print_usage(FILE *out)
{
	fprintf(out,
		"usage: redmutexd [-t [--strict]] [--user] [-c FILE]\n"
		"       redmutexd --dump-config [-c FILE]\n"
		"\n"
		"  -c, --config=FILE   the configuration (%s)\n"
		"  -t, --test          only check it: exit 0, or 78 and name every fault\n"
		"      --strict        with -t: 78 for warnings, too\n"
		"      --user          serve this user alone, without root: each name is a lock "
		"in\n"
		"                      memory, unless there is a ~/.config/redmutexd.ini\n"
		"      --background    return when the daemon serves, and leave it running\n"
		"      --exit-idle-time=TIME  end after so long without clients and locks;\n"
		"                      default: 300 with --user, else never\n"
		"      --dump-config   print what it comes out at, defaults filled in\n"
		"  -h, --help          print this\n"
		"  -V, --version       print the version\n",
		DEFAULT_CONF);
}

/*
 * Opens /dev/null for each standard stream that is closed. Otherwise a socket or the state file
 * would get that descriptor, and the log would be written to it. Descriptors from systemd have
 * higher numbers, so they are not affected.
 */
static bool occupy_streams(void)
{
	for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++)
		if (fcntl(fd, F_GETFD) < 0 && open("/dev/null", O_RDWR) < 0)
			return false;
	return true;
}

/* Return: a time in seconds, rounded up; -1: not a time, or more than a year. */
static int seconds(const char *text)
{
	int64_t us;

	if (!duration_parse(text, &us) || us > INT64_C(31536000) * 1000000)
		return -1;
	return (int)((us + 999999) / 1000000);
}

int main(int argc, char **argv)
{
	enum { OPTION_EXIT_IDLE = 256 };
	static int strict, dump, user, background, handover;
	static const struct option options[] = {
		{"config", required_argument, NULL, 'c'},
		{"test", no_argument, NULL, 't'},
		{"strict", no_argument, &strict, true},
		{"dump-config", no_argument, &dump, true},
		{"user", no_argument, &user, true},
		{"background", no_argument, &background, true},
		{"exit-idle-time", required_argument, NULL, OPTION_EXIT_IDLE},
		{HANDOVER_OPTION, no_argument, &handover, true},
		{"help", no_argument, NULL, 'h'},
		{"version", no_argument, NULL, 'V'},
		{0},
	};
	struct program program = {.exit_idle_s = -1,
				  .listen_fd = -1,
				  .user_fd = -1,
				  .handover_fd = inherited_state()};
	bool test = false;
	struct conf *conf;
	const char *service_user = NULL;
	static char *path; /* of this program; needed until its end */
	char *text;
	int c, status;

	if (!occupy_streams())
		return EX_OSERR;
	while ((c = getopt_long(argc, argv, "c:thV", options, NULL)) != -1) {
		switch (c) {
		case 0: /* getopt_long() has set the flag */
			break;
		case 'c':
			program.conf_path = optarg;
			break;
		case 't':
			test = true;
			break;
		case OPTION_EXIT_IDLE:
			program.exit_idle_s = seconds(optarg);
			if (program.exit_idle_s >= 0)
				break;
			fprintf(stderr,
				"redmutexd: --exit-idle-time: expected " DURATION_FORMS
				", got \"%s\"\n",
				optarg);
			return EX_USAGE;
		case 'h':
			print_usage(stdout);
			return EXIT_SUCCESS;
		case 'V':
			printf("redmutexd %s\n", PACKAGE_VERSION);
			return EXIT_SUCCESS;
		default:
			print_usage(stderr);
			return EX_USAGE;
		}
	}
	if (strict && !test) {
		fprintf(stderr, "redmutexd: --strict belongs to -t\n");
		print_usage(stderr);
		return EX_USAGE;
	}
	if (optind < argc) {
		fprintf(stderr, "redmutexd: %s: no such argument is expected\n", argv[optind]);
		print_usage(stderr);
		return EX_USAGE;
	}

	program.is_of_user = user;
	if (test && !user)
		service_user = as_service(&program.conf_path);
	if (!program.conf_path && !user)
		program.conf_path = DEFAULT_CONF;
	if (program.exit_idle_s < 0)
		program.exit_idle_s = user ? USER_EXIT_IDLE_S : 0;

	seed_hashes();
	log_open();
	path = program_path(argv[0]);
	if (program.handover_fd < 0 && !test && !dump) {
		if (background)
			background_start(path, argv);
		program.listen_fd = inherited_socket();
		if (program.listen_fd < -1)
			return EX_CONFIG;
		if (user)
			program.user_fd = singleton_take(background, &program.listen_fd);
	}
	program.is_starting = !test && !dump;
	text = program.handover_fd >= 0 ? handover_conf(program.handover_fd) : NULL;
	conf = load_or_inherit_conf(&program, text,
				    test || dump || handover ? print_conf_error : log_conf_error);
	secret_free(text);
	program.is_starting = false;
	if (!conf && service_user)
		fprintf(stderr,
			"read like redmutexd.service: as the user %s, and without the directories "
			"that ProtectHome= and PrivateTmp= hide\n",
			service_user);
	if (!conf)
		return EX_CONFIG;
	if (handover)
		_exit(check_handover(&program, conf));
	if (dump)
		conf_dump(conf, stdout);
	if (test || dump) {
		status = strict && conf->n_warnings > 0 ? EX_CONFIG : EXIT_SUCCESS;
		report_warnings(conf, print_conf_error);
		conf_free(conf);
		return status;
	}
	log_set_level(conf->log_level);
	report_warnings(conf, log_conf_error);
	if (program.listen_fd >= 0 && !user)
		check_inherited_socket(program.listen_fd, conf);
	/* Leave the working directory, unless a reload needs it for a relative path of -c. */
	if (background && (!program.conf_path || program.conf_path[0] == '/') && chdir("/") < 0)
		log_warning("/: %s", strerror(errno));
	program.handover = (struct handover_env){
		.path = path,
		.argv = argv,
		.leaving = report_leaving,
		.arg = &program,
	};
	return run(&program, conf);
}
