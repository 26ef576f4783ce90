/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_CLI_RUN_SERVERS_H
#define REDMUTEX_CLI_RUN_SERVERS_H
/*
 * Recognizes the servers of a failed --once-per job or of an interrupted session, and the processes
 * that they need. The rest is stopped or keeps the lock, so these tests accept more than
 * process_is_under_nohup() does.
 */
#include "common/process.h"

/*
 * server_is_launched - true if the job has started the process with nohup(1) or setsid(1)
 * @guard: this process
 * @command: the job's first process; 0 if it has ended
 */
bool server_is_launched(const struct process *process, const struct process *guard, pid_t command);

constexpr int SERVER_PIPES_MAX = 64;

/* The first pipes that a process has open. */
struct server_pipes {
	struct server_pipe {
		unsigned long long inode;
		bool is_read, is_written;
		bool is_standard; /* it is one of the standard streams */
	} items[SERVER_PIPES_MAX];
	size_t n;
};

/* server_find_pipes - a process that may not be inspected has none */
void server_find_pipes(pid_t pid, struct server_pipes *pipes);

/*
 * server_needs - true if the helper reads the server's output, as tee(1) does, or is its proxy, as
 * for the ProxyJump of an ssh(1) master. The server would end without it.
 */
bool server_needs(const struct server_pipes *server, const struct server_pipes *helper);

#endif
