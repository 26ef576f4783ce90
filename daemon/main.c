/* SPDX-License-Identifier: MIT */
/* redmutexd: parses the options, and starts the daemon or checks its configuration. */
#include "config.h"

#include <errno.h>
#include <fcntl.h>
#include <getopt.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sysexits.h>
#include <unistd.h>

#include "common/input.h"
#include "common/url_control.h"
#include "process/background.h"
#include "process/clock.h"
#include "process/core_dumps.h"
#include "process/identity.h"
#include "process/impersonate.h"
#include "process/lifecycle.h"
#include "process/random.h"
#include "process/reload.h"
#include "process/self_path.h"
#include "process/service_manager.h"
#include "url/url_daemon.h"
#include "user/config_choice.h"
#include "user/singleton.h"
#include "user/upgrade_failure.h"
#include "user/user_config.h"
#include "util/alloc.h"
#include "util/log.h"

#define DEFAULT_CONF SYSCONFDIR "/redmutexd.ini"

constexpr int USER_EXIT_IDLE_S = 300; /* the default of --exit-idle-time with --user */

static void print_help(void)
{
	printf("Provide named locks to programs on this host.\n"
	       "\n"
	       "Usage: redmutexd [OPTIONS]\n"
	       "\n"
	       "Run the daemon:\n"
	       "  -c, --config=FILE          Read FILE instead of %s\n"
	       "      --user                 Run as the user daemon, for 'redmutex --user'\n"
	       "      --background           Detach once ready to accept clients, and log to\n"
	       "                             journald instead of standard error\n"
	       "      --exit-idle-time=TIME  Exit when idle (no clients or locks) for TIME\n"
	       "                             (default: 5m with --user, otherwise never)\n"
	       "\n"
	       "Check the configuration:\n"
	       "  -t, --test                 Report all errors (exit status 78 if any)\n"
	       "      --strict               With -t, treat warnings as errors\n"
	       "      --dump-config          Print the effective configuration\n"
	       "\n"
	       "  -h, --help                 Show this help\n"
	       "  -V, --version              Show the version\n"
	       "\n"
	       "Examples:\n"
	       "  redmutexd -t && systemctl reload redmutexd    Check, then reload\n"
	       "  redmutexd --user -t                           Check ~/.config/redmutexd.ini\n",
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

/*
 * Return: the descriptor of the previous program's state, or -1 unless an upgrade started this
 * program.
 */
static int inherited_state(void)
{
	const char *text = getenv(UPGRADE_VARIABLE);
	int fd = text && *text ? atoi(text) : -1;

	unsetenv(UPGRADE_VARIABLE);
	return fd > STDERR_FILENO ? fd : -1;
}

/* Return: a time in seconds, rounded up, or -1 if the text is not a time or exceeds a year. */
static int seconds(const char *text)
{
	int64_t us;

	if (!duration_parse(text, &us) || us > INT64_C(31536000) * 1000000)
		return -1;
	return (int)((us + 999999) / 1000000);
}

struct options {
	int test, strict, dump, user, background, upgrade_check, for_url;
	const char *conf_path;
	int exit_idle_s; /* -1: not given */
};

[[noreturn]] static void exit_with_hint(void)
{
	fputs("hint: see 'redmutexd --help'\n", stderr);
	exit(EX_USAGE);
}

/* Exits after --help, --version or an error. */
static void parse_options(int argc, char **argv, struct options *options)
{
	constexpr int OPTION_EXIT_IDLE = 256;
	const struct option table[] = {
		{"config", required_argument, NULL, 'c'},
		{"test", no_argument, NULL, 't'},
		{"strict", no_argument, &options->strict, true},
		{"dump-config", no_argument, &options->dump, true},
		{"user", no_argument, &options->user, true},
		{"background", no_argument, &options->background, true},
		{"exit-idle-time", required_argument, NULL, OPTION_EXIT_IDLE},
		{UPGRADE_OPTION, no_argument, &options->upgrade_check, true},
		{URL_DAEMON_OPTION, no_argument, &options->for_url, true},
		{"help", no_argument, NULL, 'h'},
		{"version", no_argument, NULL, 'V'},
		{0},
	};
	char shown[256];
	int c;

	*options = (struct options){.exit_idle_s = -1};
	while ((c = getopt_long(argc, argv, "c:thV", table, NULL)) != -1) {
		switch (c) {
		case 0: /* getopt_long() has set the flag */
			break;
		case 'c':
			options->conf_path = optarg;
			break;
		case 't':
			options->test = true;
			break;
		case OPTION_EXIT_IDLE:
			options->exit_idle_s = seconds(optarg);
			if (options->exit_idle_s >= 0)
				break;
			fprintf(stderr,
				"redmutexd: invalid time '%s' for --exit-idle-time\n"
				"hint: use seconds, or a unit: 30s, 5m, 1h30m\n",
				text_visible(optarg, shown, sizeof(shown)));
			exit(EX_USAGE);
		case 'h':
			print_help();
			exit(EXIT_SUCCESS);
		case 'V':
			printf("redmutexd %s\n", PACKAGE_VERSION);
			exit(EXIT_SUCCESS);
		default:
			exit_with_hint();
		}
	}
	if (options->strict && !options->test) {
		fputs("redmutexd: --strict requires -t\n", stderr);
		exit_with_hint();
	}
	if (optind < argc) {
		fprintf(stderr, "redmutexd: unexpected argument '%s'\n",
			text_visible(argv[optind], shown, sizeof(shown)));
		exit_with_hint();
	}
}

/* Confirms which file was checked. Only on a terminal, since scripts expect silence. */
static void print_verdict(const char *path, const struct conf *conf)
{
	char shown[4096], *summary;

	if (!isatty(STDOUT_FILENO))
		return;
	summary = conf_summary(conf);
	if (path)
		printf("%s is valid: %s\n", text_visible(path, shown, sizeof(shown)), summary);
	else
		puts("There is no configuration file, so all locks are local.");
	fflush(stdout);
	free(summary);
}

static bool passes_check(const struct conf *conf, const struct options *options)
{
	if (options->test && conf->n_mutexes > 0 &&
	    !check_usable_sections(conf, conf->n_mutexes - 1, print_conf_message))
		return false;
	return !options->strict || conf->n_warnings == conf->n_advisories;
}

/* -t and --dump-config. Return: the exit status. */
static int check_config(struct program *program, const struct options *options)
{
	const char *service_user = NULL, *unread = NULL;
	char *preview = NULL;
	struct conf *conf;
	int status = EX_CONFIG;

	if (options->user && !options->conf_path)
		program->conf_path = preview = user_config_preview();
	if (!options->user)
		impersonate_credentials();
	if (!options->user && options->test) {
		const char *path = options->conf_path;

		service_user = impersonate_service(&path);
		program->conf_path = path ? path : DEFAULT_CONF;
	}
	conf = load_config_for_check(program, NULL);
	if (conf) {
		if (options->dump)
			conf_dump(conf, stdout);
		if (passes_check(conf, options))
			status = EXIT_SUCCESS;
		if (status == EXIT_SUCCESS && !options->dump)
			print_verdict(program->conf_path, conf);
		report_conf_warnings(conf, print_conf_message);
		if (options->test)
			report_default_keys(conf, print_conf_message);
	} else if (service_user) {
		fprintf(stderr,
			"note: checked with the permissions of redmutexd.service (user %s, with "
			"ProtectHome= and PrivateTmp= applied)\n",
			service_user);
	}
	if (options->test && !options->user && !options->conf_path)
		unread = conf_find_unread(program->conf_path, conf);
	if (unread)
		fprintf(stderr, "note: %s exists, but is not read\n", unread);
	conf_free(conf);
	free(preview);
	return status;
}

/* An upgrade in place never changes the file. Return: false after an error. */
static bool choose_user_config(const struct program *program)
{
	struct journal_now now = {.clock = boot_clock()};

	if (program->upgrade_fd >= 0)
		return true;
	journal_boot_id(kernel_entropy(), now.boot);
	return config_choose_at_start(&now);
}

/* @conf: NULL if it has errors. Return: the exit status. */
static int check_upgrade(const struct program *program, struct conf *conf)
{
	const int status = conf ? lifecycle_check_upgrade(program, conf) : EX_CONFIG;

	if (status != EXIT_SUCCESS && program->is_user_daemon && program->upgrade_fd >= 0)
		upgrade_failure_write();
	return status;
}

/* Starts the daemon, or continues after an upgrade. Return: the exit status. */
static int start(struct program *program, const struct options *options)
{
	struct conf *conf;
	char *before = NULL;

	if (program->upgrade_fd >= 0) {
		/* The previous program has redirected standard error to /dev/null. */
		if (options->background && !options->upgrade_check)
			log_to_journal();
		before = upgrade_conf(program->upgrade_fd);
	} else {
		if (options->background)
			background_start(program->upgrade.path, program->upgrade.argv);
		program->listen_fd = service_socket_take();
		if (program->listen_fd < -1)
			return EX_CONFIG;
		if (options->user)
			program->user_fd = singleton_take(options->background, &program->listen_fd);
	}
	core_dumps_init();
	if (options->user && !options->conf_path && !choose_user_config(program))
		return EX_CONFIG;
	program->is_starting = true;
	if (options->upgrade_check)
		conf = load_config_for_check(program, before);
	else
		conf = load_config_for_start(program, before);
	program->is_starting = false;
	secret_free(before);
	if (options->upgrade_check)
		_exit(check_upgrade(program, conf));
	if (!conf)
		return EX_CONFIG;
	if (options->user)
		upgrade_failure_remove();
	log_set_level(conf->log_level);
	report_conf_warnings(conf, log_conf_message);
	if (program->listen_fd >= 0 && !options->user)
		service_socket_check(program->listen_fd, conf);
	/* Leave the working directory, unless a reload needs it for a relative path of -c. */
	if (options->background && (!program->conf_path || program->conf_path[0] == '/') &&
	    chdir("/") < 0)
		log_warning("cannot change directory to /: %s", strerror(errno));
	return lifecycle_run(program, conf);
}

static bool is_started_by_client(const struct options *options)
{
	return options->for_url || (options->user && options->background);
}

int main(int argc, char **argv)
{
	static struct program program = {.listen_fd = -1, .user_fd = -1};
	struct options options;

	program.upgrade_fd = inherited_state();
	if (!occupy_streams())
		return EX_OSERR;
	parse_options(argc, argv, &options);
	program.is_user_daemon = options.user;
	program.conf_path = options.conf_path || options.user ? options.conf_path : DEFAULT_CONF;
	program.exit_idle_s = options.exit_idle_s;
	if (program.exit_idle_s < 0)
		program.exit_idle_s = options.user ? USER_EXIT_IDLE_S : 0;
	seed_hashes();
	log_open();
	if (is_started_by_client(&options) && !identity_settle(options.user))
		return EX_OSERR;
	if (options.for_url)
		return url_daemon_run();
	if (options.test || options.dump)
		return check_config(&program, &options);
	program.upgrade = (struct upgrade_env){.path = self_path(argv[0]), .argv = argv};
	return start(&program, &options);
}
