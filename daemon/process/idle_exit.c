/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "process/idle_exit.h"

#include <stdlib.h>

#include "process/service_manager.h"
#include "server_stop.h"
#include "util/log.h"

constexpr int IDLE_CHECKS = 5; /* how often idle_cb() runs within --exit-idle-time */

/* Tells the next program of an upgrade that `redmutex start` has turned the timeout off. */
#define STAY_VARIABLE "REDMUTEXD_STAY"

static bool is_told_to_stay(const struct program *program)
{
	return program->is_user_daemon && program->user.exit_idle_s == 0;
}

void idle_exit_save(const struct program *program)
{
	if (is_told_to_stay(program))
		setenv(STAY_VARIABLE, "1", 1);
}

static void idle_cb(evutil_socket_t, short, void *arg)
{
	struct program *program = arg;
	const uint64_t n_accepted = server_n_accepted(program->server);

	server_tick(program->server);
	if (n_accepted != program->n_accepted || server_is_used(program->server) ||
	    is_told_to_stay(program))
		program->n_idle_checks = 0;
	else
		program->n_idle_checks++;
	program->n_accepted = n_accepted;
	if (program->n_idle_checks >= IDLE_CHECKS) {
		log_info("exiting after %d s of inactivity", program->exit_idle_s);
		service_notify_stopping();
		server_stop(program->server);
	}
}

void idle_exit_start(struct program *program)
{
	const uint64_t period_us = (uint64_t)program->exit_idle_s * 1000000 / IDLE_CHECKS;

	program->user.exit_idle_s =
		program->upgrade_fd >= 0 && getenv(STAY_VARIABLE) ? 0 : program->exit_idle_s;
	if (program->exit_idle_s > 0)
		program->idle = program_repeat(program, idle_cb, period_us);
}
