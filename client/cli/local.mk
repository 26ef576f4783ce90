# SPDX-License-Identifier: MIT
# The sources of redmutex(1). client/local.mk builds the programs from them.

command_sources = \
	client/cli/commands/admin.c \
	client/cli/commands/check.c \
	client/cli/commands/completion.c \
	client/cli/commands/daemon.c \
	client/cli/commands/drain.c \
	client/cli/commands/info.c \
	client/cli/commands/inspect.c \
	client/cli/commands/jobs.c \
	client/cli/commands/lock.c \
	client/cli/commands/log.c \
	client/cli/commands/monitor.c \
	client/cli/commands/queue.c \
	client/cli/commands/status.c \
	client/cli/commands/top.c \
	client/cli/commands/url_socket.c \
	client/cli/connection.c \
	client/cli/drain_report.c \
	client/cli/errors.c \
	client/cli/holder.c \
	client/cli/job.c \
	client/cli/job_state.c \
	client/cli/json.c \
	client/cli/live_screen.c \
	client/cli/lock_table.c \
	client/cli/log_entry.c \
	client/cli/main.c \
	client/cli/message.c \
	client/cli/names.c \
	client/cli/options.c \
	client/cli/run/calendar.c \
	client/cli/run/child.c \
	client/cli/run/cron.c \
	client/cli/run/environment.c \
	client/cli/run/failed_job.c \
	client/cli/run/front.c \
	client/cli/run/guard.c \
	client/cli/run/lease_watch.c \
	client/cli/run/leftovers.c \
	client/cli/run/locks.c \
	client/cli/run/once_per.c \
	client/cli/run/parents.c \
	client/cli/run/process_tree.c \
	client/cli/run/program.c \
	client/cli/run/record.c \
	client/cli/run/run.c \
	client/cli/run/schedule.c \
	client/cli/run/schedule_option.c \
	client/cli/run/servers.c \
	client/cli/run/sessions.c \
	client/cli/run/slot_env.c \
	client/cli/signals.c \
	client/cli/subcommand.c \
	client/cli/table.c \
	client/cli/terminal.c \
	client/cli/text.c \
	client/cli/time_zone.c \
	client/cli/unit.c \
	client/cli/user_daemon.c \
	client/cli/wait.c \
	client/cli/wait_options.c \
	client/cli/waiting_line.c

# What finds the periods of --once-per, for the tests that link it alone.
calendar_sources = \
	client/cli/run/calendar.c \
	client/cli/run/cron.c \
	client/cli/run/schedule.c \
	client/cli/text.c
