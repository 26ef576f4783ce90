/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_COMMON_PRIVATE_CONTROL_H
#define REDMUTEX_COMMON_PRIVATE_CONTROL_H
/*
 * The control socket of a URL daemon, which serves one URL.
 *
 * A starter connects, sends one request, and gets one reply: the path of the socket for clients, or
 * why this daemon does not serve it. So URLs are compared in memory, and a password never appears
 * in a name, an argument or the environment.
 *
 * While a new daemon logs in, it sends notices before that reply. Each starter decides how long it
 * waits, and the daemon gives up when the last one has left.
 *
 * To start a daemon, the starter binds a control socket, sends its request to it, and runs
 * `redmutexd --private` with that socket as standard input. The first request configures the
 * daemon.
 *
 * A running program may start a redmutexd that was upgraded since, so the structs must not change.
 */
#include <stdint.h>
#include <sys/socket.h>
#include <sys/un.h>

#define PRIVATE_OPTION "private"
/* The socket for clients is CONTROL.RANDOM.sock, so that a path never leads to another URL. */
#define PRIVATE_SOCKET_SUFFIX ".sock"

enum {
	PRIVATE_NOTICE_MS = 250, /* between two notices */
	PRIVATE_PATH_SIZE = 108, /* of sockaddr_un.sun_path */
	PRIVATE_RANDOM_LEN = 12,
};

/* The URL and the certificates that a daemon serves. Unused bytes are 0. */
struct private_target {
	char release[32];
	char url[8192];
	char cert_file[4096], cert_dir[4096]; /* SSL_CERT_FILE and SSL_CERT_DIR; empty: not set */
};

struct private_request {
	uint64_t fate; /* a hash of the starter's cgroup and namespaces */
	struct private_target target;
	/* The end of REDMUTEX_HELD: a daemon serves its own jobs, whatever their fate. */
	char held[1024];
};

enum private_verdict {
	PRIVATE_READY,
	PRIVATE_OTHER,	 /* ask another daemon */
	PRIVATE_INVALID, /* the URL has an error */
	PRIVATE_FAILED,	 /* the daemon could not log in, and exits */
	/* The notices. Starters of 0.6.0 get none, but PRIVATE_FAILED when the usual time is over.
	 */
	PRIVATE_TRYING,	 /* the usual time for a login is not over yet */
	PRIVATE_DELAYED, /* it is over, but a look-up is running, or the server has asked to wait */
	PRIVATE_FAILING, /* it is over, and there is no such sign */
};

struct private_reply {
	uint32_t verdict;
	char text[1000];     /* READY: the socket for clients; otherwise the reason */
	char warnings[2048]; /* lines, only for the starter of this daemon */
};

/*
 * private_doorbell_address - the abstract socket of the daemon whose clients use @clients_path
 *
 * A job can nest only through its own daemon. So if that daemon's files were removed, as by a
 * cleanup of /tmp, the starter connects here. The daemon creates its sockets again, and hangs up;
 * no data is sent. Another daemon may have the name CONTROL by then, so the new control socket is
 * CONTROL.RANDOM.
 * Return: the size of the address
 */
socklen_t private_doorbell_address(const char *clients_path, struct sockaddr_un *address);

/*
 * private_directory_lock - keep other processes from creating or removing sockets in a directory
 * @path: of any socket in it
 *
 * Gives up after a second, since the holder may be stopped. A race then costs a second daemon.
 * Return: a descriptor for private_directory_unlock(); -1: not locked.
 */
int private_directory_lock(const char *path);
/* Accepts -1, and leaves errno unchanged. */
void private_directory_unlock(int fd);

#endif
