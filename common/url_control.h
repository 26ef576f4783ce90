/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_COMMON_URL_CONTROL_H
#define REDMUTEX_COMMON_URL_CONTROL_H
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

#define URL_DAEMON_OPTION "private"
/* The socket for clients is CONTROL.RANDOM.sock, so that a path never leads to another URL. */
#define URL_DAEMON_SOCKET_SUFFIX ".sock"

constexpr int URL_DAEMON_NOTICE_MS = 250; /* between two notices */
constexpr int URL_DAEMON_PATH_SIZE = 108; /* of sockaddr_un.sun_path */
constexpr int URL_DAEMON_RANDOM_LEN = 12;

/* The URL and the certificates that a daemon serves. Unused bytes are 0. */
struct url_target {
	char release[32];
	char url[8192];
	char cert_file[4096], cert_dir[4096]; /* SSL_CERT_FILE and SSL_CERT_DIR; empty: not set */
};

struct url_daemon_request {
	uint64_t scope; /* a hash of the starter's cgroup and namespaces */
	struct url_target target;
	/* The end of REDMUTEX_HELD: a daemon serves its own jobs, whatever their scope, release and
	 * certificates. */
	char held[1024];
};

enum url_daemon_verdict {
	URL_DAEMON_READY,
	URL_DAEMON_OTHER,   /* ask another daemon */
	URL_DAEMON_INVALID, /* the URL has an error */
	URL_DAEMON_FAILED,  /* the daemon could not log in, and exits */
	/* The notices. */
	URL_DAEMON_TRYING,  /* the usual time for a login is not over yet */
	URL_DAEMON_DELAYED, /* it is over, but a look-up is running, or the server has asked to wait
			     */
	URL_DAEMON_FAILING, /* it is over, and there is no such sign */
};

struct url_daemon_reply {
	uint32_t verdict;
	char text[1000];     /* READY: the socket for clients; otherwise the reason */
	char warnings[2048]; /* lines, only for the starter of this daemon */
};

/*
 * url_doorbell_address - the abstract socket of the daemon whose clients use @clients_path
 *
 * A job can nest only through its own daemon. So if that daemon's files were removed, as by a
 * cleanup of /tmp, the starter connects here. The daemon creates its sockets again, and hangs up;
 * no data is sent. Another daemon may have the name CONTROL by then, so the new control socket is
 * CONTROL.RANDOM.
 * Return: the size of the address.
 */
socklen_t url_doorbell_address(const char *clients_path, struct sockaddr_un *address);

/*
 * url_directory_lock - keep other processes from creating or removing sockets in a directory
 * @path: of any socket in it
 *
 * Gives up after a second, since the holder may be stopped. A race then costs a second daemon.
 * Return: a descriptor for url_directory_unlock(), or -1 if the directory was not locked.
 */
int url_directory_lock(const char *path);
/* Accepts -1, and leaves errno unchanged. */
void url_directory_unlock(int fd);

#endif
