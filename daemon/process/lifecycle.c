/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "process/lifecycle.h"

#include <errno.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sysexits.h>
#include <unistd.h>

#include "journal/journal.h"
#include "process/background.h"
#include "process/clock.h"
#include "process/idle_exit.h"
#include "process/random.h"
#include "process/reload.h"
#include "process/service_manager.h"
#include "process/signals.h"
#include "store/open.h"
#include "user/singleton.h"
#include "user/state.h"
#include "util/alloc.h"
#include "util/log.h"

/*
 * Opens the journal. Return: false: the daemon must not run, since another daemon has the file, or
 * since --user needs the file and can't open it. Otherwise a daemon runs without a journal.
 */
static bool open_journal(const struct program *program, const struct conf *conf,
			 struct journal_file **journal)
{
	struct journal_env env = {.path = conf->state_file, .now.clock = boot_clock()};
	char *path = NULL;
	int fd = -1, error;

	journal_boot_id(kernel_entropy(), env.now.boot);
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
	if (error == JOURNAL_E_BUSY && program->is_user_daemon)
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
	if (program->is_user_daemon && program->handover_fd < 0) {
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
	fd = program->is_user_daemon ? singleton_bind() : -1;
	return fd < 0 || server_add_socket(program->server, fd) == 0;
}

/* Creates the directory of the socket and the state file, if no service manager has done that. */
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

/* handover_env.leaving */
static void report_leaving(void *arg, bool leaves)
{
	if (leaves) {
		service_watchdog_feed(arg);
		service_notify_reloading();
	} else {
		service_notify_ready();
	}
}

int lifecycle_run(struct program *program, struct conf *conf)
{
	struct server_env env = {
		.clock = boot_clock(),
		.entropy = kernel_entropy(),
		.open_store = store_open,
		.listen_fd = program->listen_fd,
		.is_private = program->is_user_daemon,
		.user_fd = program->user_fd,
		.before_accept = program->is_user_daemon ? reload_if_changed : NULL,
		.set_slots = program->is_user_daemon ? reload_with_slots : NULL,
		.arg = program,
	};
	int status = EXIT_FAILURE;

	signals_block();
	program->handover.leaving = report_leaving;
	program->handover.arg = program;
	if (program->is_user_daemon && program->handover_fd < 0)
		user_state_prepare(conf->state_file);
	if ((program->handover_fd < 0 && env.listen_fd < 0 &&
	     !make_socket_directory(conf->socket_path, program->is_user_daemon ? 0700 : 0755)) ||
	    !open_journal(program, conf, &env.journal)) {
		conf_free(conf);
		return EXIT_FAILURE;
	}
	raise_descriptor_limit(conf);
	log_serve();
	program->base = server_base_new();
	program->server = server_new(&env, program->base, conf);
	signals_start(program);
	program->unknown_users = (struct unknown_users){
		.base = program->base, .known = reload_with_known_users, .arg = program};
	unknown_users_watch(&program->unknown_users, conf);
	if (serve(program)) {
		background_ready();
		if (program->handover_fd < 0)
			log_info("redmutexd %s serves %s", PACKAGE_VERSION,
				 env.listen_fd >= 0 ? "the socket that was handed over"
						    : conf->socket_path);
		service_notify_ready();
		service_watchdog_start(program);
		idle_exit_start(program);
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
	signals_stop(program);
	event_base_free(program->base);
	libevent_global_shutdown();
	return status;
}

int lifecycle_check_handover(const struct program *program, struct conf *conf)
{
	struct server_env env = {
		.clock = boot_clock(), .entropy = kernel_entropy(), .listen_fd = -1, .user_fd = -1};

	if (program->handover_fd < 0) {
		fprintf(stderr,
			"--" HANDOVER_OPTION ": there is no state in $" HANDOVER_VARIABLE "\n");
		return EX_USAGE;
	}
	raise_descriptor_limit(conf);
	return handover_check(&env, conf, program->handover_fd);
}
