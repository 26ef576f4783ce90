/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_SERVE_HOLDERS_OWNER_H
#define REDMUTEXD_SERVE_HOLDERS_OWNER_H
/*
 * Processes that locks are bound to. All locks of a process share one owner, which watches the
 * process by its pidfd. When the process ends, its locks are released and its waiting ACQUIREs are
 * cancelled (promise 4).
 */
#include <event2/event_struct.h>
#include <sys/queue.h>
#include <sys/types.h>

#include "core/data/holder.h"
#include "proto/proto.h"
#include "util/keyed_hash.h"

struct call;
struct server;
struct session;

struct owner {
	struct holder holder; /* HOLDER_PID */
	struct server *server;
	pid_t pid; /* below 0: not visible in the daemon's pid namespace */
	uid_t uid; /* the process's real uid; the client's if /proc does not show the process */
	int pidfd; /* -1: the process has ended */
	struct event event;
	LIST_HEAD(, call) calls; /* open ACQUIREs */
	unsigned n_sessions;	 /* whose `process` it is */
	uint64_t save_id;	 /* the process's number in the records of an upgrade */
	bool marked;		 /* on server->holders.idle_owners */
	LIST_ENTRY(owner) idle_entry;
	UT_hash_handle hh; /* by pid; removed when the process ends */
};

/*
 * owner_get - find or make the owner for a process, on behalf of a session
 * @error, @why: out, on failure: the reason
 *
 * Return: the owner, or NULL if the session may not bind a lock to that process. The owner is
 * borrowed, and is freed at the end of this tick unless a call or lock is added.
 */
struct owner *owner_get(struct session *session, pid_t pid, enum proto_error *error,
			const char **why);

/*
 * owner_get_pidfd - find or make the owner for the process of a pidfd
 * @pidfd: taken over; other kinds of descriptors are refused
 *
 * A client that has the pidfd may bind locks to its process. If the daemon can't see the process's
 * pid namespace, the owner gets a made-up pid below 0, and a later daemon finds it by its
 * pidfd_inode().
 */
struct owner *owner_get_pidfd(struct session *session, int pidfd, enum proto_error *error,
			      const char **why);

/*
 * owner_find - find or make the owner for a process from before a crash
 * @born: when the process was started: see process_born()
 * @uid: the process's user if /proc does not show it (hidepid=)
 *
 * Return: the owner, borrowed as from owner_get(), or NULL if the process does not exist or can't
 * be watched.
 */
struct owner *owner_find(struct server *server, pid_t pid, uint64_t born, uid_t uid);

/* Makes an owner, and checks nothing. @pid: 0: not visible to the daemon. @pidfd: taken over */
[[nodiscard]] struct owner *owner_new(struct server *server, pid_t pid, int pidfd, uid_t uid,
				      uint64_t born);

void owner_add_call(struct owner *owner, struct call *call);
void owner_remove_call(struct owner *owner, struct call *call);

/* The session has ended, so it no longer keeps the owner of its process. */
void owner_forget_session(struct session *session);

/* owner_reap() frees the owners without locks, calls and sessions; owner_free_all() frees all. */
void owner_reap(struct server *server);
void owner_free_all(struct server *server);

/*
 * Return: the pid of the pidfd's process, 0 if the daemon can't see it, or -1 if the descriptor is
 * not a pidfd.
 */
pid_t pidfd_pid(int pidfd);

#endif
