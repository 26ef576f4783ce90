/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_TESTS_HARNESS_H
#define REDMUTEXD_TESTS_HARNESS_H
/*
 * Starts real daemons in temporary directories, and clients that send lines and expect replies. A
 * reply that does not come in time fails the test. Daemons end with the test's process.
 *
 * Any failure of the test also reports how a daemon has died, and the end of its log.
 */
#include <stddef.h>
#include <sys/types.h>

#include "tests/support/await.h"
#include "tests/support/failure.h"

/* The timeout of everything that a test waits for. It is long, for busy machines. */
enum { HARNESS_WAIT_MS = 10000 };
/* A daemon's connect_timeout_ms and command_timeout_ms, unless the test sets them. */
enum { HARNESS_STORE_TIMEOUT_MS = 60000 };

struct daemon {
	pid_t pid;
	char *dir; /* removed with the daemon */
	char *conf_path, *socket_path, *log_path;
	struct daemon *next; /* in the list of this test's daemons */
};

/*
 * daemon_spawn - start a daemon, and wait until it listens
 * @settings: lines for the section [redmutexd]; `socket` is already there
 * @sections: the other sections; without [defaults] at their beginning, the store is `local:`
 */
struct daemon *daemon_spawn(const char *settings, const char *sections);
/* Like daemon_spawn(), but passes the listening socket to the daemon, as systemd does. */
struct daemon *daemon_spawn_activated(const char *settings, const char *sections);
/* Starts the daemon again after its end, with the same configuration. */
void daemon_start(struct daemon *daemon);
/* True if the daemon has ended. It is not reaped, so a failure can still report the cause. */
bool daemon_has_ended(const struct daemon *daemon);
/* Kills the daemon with SIGKILL. Its files stay, so daemon_start() can follow. */
void daemon_kill(struct daemon *daemon);
/* Writes a new configuration, sends SIGHUP, and waits until log_text is in the log. */
void daemon_reload(struct daemon *daemon, const char *settings, const char *sections,
		   const char *log_text);
/* Writes a new configuration, but does not reload it. */
void daemon_write_conf(struct daemon *daemon, const char *settings, const char *sections);
/* Waits until the log contains the text. */
void daemon_expect_log(struct daemon *daemon, const char *text);
/* Waits until the daemon's state in proc_pid_stat(5) is one of these letters. */
void daemon_await_state(struct daemon *daemon, const char *states);
/* Waits until the daemon has done all that it can with what was sent to it so far. */
void daemon_await_idle(struct daemon *daemon);
/* Runs another daemon with the same configuration until it ends. Return: its wait status. */
int daemon_spawn_second(struct daemon *daemon);
/* Stops the daemon with SIGTERM and frees it. Return: the exit status; 128 + N after signal N. */
int daemon_stop(struct daemon *daemon);
/* Like daemon_stop(), but the caller has already sent a signal. */
int daemon_await(struct daemon *daemon);

struct client {
	int fd;
	pid_t pid;	/* of client_connect_mortal(), until client_die(); otherwise 0 */
	size_t at, len; /* the unread part of `bytes` */
	char bytes[65536];
	char line[4097];
};

/* Ids that the system does not know, for client_connect_as(). */
enum { A_USER = 12345, ANOTHER_USER = 12346, A_GROUP = 12347 };

struct client *client_connect(struct daemon *daemon);
/* Connects with this effective uid, gid and supplementary group. The test has to run as root. */
struct client *client_connect_as(struct daemon *daemon, uid_t uid, gid_t gid, gid_t group);
/* Connects as a user with limits, which root does not have. Needs `socket_mode = 0666`. */
struct client *client_connect_limited(struct daemon *daemon);
/*
 * A child makes the connection, so the daemon takes that child for the client. A lock that outlives
 * its daemon stays for as long as its client lives.
 */
struct client *client_connect_mortal(struct daemon *daemon);
/* Kills that child, and waits until it has ended. The socket stays open. */
void client_die(struct client *client);
/* Also kills the child of client_connect_mortal(). */
void client_close(struct client *client);

/* Sends a line. The function adds the LF. */
void say(struct client *client, const char *format, ...) __attribute__((format(printf, 2, 3)));
void say_bytes(struct client *client, const char *bytes, size_t len);
/* Like send(2), without blocking, and passes copies of at most 16 descriptors. */
ssize_t send_with(int fd, const char *bytes, size_t len, const int *fds, size_t n_fds);
/* Reads the next line. Return: the line without its LF, valid until the next call. */
const char *hear(struct client *client);
/* Sends a line, and returns the next one as hear() does. */
#define REPLY_TO(client, ...) (say(client, __VA_ARGS__), hear(client))
/* Reads the next line, which has to match this fnmatch(3) pattern. */
const char *expect(struct client *client, const char *pattern);
void expect_silence(struct client *client, int ms);
/* Checks that an idle daemon has sent nothing. */
void expect_nothing_yet(struct daemon *daemon, struct client *client);
/* Waits until the lock is renewed, so that its remaining time grows. */
void expect_renewal(struct client *client, const char *name, const char *lock);
void expect_eof(struct client *client);

/* Sends an ACQUIRE, which has to succeed. Return: the token; the caller frees it. */
char *acquire(struct client *client, const char *format, ...) __attribute__((format(printf, 2, 3)));

/*
 * Makes a named pipe that is full, as if its reader had stopped.
 * Return: a descriptor to read it.
 */
int pipe_full(const char *path);
/* Empties the pipe. @last: out, `size` bytes: what the last read(2) returned, as a string */
void pipe_drain(int fd, char *last, size_t size);

/* Starts a child that sleeps until it is killed, to own a lock. It ends with the test's process. */
pid_t sleeper_start(void);
/* Kills the child with SIGKILL, and waits until it has ended. */
void sleeper_kill(pid_t pid);

/* Whether tests check time and memory. The sanitizer keeps freed memory, and is slow. */
#ifdef __SANITIZE_ADDRESS__
enum { IS_MEASURED = false };
#else
enum { IS_MEASURED = true };
#endif

/* The processor time that a process has used. */
long long process_cpu_us(pid_t pid);
/* The resident memory of a process; -1: there is no such process. */
long process_rss_kib(pid_t pid);

#endif
