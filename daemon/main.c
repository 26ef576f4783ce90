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
#include "process/background.h"
#include "process/impersonate.h"
#include "process/lifecycle.h"
#include "process/random.h"
#include "process/reload.h"
#include "process/self_path.h"
#include "process/service_manager.h"
#include "user/singleton.h"
#include "util/alloc.h"
#include "util/log.h"

#define DEFAULT_CONF SYSCONFDIR "/redmutexd.ini"

enum { USER_EXIT_IDLE_S = 300 }; /* the default of --exit-idle-time with --user */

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

/* Return: the descriptor of the previous program's state; -1: not started by an upgrade. */
static int inherited_state(void)
{
	const char *text = getenv(HANDOVER_VARIABLE);
	int fd = text && *text ? atoi(text) : -1;

	unsetenv(HANDOVER_VARIABLE);
	return fd > STDERR_FILENO ? fd : -1;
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

	program.is_user_daemon = user;
	if (test && !user)
		service_user = impersonate_service(&program.conf_path);
	if (!program.conf_path && !user)
		program.conf_path = DEFAULT_CONF;
	if (program.exit_idle_s < 0)
		program.exit_idle_s = user ? USER_EXIT_IDLE_S : 0;

	seed_hashes();
	log_open();
	path = self_path(argv[0]);
	if (program.handover_fd < 0 && !test && !dump) {
		if (background)
			background_start(path, argv);
		program.listen_fd = service_socket_take();
		if (program.listen_fd < -1)
			return EX_CONFIG;
		if (user)
			program.user_fd = singleton_take(background, &program.listen_fd);
	}
	program.is_starting = !test && !dump;
	text = program.handover_fd >= 0 ? handover_conf(program.handover_fd) : NULL;
	conf = load_initial_config(&program, text,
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
		_exit(lifecycle_check_handover(&program, conf));
	if (dump)
		conf_dump(conf, stdout);
	if (test || dump) {
		status = strict && conf->n_warnings > 0 ? EX_CONFIG : EXIT_SUCCESS;
		report_conf_warnings(conf, print_conf_error);
		conf_free(conf);
		return status;
	}
	log_set_level(conf->log_level);
	report_conf_warnings(conf, log_conf_error);
	if (program.listen_fd >= 0 && !user)
		service_socket_check(program.listen_fd, conf);
	/* Leave the working directory, unless a reload needs it for a relative path of -c. */
	if (background && (!program.conf_path || program.conf_path[0] == '/') && chdir("/") < 0)
		log_warning("/: %s", strerror(errno));
	program.handover = (struct handover_env){.path = path, .argv = argv};
	return lifecycle_run(&program, conf);
}
