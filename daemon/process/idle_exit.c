/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "process/idle_exit.h"

#include "process/service_manager.h"
#include "util/log.h"

enum { IDLE_CHECKS = 5 }; /* how often idle_cb() runs within --exit-idle-time */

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
		service_notify_stopping();
		server_stop(program->server);
	}
}

void idle_exit_start(struct program *program)
{
	const uint64_t period_us = (uint64_t)program->exit_idle_s * 1000000 / IDLE_CHECKS;

	if (program->exit_idle_s > 0)
		program->idle = program_repeat(program, idle_cb, period_us);
}
