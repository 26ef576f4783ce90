/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_H
#define REDMUTEX_H
/*
 * libredmutex: named locks from redmutexd, the local lock broker.
 *
 *	redmutex_t *rm;
 *	struct redmutex_lock lock = REDMUTEX_LOCK_INIT;
 *
 *	if (redmutex_connect(&rm, NULL, NULL) == 0 &&
 *	    redmutex_acquire(rm, "backup", NULL, &lock) == 0) {
 *		...
 *		redmutex_release(rm, "backup", lock.lock);
 *	}
 *
 * Arguments. In all functions, `rm` is the connection, `name` the mutex, and `lock` a lock or its
 * string. `arg` is passed on to the callback.
 *
 * Errors. Every call that can fail returns 0 or a negative enum redmutex_error.
 * redmutex_error_text() describes the error and names the mutex.
 *
 * Locks. redmutex_acquire() does not wait unless wait_ms says so; the command line and the Python
 * module wait by default. Locks are not recursive: a thread that acquires a lock twice
 * waits for itself. Two threads exclude each other even if they share a connection.
 *
 * Losses. A lost lock is reported to the callback of redmutex_on_lost(), in time even if the daemon
 * hangs: the library knows the end of each lease by this machine's clock. It starts no thread, so
 * this needs an event loop with redmutex_fd(), or a thread that waits in a blocking call. Other
 * programs call redmutex_check() before each step of their work, and stop at an error.
 *
 * Callbacks run in the thread that reads for the connection at that moment, one at a time. They may
 * call every function here, redmutex_close() included. The arguments of a callback are valid until
 * it returns. Until then, the calls of other threads on that connection wait, so a callback must
 * not wait for a mutex that another thread may hold during a call. A callback must not end by
 * longjmp() or an exception.
 *
 * Threads. Several threads may share a connection. This is as fast as a connection for each thread,
 * since one of the waiting threads reads the replies for all. The callback for lost locks is set
 * for a connection, so it reports the locks of all threads that share it. While redmutex_close()
 * runs, no other thread may be inside a call: redmutex_interrupt() ends their waits. A thread must
 * not be cancelled while it is inside a call.
 *
 * fork(). A child calls redmutex_close(), which leaves the parent's connection alone, and
 * connects anew; or it takes the connection over by redmutex_take_over(). Every other call closes
 * the child's copies of the descriptors and returns REDMUTEX_EFORKED. Until the child calls the
 * library, execs or ends, its copy keeps the connection alive, and the locks with it.
 *
 * Signals. No call raises SIGPIPE or touches a handler. Blocking calls go on after a signal; a
 * handler ends them by redmutex_interrupt().
 *
 * When the connection is lost, so are all locks that end with it. Each is reported, with the reason
 * `disconnected`. With redmutex_connect_options.reconnect_ms, these locks survive a restart of the
 * daemon instead: the library connects again, resumes them, and repeats the open requests.
 *
 * Structs that the caller provides begin with their own size, set by their _INIT macro, so that
 * later versions can add fields behind the last one. Fields are never removed or moved. A struct
 * of options is also valid if all but its size is zero, which is how other languages make one.
 */
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

#if defined(__GNUC__)
#define REDMUTEX_EXPORT __attribute__((visibility("default")))
#else
#define REDMUTEX_EXPORT
#endif

/* A connection to the daemon. Since: 0.1 */
typedef struct redmutex redmutex_t;

/* The errors that calls return. The first block has the codes of the protocol. Since: 0.1 */
enum redmutex_error {
	REDMUTEX_OK = 0,
	REDMUTEX_EALREADY_LOCKED = -1,	 /* the mutex is locked, and the wait is over */
	REDMUTEX_EUNLOCK_FAIL = -2,	 /* that lock is not held (any more) */
	REDMUTEX_EUNKNOWN_MUTEX = -3,	 /* no section of the configuration covers the name */
	REDMUTEX_EDENIED = -4,		 /* this user may not do that, or not use the socket */
	REDMUTEX_EUNAVAILABLE = -5,	 /* the store did not answer in time */
	REDMUTEX_ELIMIT = -6,		 /* a limit, the daemon's or the library's, is reached */
	REDMUTEX_ECANCELLED = -7,	 /* by redmutex_cancel(), _interrupt() or _dequeue() */
	REDMUTEX_ESHUTTING_DOWN = -8,	 /* the daemon is stopping */
	REDMUTEX_ESYNTAX = -9,		 /* the daemon did not understand the request */
	REDMUTEX_EUNKNOWN_COMMAND = -10, /* the daemon is older than this library */
	REDMUTEX_ELINE_TOO_LONG = -11,	 /* the request does not fit into a line */
	REDMUTEX_EUNSUPPORTED = -12,	 /* the daemon, or that mutex, can't do this */
	REDMUTEX_EINTERNAL = -13,	 /* the daemon failed, or what it sent makes no sense */
	REDMUTEX_ESUPERSEDED = -14,	 /* a newer request has taken its place. Since: 0.3 */
	REDMUTEX_EDEADLOCK = -15,	 /* it would wait for an enclosing lock. Since: 0.5 */

	REDMUTEX_EFORKED = -101,   /* the connection belongs to the parent process */
	REDMUTEX_ECONNECT = -102,  /* no connection could be made */
	REDMUTEX_ECLOSED = -103,   /* the connection was lost */
	REDMUTEX_ETIMEDOUT = -104, /* the daemon did not answer within timeout_ms */
	REDMUTEX_EINVAL = -105,	   /* an argument is malformed */
	REDMUTEX_ENOMEM = -106,	   /* out of memory */
};

enum {
	REDMUTEX_LOCK_SIZE = 45,  /* a lock string and its terminator */
	REDMUTEX_NAME_SIZE = 256, /* the longest name and its terminator; before 0.4: 129 */
	REDMUTEX_NOTE_SIZE = 257, /* the longest note and its terminator */
	REDMUTEX_JOB_SIZE = 401,  /* the same for a job's command or directory. Since: 0.5 */
	REDMUTEX_SLOTS_MAX = 64,  /* the most slots that a mutex can have. Since: 0.4 */
};

/* No time limit, for fields and arguments whose comment names it. */
#define REDMUTEX_FOREVER INT64_C(-1)

/* The daemon's socket, unless its configuration names another one. */
#define REDMUTEX_DEFAULT_SOCKET "/run/redmutexd/redmutexd.sock"

/* How to connect. Since: 0.1 */
struct redmutex_connect_options {
	size_t size;
	/*
	 * How long to wait if the daemon's queue of new connections is full (see listen(2)), in ms;
	 * 0: 10000; REDMUTEX_FOREVER.
	 */
	int64_t connect_timeout_ms;
	/*
	 * How long a blocking call waits for the daemon's answer, in ms, in addition to the wait_ms
	 * of its request; 0: 30000; REDMUTEX_FOREVER. Only a daemon that hangs exceeds this time: a
	 * store that does not answer is reported as REDMUTEX_EUNAVAILABLE.
	 */
	int64_t timeout_ms;
	/*
	 * How long requests wait for a connection while no daemon runs, as during a restart, in ms;
	 * REDMUTEX_FOREVER; 0: open requests end with REDMUTEX_ESHUTTING_DOWN or REDMUTEX_ECLOSED,
	 * and later calls return the latter until redmutex_reconnect().
	 *
	 * If it is not 0, the connection's locks survive a restart or crash of a daemon of 0.5.0 or
	 * later, and its waiters keep their order. Open requests are sent again, but requests for
	 * lists and redmutex_break() end with REDMUTEX_ECLOSED. An acquisition waits for a
	 * connection only as long as for its lock: with wait_ms = 0 it fails if no daemon runs. The
	 * option applies to redmutex_connect(), too.
	 */
	int64_t reconnect_ms;
	/*
	 * Used if reconnect_ms is 0. Works like it, but only when a daemon that keeps locks is
	 * restarted or crashes after the connection's first acquisition began: not when the daemon
	 * is stopped, and not in redmutex_connect(). Since: 0.5
	 */
	int64_t restart_wait_ms;
};
#define REDMUTEX_CONNECT_OPTIONS_INIT                                                              \
	{                                                                                          \
		sizeof(struct redmutex_connect_options), 0, 0, 0, 0                                \
	}

/*
 * What happens if the process runs inside a lock of the same name, as below `redmutex run`. A
 * nested lock is held together with the enclosing one. A wait that does not nest, and could never
 * end, fails with REDMUTEX_EDEADLOCK. Since: 0.5
 */
enum redmutex_nest {
	REDMUTEX_NEST_DEFAULT = 0, /* nest if the request waits, and the daemon is the user's own */
	REDMUTEX_NEST_YES,	   /* nest, also in a lock that any ancestor process holds */
	REDMUTEX_NEST_NO,
};

/* Why a request waits, if that is related to nesting. Since: 0.5 */
enum redmutex_blocker {
	REDMUTEX_BLOCKER_OTHER = 0,
	REDMUTEX_BLOCKER_ANCESTOR, /* an ancestor process holds the lock, and may release it */
	REDMUTEX_BLOCKER_SIBLING,  /* another lock is nested in the same enclosing lock */
};

/* Whether the daemon keeps a lock beyond its first lease. Since: 0.1 */
enum redmutex_renew {
	REDMUTEX_RENEW_CONFIGURED = 0, /* as the configuration of the mutex says */
	REDMUTEX_RENEW_YES = 1,	       /* for as long as its owner lives */
	REDMUTEX_RENEW_NO = 2,	       /* the expiry is final */
};

/*
 * Whether the holder stops its work if the lock is lost. If so, a renewed lock without ttl_ms has
 * the short lease host_timeout_seconds. Since: 0.5
 */
enum redmutex_stoppable {
	REDMUTEX_STOPPABLE_DEFAULT = 0, /* yes if the owner is the connection */
	REDMUTEX_STOPPABLE_YES = 1,
	REDMUTEX_STOPPABLE_NO = 2,
};

/* The connection or process with which a lock ends. Since: 0.1 */
enum redmutex_owner {
	REDMUTEX_OWNER_CONNECTION = 0, /* released when this connection ends */
	REDMUTEX_OWNER_NONE = 1,       /* only a release or its expiry ends it */
	REDMUTEX_OWNER_PID = 2,	       /* released when the process owner_pid ends */
};

/* Whether several clients may hold the lock at once. Since: 0.2 */
enum redmutex_mode {
	REDMUTEX_MODE_EXCLUSIVE = 0, /* alone */
	REDMUTEX_MODE_SHARED = 1,    /* together with other shared holders */
};

/* For redmutex_acquire_options.hold_ms: others can acquire as soon as the lock is released. */
#define REDMUTEX_NO_HOLD INT64_C(-1)

/* For redmutex_acquire_options.take: all slots that the mutex has. Since: 0.5 */
#define REDMUTEX_TAKE_ALL INT64_C(-1)

/* How to acquire. Since: 0.1 */
struct redmutex_acquire_options {
	size_t size;
	/* How long to wait for the lock, in ms; 0: not at all; REDMUTEX_FOREVER. */
	int64_t wait_ms;
	/*
	 * When to stop waiting, on the clock of redmutex_now_us(); 0: after wait_ms. If this is
	 * set, wait_ms must be 0.
	 */
	int64_t deadline_us;
	/* The lease, 10 to 315360000000 ms; 0: expiration_in_seconds of the mutex. */
	int64_t ttl_ms;
	/* enum redmutex_renew */
	int renew;
	/* enum redmutex_owner */
	int owner;
	/* REDMUTEX_OWNER_PID: a process of the same user. */
	int64_t owner_pid;
	/* A text that redmutex_info() shows about the holder; NULL: none. */
	const char *note;
	/* enum redmutex_mode. Since: 0.2 */
	int mode;
	/*
	 * The hold: for this time after the grant, in ms, nobody else gets the lock, even if it is
	 * released. 0: as the configuration of the mutex says; REDMUTEX_NO_HOLD. Since: 0.2
	 */
	int64_t hold_ms;
	/* A pointer of the caller's, for the callbacks about this lock. Since: 0.3 */
	void *data;
	/*
	 * For work that newer work makes pointless, such as a deployment. Give each request a
	 * number that grows, such as the start time of the program in ms. Of these requests, only
	 * the one with the highest number goes on waiting. The others end with
	 * REDMUTEX_ESUPERSEDED. 0: no number. Since: 0.3
	 */
	int64_t newest;
	/*
	 * For blocking calls: a flag of the caller's, initially 0. redmutex_interrupt_one() sets it
	 * to 1, which ends the wait. NULL: none. Since: 0.4
	 */
	int *interrupt;
	/*
	 * 0 to 100: among the waiters of this user, the highest is served first. The request passes
	 * other users' waiters only if allow_priority of the mutex says so. Since: 0.4
	 */
	int64_t priority;
	/*
	 * If the wait ends without a lock, the place in the queue is kept for this time, in ms, up
	 * to a day. An acquisition of this user with keep_ms and the same ticket gets it back.
	 * Since: 0.4
	 */
	int64_t keep_ms;
	int64_t ticket;
	/*
	 * How many slots the lock holds: 1 to REDMUTEX_SLOTS_MAX, or REDMUTEX_TAKE_ALL; 0: one.
	 * They are granted, lost and released together. More than one needs url = local:.
	 * Since: 0.5
	 */
	int64_t take;
	/* enum redmutex_nest. Since: 0.5 */
	int nest;
	/*
	 * Not 0: this process keeps the lock until the processes that it starts have ended, as
	 * `redmutex run` does. Their requests for the same name then count as nested. Since: 0.5
	 */
	int job;
	/* enum redmutex_stoppable. Since: 0.5 */
	int64_t stoppable;
};
#define REDMUTEX_ACQUIRE_OPTIONS_INIT                                                              \
	{                                                                                          \
		sizeof(struct redmutex_acquire_options), 0, 0, 0, 0, 0, 0, NULL, 0, 0, NULL, 0,    \
			NULL, 0, 0, 0, 0, 0, 0, 0                                                  \
	}

/* How to release. Since: 0.2 */
struct redmutex_release_options {
	size_t size;
	int no_rest; /* 1: the lock was not used: others need not wait for the end of its hold */
};
#define REDMUTEX_RELEASE_OPTIONS_INIT                                                              \
	{                                                                                          \
		sizeof(struct redmutex_release_options), 0                                         \
	}

/* A lock that was acquired. Since: 0.1 */
struct redmutex_lock {
	size_t size;
	char lock[REDMUTEX_LOCK_SIZE]; /* the lock string: a secret, which can release the lock */
	int64_t ttl_ms;		       /* what was left of its lease when the daemon answered */
	/*
	 * The fence, a number that grows with each lock of this mutex. Send it to the resource that
	 * the lock protects, which has to refuse numbers below the highest so far: this keeps out a
	 * holder that was paused for longer than its lease. 0: a mutex with fence = no.
	 */
	int64_t fence;
	/* The number of the slot, if the mutex has slots; else 0. Since: 0.2 */
	int64_t slot;
	/* All its slots, of which `slot` is the lowest; bit 0 is slot 1. 0: no slots. Since: 0.5 */
	uint64_t slot_mask;
	/* The number of locks that this one is nested in; 0: none. Since: 0.5 */
	int64_t depth;
};
#define REDMUTEX_LOCK_INIT                                                                         \
	{                                                                                          \
		sizeof(struct redmutex_lock), "", 0, 0, 0, 0, 0                                    \
	}

enum redmutex_locked {
	REDMUTEX_FREE = 0,
	REDMUTEX_LOCKED = 1,
	REDMUTEX_LOCKED_UNKNOWN = 2, /* the store does not answer */
};

enum redmutex_holder {
	REDMUTEX_HOLDER_NONE = 0,
	REDMUTEX_HOLDER_HERE = 1,      /* a client of this daemon */
	REDMUTEX_HOLDER_ELSEWHERE = 2, /* another host, or another program */
};

/* The state of a mutex. Unknown numbers are -1, unknown texts "". Since: 0.1 */
struct redmutex_info {
	size_t size;
	char short_name[129]; /* the beginning of `name`, for programs built before 0.4 */
	int locked;	      /* enum redmutex_locked */
	int holder;	      /* enum redmutex_holder */
	int64_t waiters;
	int64_t pid;
	int64_t uid;
	char comm[64]; /* the name of the holder's process */
	char note[REDMUTEX_NOTE_SIZE];
	int64_t held_ms;
	int64_t ttl_ms;
	int64_t fence;
	char owner[32]; /* connection, none or pid:N */
	char host[256];
	char user[64];
	int64_t members; /* a family in redmutex_list(): how many of its mutexes are in use */
	/* Since: 0.2 */
	int mode;	    /* enum redmutex_mode; shared: pid, held_ms and note are one holder's */
	int64_t holders;    /* shared: the number of holders on this host */
	int64_t slots;	    /* the most holders at once; -1: the mutex has no slots */
	int64_t taken;	    /* how many slots are taken */
	int64_t resting_ms; /* nobody holds it, and nobody can acquire it for this time */
	int64_t slot;	    /* the number of a slot: redmutex_list() reports each one in use */
	/* Since: 0.4 */
	char name[REDMUTEX_NAME_SIZE];
	char store[32]; /* why the store grants no locks, as in PROTOCOL.md; "": it does */
	int64_t place;	/* this connection's place in the queue, if it waits; 1: next */
	/* A waiter in redmutex_queue() has these, and place, pid, uid, comm, note and mode. */
	int64_t waited_ms;
	int64_t away_ms; /* the waiter is away, and its place is kept for this time */
	int64_t priority;
	/* Since: 0.5 */
	int64_t take; /* how many slots the holder has or the waiter wants, if more than one */
	/* With `slot`: all slots of that holder; bit 0 is slot 1. Otherwise 0. */
	uint64_t slot_mask;
	int64_t children; /* how many locks are nested in the holder's */
	int64_t blocker;  /* enum redmutex_blocker, if this connection waits for the lock */
	/* These need announce = yes. */
	int64_t waiters_elsewhere; /* the number of waiters on other hosts */
	int64_t ahead_elsewhere;   /* with `place`: how many of them came before this connection */
	int64_t silent_ms; /* the holder's host has stopped renewing the lock, this long ago */
	int64_t usual_ms;  /* how long the holder's command usually holds the lock */
	/* A kept place of this user, or any for root: what its waiter gave redmutex_set_job(). */
	char command[REDMUTEX_JOB_SIZE];
	char directory[REDMUTEX_JOB_SIZE];
};
#define REDMUTEX_INFO_INIT                                                                         \
	{                                                                                          \
		sizeof(struct redmutex_info), "", 0, 0, -1, -1, -1, "", "", -1, -1, -1, "", "",    \
			"", -1, 0, -1, -1, -1, -1, -1, "", "", -1, -1, -1, -1, -1, 0, -1, 0, -1,   \
			-1, -1, -1, "", ""                                                         \
	}

/* The outcome of a request, for its callback. Since: 0.1 */
struct redmutex_result {
	size_t size;
	int error;			  /* 0 or an enum redmutex_error */
	const char *text;		  /* a description of the error, or "" */
	const char *name;		  /* the mutex, or "" */
	const struct redmutex_lock *lock; /* acquire, when error is 0; else NULL */
	const struct redmutex_info *info; /* info, when error is 0; else NULL */
	int64_t ttl_ms;			  /* extend: what is left of the lease now */
	int64_t count;			  /* list, stats: the number of items */
	int exists;			  /* exists: 1 locked, 0 free */
};

/* An event about a lock. Since: 0.1 */
struct redmutex_event {
	size_t size;
	const char *name;
	const char *lock;
	/*
	 * Why the lock was lost: `expired`, `released` (by its string, over another connection),
	 * `replaced`, `unavailable`, `broken`, `shutdown`, or `disconnected` (the connection was
	 * lost). "" if the lock is not lost, but about to expire.
	 */
	const char *reason;
	int64_t left_ms; /* what is left of the lease, if the lock is about to expire */
	void *data;	 /* redmutex_acquire_options.data of this lock. Since: 0.3 */
};

/*
 * redmutex_done_fn - a request has its outcome
 *
 * Called once for each request that was started, also when the connection is lost or closed
 * (REDMUTEX_ECLOSED). Until it returns, other threads' calls on the connection wait. Since: 0.1
 */
typedef void redmutex_done_fn(redmutex_t *rm, const struct redmutex_result *result, void *arg);

/* redmutex_info_fn - one mutex of a list, or one waiter of a queue. Since: 0.1 */
typedef void redmutex_info_fn(redmutex_t *rm, const struct redmutex_info *info, void *arg);

/* redmutex_stat_fn - one line of the statistics. Since: 0.1 */
typedef void redmutex_stat_fn(redmutex_t *rm, const char *metric, const char *value, void *arg);

/*
 * redmutex_event_fn - a lock was lost, or is about to expire
 *
 * Until it returns, other threads' calls on the connection wait: see Callbacks above. Since: 0.1
 */
typedef void redmutex_event_fn(redmutex_t *rm, const struct redmutex_event *event, void *arg);

/* redmutex_release_failed_fn - a redmutex_release_nowait() has failed. Since: 0.1 */
typedef void redmutex_release_failed_fn(redmutex_t *rm, const char *name, const char *lock,
					int error, const char *text, void *arg);

/*
 * redmutex_body_fn - the function that redmutex_synchronize() calls under a lock
 * @lock: has the fence; redmutex_check() tells whether it is still held
 *
 * Return: the *result of redmutex_synchronize(). Since: 0.1
 */
typedef int redmutex_body_fn(redmutex_t *rm, const struct redmutex_lock *lock, void *arg);

/* ---- the library itself ---- */

/* redmutex_version - the library's version, as "0.1.0". Since: 0.1 */
REDMUTEX_EXPORT const char *redmutex_version(void);

/* redmutex_strerror - a sentence for an error: a static string, never NULL. Since: 0.1 */
REDMUTEX_EXPORT const char *redmutex_strerror(int error);

/*
 * redmutex_error_name - the name of an error as the protocol spells it
 *
 * Return: `already_locked` for REDMUTEX_EALREADY_LOCKED and so on. Since: 0.1
 */
REDMUTEX_EXPORT const char *redmutex_error_name(int error);

/*
 * redmutex_error_text - describe the last error of this thread
 * @rm: the connection; NULL: any, for example when redmutex_connect() has failed
 *
 * The text names the mutex and the cause, such as a store or a limit. It belongs to the calling
 * thread and is valid until that thread's next call; "" when nothing has failed. Since: 0.1
 */
REDMUTEX_EXPORT const char *redmutex_error_text(const redmutex_t *rm);

/*
 * redmutex_exit_status - the status with which a command should exit for an error
 *
 * Return: 0 for 0; 1, 64, 69, 70, 71, 75 or 77, as redmutex(1) lists them. Since: 0.1
 */
REDMUTEX_EXPORT int redmutex_exit_status(int error);

/*
 * redmutex_now_us - the clock of all deadlines here: CLOCK_BOOTTIME in microseconds
 *
 * The clock goes on while the machine sleeps, as leases do. Since: 0.1
 */
REDMUTEX_EXPORT int64_t redmutex_now_us(void);

/* ---- connections ---- */

/*
 * redmutex_connect - connect to the daemon
 * @rm: out: the connection, for redmutex_close(); NULL on failure
 * @path: its socket; NULL: REDMUTEX_SOCKET of the environment, or REDMUTEX_DEFAULT_SOCKET.
 *	REDMUTEX_SOCKET=user stands for this user's own daemon, which is started if none runs. That
 *	daemon may end at any time: set reconnect_ms, so that locks outlive it.
 * @options: NULL: the defaults
 *
 * No data is exchanged yet. So if the daemon refuses this client (REDMUTEX_ELIMIT) or speaks
 * another protocol (REDMUTEX_EUNSUPPORTED), the first request reports it.
 * Return: 0, REDMUTEX_ECONNECT (errno says why), REDMUTEX_EDENIED (no permission for the socket),
 * REDMUTEX_ETIMEDOUT, REDMUTEX_EINVAL or REDMUTEX_ENOMEM. Since: 0.1
 */
REDMUTEX_EXPORT int redmutex_connect(redmutex_t **rm, const char *path,
				     const struct redmutex_connect_options *options);

/*
 * redmutex_connect_nowait - redmutex_connect() that returns at once, for event loops
 *
 * The first request connects, in redmutex_dispatch() or in a blocking call. If no daemon is running
 * yet, requests wait for one as after a loss, for reconnect_ms; 0 means REDMUTEX_FOREVER here.
 * Return: 0, REDMUTEX_EINVAL, REDMUTEX_ENOMEM or REDMUTEX_ECONNECT (there are no more descriptors).
 * Since: 0.4
 */
REDMUTEX_EXPORT int redmutex_connect_nowait(redmutex_t **rm, const char *path,
					    const struct redmutex_connect_options *options);

/*
 * redmutex_reconnect - connect again after the connection was lost
 * @rm: the connection; its callbacks stay as they are
 *
 * Tries once, and waits only while the daemon's queue of new connections is full. Does nothing if
 * the connection is not lost. With reconnect_ms, requests connect again by themselves.
 * Return: as redmutex_connect(), or REDMUTEX_EFORKED. Since: 0.1
 */
REDMUTEX_EXPORT int redmutex_reconnect(redmutex_t *rm);

/*
 * redmutex_can_resume - find out whether the connection's locks will survive a restart
 *
 * They don't without reconnect_ms or restart_wait_ms, or if the daemon is older than 0.5.0 or has
 * no state file. Waits a second at most.
 *
 * Return: 1: they will; 0: they won't; or an error. Since: 0.5
 */
REDMUTEX_EXPORT int redmutex_can_resume(redmutex_t *rm);

/*
 * redmutex_lifelines - get the descriptors that keep the connection's resumable locks alive
 * @fds: out, if the result is above 0: the socket and the proof of life; both remain the library's
 *
 * The locks last until every copy of these descriptors is closed. So a supervisor that has copies
 * can stop the work of a killed process before others get the locks. The descriptors change when
 * the daemon restarts; ask again after each redmutex_dispatch().
 *
 * Return: a number above 0 that changes with the descriptors; 0: there are none at present; or an
 * error. Since: 0.5
 */
REDMUTEX_EXPORT int64_t redmutex_lifelines(redmutex_t *rm, int fds[2]);

/*
 * redmutex_interrupt - end all waits, so that the program can stop
 *
 * Each redmutex_acquire() and redmutex_wait() on the connection, in any thread, ends without a lock
 * and returns REDMUTEX_ECANCELLED, and so does each later one. Other calls go on, so that locks can
 * be released, but they no longer wait for a lost connection: they return REDMUTEX_ECANCELLED then,
 * too. If the daemon hangs, they return REDMUTEX_ETIMEDOUT, the first one after a second, the next
 * ones at once; the daemon releases the locks when it goes on. Asynchronous requests go on until
 * redmutex_cancel(). May be called in a signal handler, but not once redmutex_close() has begun:
 * ignore the signal before that. Since: 0.3
 */
REDMUTEX_EXPORT void redmutex_interrupt(redmutex_t *rm);

/*
 * redmutex_interrupt_one - end the wait of one call; other threads go on waiting
 * @interrupt: the redmutex_acquire_options.interrupt of the call; set to 1
 *
 * The call returns REDMUTEX_ECANCELLED without a lock. So does each later one with this option, so
 * it makes no difference whether the call has begun yet. Not for signal handlers.
 * Return: 0, REDMUTEX_EINVAL or REDMUTEX_EFORKED. Since: 0.4
 */
REDMUTEX_EXPORT int redmutex_interrupt_one(redmutex_t *rm, int *interrupt);

/*
 * redmutex_take_over - go on with a connection in a child process
 * @rm: a connection that this process has from its parent, by fork()
 *
 * The child calls this before any other function, which would return REDMUTEX_EFORKED. After the
 * fork, the parent must not use the connection any more. But the parent still has a copy of the
 * descriptor, so the locks last until both processes have ended or closed their copy. The daemon
 * still sees the parent as its client. Since: 0.2
 */
REDMUTEX_EXPORT void redmutex_take_over(redmutex_t *rm);

/*
 * redmutex_close - end a connection and free it
 * @rm: may be NULL
 *
 * The daemon releases the locks that end with the connection, but perhaps only after this call has
 * returned. To be sure, call redmutex_release() first. Requests that are open end with
 * REDMUTEX_ECLOSED, and their callbacks can start no new ones. The daemon carries out a
 * redmutex_release_nowait() all the same. No loss is reported. Since: 0.1
 */
REDMUTEX_EXPORT void redmutex_close(redmutex_t *rm);

/*
 * redmutex_on_lost - set the callback for lost locks
 * @fn: called once for each lost lock, whose string is no longer valid; NULL: none
 *
 * With several threads it may be called before the redmutex_acquire() that got the lock has
 * returned. Not called for a lock that the program has begun to release, or that redmutex_check()
 * has reported as lost. Since: 0.1
 */
REDMUTEX_EXPORT void redmutex_on_lost(redmutex_t *rm, redmutex_event_fn *fn, void *arg);

/*
 * redmutex_on_expiring - set the callback for locks that are about to expire
 * @fn: called when a third of the lease or 5 s is left, whichever is less, if the lock is not
 *	renewed or if its renewals have failed so far; NULL: none
 *
 * Since: 0.1
 */
REDMUTEX_EXPORT void redmutex_on_expiring(redmutex_t *rm, redmutex_event_fn *fn, void *arg);

/*
 * redmutex_on_release_failed - set the callback for failures of redmutex_release_nowait()
 * @fn: NULL: none
 *
 * Since: 0.1
 */
REDMUTEX_EXPORT void redmutex_on_release_failed(redmutex_t *rm, redmutex_release_failed_fn *fn,
						void *arg);

/* ---- blocking calls ---- */

/* Receives one line of text, which is valid during the call. Since: 0.5 */
typedef void redmutex_warning_fn(const char *text, void *arg);

/*
 * redmutex_warnings - fetch the warnings of the user's daemon that no client has fetched yet
 * @fn: called for each warning, such as one about the configuration
 *
 * Nobody reads that daemon's log, so a program with a user can show them after redmutex_connect().
 * Does nothing if the daemon had no new warnings at that time, or is the service. Since: 0.5
 */
REDMUTEX_EXPORT void redmutex_warnings(redmutex_t *rm, redmutex_warning_fn *fn, void *arg);

/*
 * redmutex_acquire - acquire a lock of a mutex
 * @name: the mutex: 1 to 255 bytes of UTF-8 without control characters
 * @options: NULL: the defaults; by default it does not wait
 * @lock: out; size must be set, by REDMUTEX_LOCK_INIT
 *
 * While the store does not answer, the call takes command_timeout_ms of the configuration, even
 * with wait_ms = 0. If the daemon grants the lock after REDMUTEX_ETIMEDOUT was returned, the
 * library releases it when it next reads. Return: 0, REDMUTEX_EALREADY_LOCKED once the wait is
 * over, or another error. Since: 0.1
 */
REDMUTEX_EXPORT int redmutex_acquire(redmutex_t *rm, const char *name,
				     const struct redmutex_acquire_options *options,
				     struct redmutex_lock *lock);

/*
 * redmutex_release - release a lock, and wait until that has happened
 * @rm: any connection to the daemon that granted it
 *
 * Does not wait if the lock was reported as lost.
 * Return: 0; REDMUTEX_EUNLOCK_FAIL: it was not held any more; REDMUTEX_EUNAVAILABLE: the daemon
 * releases it as soon as it reaches the store. In each of these cases the lock string is no longer
 * valid. Since: 0.1
 */
REDMUTEX_EXPORT int redmutex_release(redmutex_t *rm, const char *name, const char *lock);

/*
 * redmutex_release_with - redmutex_release() with options
 * @rm: any connection to the daemon that granted it
 * @options: NULL: the defaults
 *
 * Return: as redmutex_release(), or REDMUTEX_EINVAL. Since: 0.2
 */
REDMUTEX_EXPORT int redmutex_release_with(redmutex_t *rm, const char *name, const char *lock,
					  const struct redmutex_release_options *options);

/*
 * redmutex_acquire_all - acquire a lock of each of several mutexes, within one wait
 * @names: n mutexes, each named once
 * @options: as for redmutex_acquire(); the wait is for all of them together
 * @locks: out: their locks, in the order of `names`; size must be set in each
 *
 * The locks are acquired one after the other in the order of their names' bytes, so that no two
 * callers wait for each other. If a lock can't be acquired, or is lost while the call waits for
 * another one, the call releases the others (with no_rest), and the caller holds none.
 * Return: 0, or what redmutex_acquire() returned for the lock that could not be acquired;
 * REDMUTEX_EUNLOCK_FAIL: a lock was lost meanwhile. Since: 0.2
 */
REDMUTEX_EXPORT int redmutex_acquire_all(redmutex_t *rm, const char *const *names, size_t n,
					 const struct redmutex_acquire_options *options,
					 struct redmutex_lock *locks);

/*
 * redmutex_release_nowait - release a lock without waiting for the answer
 * @rm: any connection to the daemon that granted it
 *
 * The release is sent together with the connection's next request, or by redmutex_flush(),
 * redmutex_dispatch(), redmutex_check() or redmutex_close(), whichever comes first. Until then, the
 * mutex stays locked. A loop of acquire and release_nowait of one mutex wakes its caller once per
 * iteration rather than twice, and costs the store one command rather than two.
 * Failures go to the callback of redmutex_on_release_failed().
 * Return: 0: the release will be sent; or an error. Since: 0.1
 */
REDMUTEX_EXPORT int redmutex_release_nowait(redmutex_t *rm, const char *name, const char *lock);

/*
 * redmutex_exists - is a mutex locked by any client, on any host?
 * @exists: out: 1 or 0
 *
 * Return: 0 or an error. Since: 0.1
 */
REDMUTEX_EXPORT int redmutex_exists(redmutex_t *rm, const char *name, int *exists);

/*
 * redmutex_wait - wait until a mutex is free, without acquiring it
 * @wait_ms: how long to wait; 0: only ask; REDMUTEX_FOREVER
 *
 * By the time the call returns, somebody else may have the lock.
 * Return: 0, REDMUTEX_EALREADY_LOCKED once the wait is over, or another error;
 * REDMUTEX_EUNKNOWN_COMMAND: the daemon is older than 0.3. Since: 0.3
 */
REDMUTEX_EXPORT int redmutex_wait(redmutex_t *rm, const char *name, int64_t wait_ms);

/*
 * redmutex_extend - give a lock a new lease
 * @rm: any connection to the daemon that granted it
 * @ttl_ms: the new lease from now on, 10 to 315360000000 ms; 0: as long as the last one
 * @left_ms: out: what is left of it at the daemon's answer; NULL: not asked for
 *
 * Return: 0, REDMUTEX_EUNLOCK_FAIL or another error. Since: 0.1
 */
REDMUTEX_EXPORT int redmutex_extend(redmutex_t *rm, const char *name, const char *lock,
				    int64_t ttl_ms, int64_t *left_ms);

/*
 * redmutex_info - describe a mutex and its holder
 * @info: out; size must be set, by REDMUTEX_INFO_INIT
 *
 * Return: 0 or an error. Since: 0.1
 */
REDMUTEX_EXPORT int redmutex_info(redmutex_t *rm, const char *name, struct redmutex_info *info);

/*
 * redmutex_list - call fn for each mutex that is configured or in use, if this user may use it
 * @pattern: `*` stands for any run of characters; NULL: all
 *
 * Return: 0 or an error; fn may have been called before an error. Since: 0.1
 */
REDMUTEX_EXPORT int redmutex_list(redmutex_t *rm, const char *pattern, redmutex_info_fn *fn,
				  void *arg);

/*
 * redmutex_queue - call fn for each waiter of a mutex on this host, in the order of the queue
 *
 * A long queue is read in parts. If it moves meanwhile, a waiter may be missed or come twice.
 * Return: 0 or an error; fn may have been called before an error. Since: 0.4
 */
REDMUTEX_EXPORT int redmutex_queue(redmutex_t *rm, const char *name, redmutex_info_fn *fn,
				   void *arg);

/*
 * redmutex_list_all_hosts - like redmutex_list(), and also for each lock that other hosts hold
 *
 * The daemon scans all keys of its stores. Return: 0 or an error. Since: 0.5
 */
REDMUTEX_EXPORT int redmutex_list_all_hosts(redmutex_t *rm, const char *pattern,
					    redmutex_info_fn *fn, void *arg);

/*
 * redmutex_queue_all_hosts - like redmutex_queue(), with the waiters of other hosts in between
 *
 * These need announce = yes, and are ordered by waited_ms. They have no `place`; host, user, pid
 * and note are set as far as they are known. Return: 0 or an error. Since: 0.5
 */
REDMUTEX_EXPORT int redmutex_queue_all_hosts(redmutex_t *rm, const char *name, redmutex_info_fn *fn,
					     void *arg);

/*
 * redmutex_dequeue - remove a waiter or a kept place from the queue
 * @place: its position, as redmutex_queue() reports it; from 1 on
 * @removed: out: describes what was removed, since the queue may have moved; size must be set, by
 *	REDMUTEX_INFO_INIT. May be NULL
 *
 * The waiter's request ends with REDMUTEX_ECANCELLED, and its place is not kept.
 * Return: 0; REDMUTEX_EUNLOCK_FAIL: nobody is at that position; REDMUTEX_EDENIED: the waiter is
 * another user's, and this client may not use redmutex_break(); or another error. Since: 0.5
 */
REDMUTEX_EXPORT int redmutex_dequeue(redmutex_t *rm, const char *name, int64_t place,
				     struct redmutex_info *removed);

/*
 * redmutex_set_job - describe the command that runs under this connection's locks
 * @command: its command line; long texts are truncated
 * @directory: its working directory; may be NULL
 * @status: its exit status, or -1 while it has not exited
 *
 * The daemon then records every lock of this connection in its history. Call this before acquiring,
 * and again with the status before releasing. It does not block: the description is sent with the
 * next request. Daemons before 0.5.0 ignore it.
 *
 * Return: 0 or an error. Since: 0.5
 */
REDMUTEX_EXPORT int redmutex_set_job(redmutex_t *rm, const char *command, const char *directory,
				     int status);

/* A finished lock. Its strings are valid during the callback, and "" if unknown. Since: 0.5 */
struct redmutex_log_entry {
	size_t size;
	const char *name;
	const char *result; /* "released", "owner_ended", or why the lock was lost */
	const char *note;
	const char *command, *directory; /* only for the lock's own user, and root */
	int64_t start_ms;		 /* when it was granted, since the Unix epoch */
	int64_t waited_ms, held_ms;
	int64_t uid, pid, status; /* -1: unknown */
};

/* Return: 0 for the next entry, anything else to stop. */
typedef int redmutex_log_fn(redmutex_t *rm, const struct redmutex_log_entry *entry, void *arg);

/*
 * redmutex_log - call fn for the finished locks in the daemon's history, newest first
 * @name: NULL: all names
 *
 * Return: 0 or an error; fn may have been called before an error. Since: 0.5
 */
REDMUTEX_EXPORT int redmutex_log(redmutex_t *rm, const char *name, redmutex_log_fn *fn, void *arg);

/*
 * redmutex_set_slots - let several clients hold a mutex of the user's own daemon at once
 * @slots: 1 to REDMUTEX_SLOTS_MAX; the daemon keeps the number, also over its restarts
 *
 * Return: 0; REDMUTEX_EUNSUPPORTED: the configuration decides; or another error. Since: 0.4
 */
REDMUTEX_EXPORT int redmutex_set_slots(redmutex_t *rm, const char *name, int64_t slots);

/*
 * redmutex_stats - call fn for each metric of the daemon
 *
 * Return: 0 or an error; fn may have been called before an error. Since: 0.1
 */
REDMUTEX_EXPORT int redmutex_stats(redmutex_t *rm, redmutex_stat_fn *fn, void *arg);

/*
 * redmutex_break - remove the lock of a mutex from the store, whoever holds it
 * @rm: the connection of root, the daemon's own user or a member of its admin_group
 *
 * Return: 0; REDMUTEX_EUNLOCK_FAIL: there was none; REDMUTEX_EDENIED or another error. Since: 0.1
 */
REDMUTEX_EXPORT int redmutex_break(redmutex_t *rm, const char *name);

/*
 * redmutex_break_slot - redmutex_break() for one slot of a mutex that has several
 * @slot: the number of the slot, from 1; 0: all slots
 *
 * Return: as redmutex_break(). Since: 0.2
 */
REDMUTEX_EXPORT int redmutex_break_slot(redmutex_t *rm, const char *name, int64_t slot);

/* redmutex_ping - does the daemon answer? Return: 0 or an error. Since: 0.1 */
REDMUTEX_EXPORT int redmutex_ping(redmutex_t *rm);

/*
 * redmutex_synchronize - acquire a lock, run a function, release the lock
 * @options: as for redmutex_acquire()
 * @body: called once, while the lock is held; not called when it was not obtained
 * @result: out: what body returned; untouched when it was not called; may be NULL
 *
 * The lock is released also when body ends its thread by pthread_exit(). body must not end by
 * longjmp() or an exception: C++ programs acquire in a constructor and release in a destructor.
 * Return: 0; REDMUTEX_EUNLOCK_FAIL when the lock was lost while body ran (it has run, and *result
 * is set); what redmutex_acquire() returned when body was not called; or what redmutex_release()
 * returned. Since: 0.1
 */
REDMUTEX_EXPORT int redmutex_synchronize(redmutex_t *rm, const char *name,
					 const struct redmutex_acquire_options *options,
					 redmutex_body_fn *body, void *arg, int *result);

/*
 * redmutex_check - is a lock of this connection still held, and for how long?
 * @rm: the connection that acquired it
 * @left_ms: out: what is left of its lease by this machine's clock, counted from before the request
 *	was sent; 0 with an error; may be NULL
 *
 * The call reads what the daemon has sent, and calls the callbacks. So before it returns an error,
 * it may have called the callback of redmutex_on_lost().
 *
 * When half of a lease is over, the library asks the daemon whether the lease was renewed. The call
 * waits for the answer only if the lease seems to be over, and for a second at most.
 *
 * Return: 0: the lock is held, and *left_ms is above 0. REDMUTEX_EUNLOCK_FAIL: it is lost or
 * released, or was not acquired here; redmutex_error_text() has the reason. This is final: if the
 * daemon still has the lock, the library releases it. REDMUTEX_EINVAL, REDMUTEX_ECLOSED or
 * REDMUTEX_EFORKED. After any error, stop working. Since: 0.1
 */
REDMUTEX_EXPORT int redmutex_check(redmutex_t *rm, const char *lock, int64_t *left_ms);

/* ---- for event loops ---- */

/*
 * redmutex_fd - the descriptor to poll
 *
 * The descriptor is readable (POLLIN) when there is something to do for redmutex_dispatch(): to
 * read, to send, to connect, or to report the end of a lease. It stays the same until
 * redmutex_close(), so it is registered once. Return: a descriptor; REDMUTEX_ECLOSED while the
 * connection is lost, if reconnect_ms is 0; REDMUTEX_ELIMIT: there are no more descriptors;
 * REDMUTEX_EFORKED. Since: 0.1
 */
REDMUTEX_EXPORT int redmutex_fd(redmutex_t *rm);

/*
 * redmutex_events - the events to poll for. From 0.3 on, POLLIN is always enough.
 *
 * Return: POLLIN, with POLLOUT when there is something to send, REDMUTEX_ECLOSED or
 * REDMUTEX_EFORKED. Since: 0.1
 */
REDMUTEX_EXPORT int redmutex_events(redmutex_t *rm);

/*
 * redmutex_dispatch - send requests, read replies, and call the callbacks
 *
 * Does not block, with one exception: if a lease seems to be over after a long time without a call,
 * the call waits up to 1 s for the daemon to confirm a renewal. While another thread reads for the
 * connection, the call only sends. Return: 0; REDMUTEX_ECLOSED while the connection is lost: open
 * requests have ended and losses have been reported by then, and with reconnect_ms the program
 * just goes on polling; REDMUTEX_EFORKED. Since: 0.1
 */
REDMUTEX_EXPORT int redmutex_dispatch(redmutex_t *rm);

/*
 * redmutex_flush - send as many unsent requests as possible without blocking
 *
 * Requests that were started, but not waited for, are sent together: by this function,
 * redmutex_dispatch() or the next blocking call.
 * Return: 0, REDMUTEX_ECLOSED or REDMUTEX_EFORKED. Since: 0.1
 */
REDMUTEX_EXPORT int redmutex_flush(redmutex_t *rm);

/*
 * Asynchronous forms of the calls above. Each function starts a request and returns at once. In
 * fn, result->error is what the blocking call would have returned. Any number of requests may be
 * open. Each is answered when its outcome is known, so the answers may come in another order.
 * @fn: called once with the outcome, never from inside the call that starts it; NULL: not asked for
 * @id: out: for redmutex_cancel(); may be NULL
 *
 * Return: 0 when it was started: fn will be called. Otherwise REDMUTEX_EINVAL, REDMUTEX_ENOMEM,
 * REDMUTEX_ELIMIT, REDMUTEX_ECLOSED or REDMUTEX_EFORKED, and fn will not be called. Since: 0.1
 */
REDMUTEX_EXPORT int redmutex_acquire_async(redmutex_t *rm, const char *name,
					   const struct redmutex_acquire_options *options,
					   redmutex_done_fn *fn, void *arg, uint64_t *id);
REDMUTEX_EXPORT int redmutex_release_async(redmutex_t *rm, const char *name, const char *lock,
					   redmutex_done_fn *fn, void *arg, uint64_t *id);
REDMUTEX_EXPORT int redmutex_exists_async(redmutex_t *rm, const char *name, redmutex_done_fn *fn,
					  void *arg, uint64_t *id);
REDMUTEX_EXPORT int redmutex_wait_async(redmutex_t *rm, const char *name, int64_t wait_ms,
					redmutex_done_fn *fn, void *arg, uint64_t *id);
REDMUTEX_EXPORT int redmutex_extend_async(redmutex_t *rm, const char *name, const char *lock,
					  int64_t ttl_ms, redmutex_done_fn *fn, void *arg,
					  uint64_t *id);
REDMUTEX_EXPORT int redmutex_info_async(redmutex_t *rm, const char *name, redmutex_done_fn *fn,
					void *arg, uint64_t *id);
REDMUTEX_EXPORT int redmutex_break_async(redmutex_t *rm, const char *name, redmutex_done_fn *fn,
					 void *arg, uint64_t *id);
REDMUTEX_EXPORT int redmutex_ping_async(redmutex_t *rm, redmutex_done_fn *fn, void *arg,
					uint64_t *id);

/*
 * redmutex_list_async, redmutex_stats_async - asynchronous forms of the calls that return lists
 * @item: called for each item of the list, before fn
 *
 * Since: 0.1
 */
REDMUTEX_EXPORT int redmutex_list_async(redmutex_t *rm, const char *pattern, redmutex_info_fn *item,
					redmutex_done_fn *fn, void *arg, uint64_t *id);
REDMUTEX_EXPORT int redmutex_stats_async(redmutex_t *rm, redmutex_stat_fn *item,
					 redmutex_done_fn *fn, void *arg, uint64_t *id);

/*
 * redmutex_cancel - give up a request that is open
 * @id: the number of the request, as the call that started it has stored it
 *
 * The request's callback is still called: with REDMUTEX_ECANCELLED, or with the outcome if that was
 * known before. So an acquisition may still succeed, and the program has to release its lock.
 * May be called from any thread that uses the connection. A blocking call has no id, see
 * redmutex_interrupt_one().
 * Return: 0 when the request was open; REDMUTEX_EINVAL when it was not; REDMUTEX_ENOMEM,
 * REDMUTEX_ELIMIT, REDMUTEX_ECLOSED or REDMUTEX_EFORKED. Since: 0.1
 */
REDMUTEX_EXPORT int redmutex_cancel(redmutex_t *rm, uint64_t id);

#ifdef __cplusplus
}
#endif

#endif
