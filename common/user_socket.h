/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_COMMON_USER_SOCKET_H
#define REDMUTEX_COMMON_USER_SOCKET_H
/*
 * The sockets of a user daemon: REDMUTEX_SOCKET=user, and `redmutex --user`.
 *
 * A user has one such daemon on a machine: the one that has bound the abstract socket. Every mount
 * and pid namespace sees it, whatever the environment says. So a login, cron, a service with a /tmp
 * of its own and a job of a cluster use the same daemon.
 *
 * An abstract socket has no file mode, and anybody can bind it first. So the daemon serves only its
 * own user and root, and a client checks whose daemon it has reached.
 */
#include <stddef.h>
#include <sys/types.h>

#include "proto/error_texts.h"

/* The remedy for a sandbox that can use a daemon, but cannot start one. */
#define USER_START_HINT                                                                            \
	PROTO_TEXT_HINT "run 'redmutex --user start' outside the sandbox, then try again"

enum user_socket {
	USER_SOCKET_ABSTRACT, /* @redmutexd-UID */
	/*
	 * /tmp/redmutexd-UID/redmutexd.sock: the same daemon, for clients that cannot use the
	 * abstract socket, as in another network namespace or under Landlock
	 */
	USER_SOCKET_TMP,
	USER_SOCKET_TMP2, /* in /tmp/redmutexd2-UID, if somebody else has that directory */
	/* No daemon listens at these two, but release 0.3.0 has left its state file beside them. */
	USER_SOCKET_RUNTIME_DIR, /* $XDG_RUNTIME_DIR/redmutexd/redmutexd.sock */
	USER_SOCKET_LOGIN,	 /* /run/user/UID/redmutexd/redmutexd.sock */
	N_USER_SOCKETS,
};

constexpr int USER_SOCKET_SIZE = 108; /* of sockaddr_un.sun_path */

/*
 * user_socket_name - the address of one of the sockets
 * @name: out: for sockaddr_un.sun_path
 *
 * Anybody may create the directory in /tmp, so it is used only if it is no link, belongs to this
 * user and has the mode 0700.
 *
 * Return: the length of the name, without a final NUL, or 0 if this socket can't be used here.
 */
size_t user_socket_name(enum user_socket which, char name[USER_SOCKET_SIZE]);

/*
 * user_socket_uid - this process's user id outside of any user namespace
 *
 * In a user namespace, such as that of `unshare -r`, the user has another number. Nested
 * namespaces hide the true number. Then the result is the inner number, which a sandbox such as
 * bwrap(1) leaves unchanged, or else 0.
 */
unsigned long user_socket_uid(void);

/*
 * user_socket_is_own - is @uid the effective user of this process?
 * @uid: from SO_PEERCRED. Under fakeroot(1), it differs from geteuid(2).
 */
bool user_socket_is_own(uid_t uid);

/*
 * True if @uid may stand for several users. In a user namespace, every user without a mapping
 * appears as the overflow uid, 65534.
 */
bool user_uid_is_ambiguous(uid_t uid);
/* The same for a group. */
bool user_gid_is_ambiguous(gid_t gid);

/* True for a directory, not a link, that belongs to this user and has mode 0700. */
bool user_directory_is_private(const char *directory);

#endif
