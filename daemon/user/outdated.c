/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "user/outdated.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "conf/conf.h"
#include "proto/error_texts.h"
#include "user/state.h"
#include "user/upgrade_failure.h"
#include "util/log.h"
#include "util/monotonic.h"

constexpr int PAUSE_US = 10000;
/* The old daemon gives the new program five seconds for its check. */
constexpr int UPGRADE_US = 7000000;
constexpr int PROC_PATH_SIZE = 64;

/* ------------------------------------------------------------------ the old process */

static const char *proc_path(pid_t pid, const char *name, char path[PROC_PATH_SIZE])
{
	snprintf(path, PROC_PATH_SIZE, "/proc/%d/%s", (int)pid, name);
	return path;
}

/* Reads a list of strings from /proc, each ending in a NUL. Return: the length. */
static size_t read_strings(pid_t pid, const char *name, char *text, size_t size)
{
	char path[PROC_PATH_SIZE];
	FILE *in = fopen(proc_path(pid, name, path), "re");
	const size_t len = in ? fread(text, 1, size - 1, in) : 0;

	if (in)
		fclose(in);
	text[len] = '\0';
	return len;
}

static bool is_user_daemon(pid_t pid)
{
	char path[PROC_PATH_SIZE], text[4096];
	const size_t len = read_strings(pid, "cmdline", text, sizeof(text));
	struct stat st;

	return memmem(text, len, "\0--user", sizeof("\0--user")) &&
	       stat(proc_path(pid, "", path), &st) == 0 && st.st_uid == geteuid();
}

/* True if the process's program file was replaced by one that this user or root has installed. */
static bool has_new_program(pid_t pid)
{
	static const char mark[] = " (deleted)";
	char path[PROC_PATH_SIZE], program[PATH_MAX];
	const ssize_t len = readlink(proc_path(pid, "exe", path), program, sizeof(program));
	const ssize_t kept = len - (ssize_t)strlen(mark);
	struct stat st;

	if (kept <= 0 || memcmp(program + kept, mark, strlen(mark)) != 0)
		return false;
	program[kept] = '\0';
	return conf_same_file(program, "/proc/self/exe") ||
	       (lstat(program, &st) == 0 && (st.st_uid == 0 || st.st_uid == geteuid()));
}

static bool has_same_variable(const char *environment, size_t len, const char *name)
{
	const char *own = getenv(name);

	for (const char *at = environment; at < environment + len; at += strlen(at) + 1)
		if (strncmp(at, name, strlen(name)) == 0 && at[strlen(name)] == '=')
			return own && strcmp(at + strlen(name) + 1, own) == 0;
	return !own;
}

static bool has_same_namespace(pid_t pid, const char *name)
{
	char other[PROC_PATH_SIZE], own[PROC_PATH_SIZE];

	return conf_same_file(proc_path(pid, name, other), proc_path(getpid(), name, own));
}

/* True if a client started the process, and this one would find the same files and sockets. */
static bool is_interchangeable(pid_t pid)
{
	static const char arguments[] = "redmutexd\0--user\0--background";
	char text[65536];
	size_t len = read_strings(pid, "cmdline", text, sizeof(text));

	if (len != sizeof(arguments) || memcmp(text, arguments, len) != 0)
		return false;
	len = read_strings(pid, "environ", text, sizeof(text));
	if (!has_same_variable(text, len, "HOME") ||
	    !has_same_variable(text, len, "XDG_CONFIG_HOME"))
		return false;
	return has_same_namespace(pid, "ns/mnt") && has_same_namespace(pid, "ns/net") &&
	       has_same_namespace(pid, "ns/pid") && user_state_is_writable();
}

/* ------------------------------------------------------------------ replacing it */

/*
 * Finds a failed check that cannot be the answer to a request for an upgrade. A check that has not
 * been reaped can, because the daemon ignores requests until then.
 * Return: its pid, or 0 if there is none.
 */
static pid_t find_past_check(void)
{
	struct upgrade_failure failure;

	if (!upgrade_failure_read(&failure))
		return 0;
	return kill(failure.pid, 0) < 0 ? failure.pid : 0;
}

/* Return: true once a daemon serves that is not older than this program. Logs a failure. */
static bool upgrade_in_place(pid_t pid)
{
	const int64_t until_us = monotonic_now_us() + UPGRADE_US;
	const pid_t past_check = find_past_check();
	struct upgrade_failure failure;
	struct user_client client;

	kill(pid, SIGUSR2);
	while (monotonic_now_us() < until_us) {
		/* Checked first, since the program may be replaced during the search. */
		const bool is_pending = has_new_program(pid);
		const bool is_found = user_client_open(&client, USER_HELLO_MS) == USER_FOUND;

		user_client_close(&client);
		if (is_found && client.version[0] &&
		    (!user_client_is_newer(&client) || !is_pending))
			return !user_client_is_newer(&client);
		if (kill(pid, 0) < 0)
			return false;
		if (upgrade_failure_read(&failure) && failure.pid != past_check) {
			log_warning(USER_TEXT_NO_UPGRADE ": %s", failure.reason);
			return false;
		}
		usleep(PAUSE_US);
	}
	log_warning(USER_TEXT_NO_UPGRADE ": the new program has not taken over" PROTO_TEXT_HINT
					 "see the daemon's log: journalctl -t redmutexd");
	return false;
}

static void note_clients(void *arg, const char *key, const char *value)
{
	if (strcmp(key, "redmutexd_clients") == 0)
		*(long *)arg = strtol(value, NULL, 10);
}

/* Without other clients, every lock belongs to a process or to nobody, and survives a restart. */
static bool is_only_client(struct user_client *client)
{
	long n_clients = 0;
	char why[256];

	return user_client_ask(client, "STATS", note_clients, &n_clients, why, sizeof(why)) ==
		       PROTO_OK &&
	       n_clients == 1;
}

bool outdated_replace(struct user_client *client)
{
	/* With socket activation, the peer is systemd. Without a peer, the pid means nothing here.
	 */
	const pid_t pid = client->pid;
	bool has_exited = false;

	if (client->peer_pid > 0 && pid > 0 && is_user_daemon(pid)) {
		if (has_new_program(pid)) {
			user_client_close(client);
			upgrade_in_place(pid);
		} else if (client->peer_pid == pid && is_interchangeable(pid) &&
			   is_only_client(client)) {
			has_exited = kill(pid, SIGTERM) == 0 && user_client_await_close(client);
		}
	}
	user_client_close(client);
	return has_exited;
}
