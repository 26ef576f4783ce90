/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_LIB_INTERNAL_H
#define REDMUTEX_LIB_INTERNAL_H
/*
 * The private header of the library. Its files, libredmutex-*.c:
 *
 *	connection	connecting, reconnecting and closing; which threads may use the connection
 *	user		finds and starts the user's own daemon
 *	stream		sends and receives bytes
 *	loop		the descriptor that an event loop waits for
 *	request		writes requests, and hands each reply to the call that waits for it
 *	lease		the locks that the connection acquired, and their leases
 *	resume		the proof of life, with which locks survive a restart of the daemon
 *	nesting		the locks that a request comes from inside of
 *	all		redmutex_acquire_all()
 *	calls		the other public calls, asynchronous and blocking
 *	error		names and sentences of errors
 *
 * Functions are called with rm->mutex held, and return with it held, unless they say otherwise.
 * "Calls back" means: the function calls the user's callbacks, and unlocks rm->mutex meanwhile.
 * Any lease or call may be freed on its return.
 */
#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <sys/queue.h>
#include <sys/types.h>

#include "client/lib/redmutex.h"
#include "proto/proto.h"
#include "proto/reply.h"
#include "proto/request.h"

enum {
	RM_TEXT_SIZE = 1024,	  /* the text of an error; a longer one is cut */
	RM_INPUT_SIZE = 16384,	  /* at least a few lines of PROTO_REPLY_MAX */
	RM_OUTPUT_MAX = 16 << 20, /* unsent bytes */
	RM_BUCKETS = 64,	  /* size of the hash tables rm->sent and rm->leases */
};

/* The next step of rm_leases_due() for a lease. */
enum rm_lease_step {
	LEASE_ASK,  /* ask the daemon for the end of the lease: it may have been renewed */
	LEASE_WARN, /* the daemon is silent: tell the user that the lock is about to expire */
	LEASE_END,  /* the lock is lost */
};

/* Was the user told that the present lease is about to end? */
enum rm_warning {
	WARNED_NOT,
	WARNED_BY_CLOCK,  /* the next EXPIRING event repeats the warning, and is dropped */
	WARNED_BY_DAEMON, /* the next EXPIRING event is about a later lease */
};

/* A lock that this connection acquired. */
struct rm_lease {
	LIST_ENTRY(rm_lease) entry; /* in its bucket of rm->leases */
	TAILQ_ENTRY(rm_lease) turn; /* held: in rm->held, by due_us; lost: in rm->lost, by age */
	char name[REDMUTEX_NAME_SIZE];
	char token[REDMUTEX_LOCK_SIZE];
	char reason[16]; /* why the lock was lost; "": it is held */
	void *data;	 /* redmutex_acquire_options.data */
	int64_t fence;
	int64_t ttl_us;	  /* the length of the lease when it was granted or extended */
	int64_t until_us; /* the known end of the lease */
	int64_t due_us;	  /* when `step` is due; 0: never, the lease is not in rm->held */
	enum rm_lease_step step;
	enum rm_warning warning;
	uint64_t query_id;  /* the call id of the last INFO or RESUME; 0: it has been answered */
	int64_t certain_us; /* if `guessed`: the earliest end that is possible */
	bool guessed;	    /* the lease began while the request waited: until_us may be too late */
	bool bound;	    /* the lock ends with the connection */
	bool resumable;	    /* the next daemon keeps the lock while our proof is open */
	bool absent;	    /* its daemon has gone, and no other has answered RESUME or RELEASE */
	bool polled;	    /* acquired over an earlier connection: the daemon sends no events */
	bool releasing;	    /* RELEASE was sent: the holder must not rely on the lock any more */
	bool checked;	    /* in redmutex_check(), which reports an expiry instead of on_lost */
};

/* The outcome of a blocking call. It is on the stack of the thread that waits for it. */
struct rm_wait {
	LIST_ENTRY(rm_wait) entry; /* in rm->waiting */
	pthread_cond_t cond;
	bool linked; /* the thread sleeps, and is in rm->waiting */
	bool done;
	bool gone; /* a callback closed the connection: `rm` is freed */
	struct redmutex_result result;
	char text[RM_TEXT_SIZE];
	struct redmutex_lock lock;
	struct redmutex_info info;
};

/* The arguments of a public call: the request, and where its result goes. */
struct rm_ask {
	enum verb verb;
	const char *name;
	const char *token;				/* INFO: NULL for the whole mutex */
	const char *pattern;				/* LIST; NULL: all */
	const char *target;				/* CANCEL: a tag */
	int64_t slot;					/* BREAK; 0: all */
	bool no_rest;					/* RELEASE */
	int64_t place;					/* QUEUE: the first place to list */
	bool all_hosts;					/* LIST, QUEUE */
	int64_t before;					/* LOG */
	int64_t n_slots;				/* SLOTS */
	struct redmutex_acquire_options options;	/* EXTEND: ttl_ms; WAIT: wait_ms */
	const struct redmutex_acquire_options *acquire; /* ACQUIRE; NULL: defaults */

	/* At most one of these gets the outcome. */
	struct rm_wait *wait;
	redmutex_done_fn *done;
	bool is_nowait; /* a failure is reported to rm->on_release_failed */

	/* The callbacks for the items of LIST and QUEUE, and of STATS. */
	redmutex_info_fn *info_item;
	redmutex_stat_fn *stat_item;
	/* The handler for the items of other verbs. Calls back. */
	void (*reply_item)(struct redmutex *rm, const struct reply *reply, void *arg);
	void *arg; /* for `done`, and the items */
};

/* A request without a final reply. While there is no connection, it waits for the next one. */
struct rm_call {
	TAILQ_ENTRY(rm_call) entry; /* in rm->sent or rm->unsent */
	uint64_t id;
	char tag[24];	    /* the id in decimal */
	struct rm_ask ask;  /* its strings point to the copies below */
	bool unsent;	    /* in rm->unsent */
	bool abandoned;	    /* the caller has given up: a lock that is granted is released */
	bool has_new_words; /* the request has words that daemon 0.1.0 does not know */
	bool was_delivered; /* an earlier daemon may have carried out the request */
	bool has_since;	    /* the request has since=, which daemons before 0.5.0 refuse */
	/* The request's options about nesting, which daemons before 0.5.0 refuse. */
	enum { NESTING_NONE, NESTING_SENT, NESTING_NEEDED, NESTING_REFUSED } nesting;
	int64_t since_us;    /* when the request was first written; 0: not yet */
	uint64_t written_at; /* rm->n_sent at which the request begins */
	unsigned resends;    /* how often the request may be repeated on another connection */
	int64_t give_up_us;  /* unsent: when the request fails */
	int outcome;	     /* unsent: the error with which the request ends now; 0: it waits */
	int64_t sent_us;
	int64_t due_us;		/* sent: if no reply has come by then, the call times out */
	struct rm_lease *lease; /* ACQUIRE: allocated for the lock, so that a grant can't fail */
	char name[REDMUTEX_NAME_SIZE + 1];
	char token[REDMUTEX_NAME_SIZE + 1]; /* may be malformed; LIST: the pattern */
	char note[PROTO_NOTE_MAX + 1];
};

TAILQ_HEAD(rm_call_list, rm_call);
LIST_HEAD(rm_lease_list, rm_lease);
TAILQ_HEAD(rm_lease_queue, rm_lease);

/* See resume.c. */
struct rm_resume {
	enum { PROOF_UNASKED, PROOF_ASKED, PROOF_ANSWERED } state; /* on this connection */
	int proof_fd; /* of this connection; -1: none */
	int *old_fds; /* owned; the proofs of earlier connections, for the absent leases */
	unsigned n_old_fds;
	unsigned n_absent;	/* leases with `absent` set */
	int64_t n_proofs;	/* received so far */
	int64_t eager_until_us; /* until then, try to connect more often */
	/* Not 0: rm->reconnect_ms has this value while a restart is possible, and is 0 otherwise.
	 */
	int64_t restart_wait_ms;
};

struct redmutex {
	pthread_mutex_t mutex;
	pid_t pid;	 /* the process that may use the connection; 0: it was closed */
	pid_t client;	 /* the process that connected: the daemon sees this pid as its client */
	bool old;	 /* the daemon is 0.1.0: no INFO of a single lock, no rest= */
	bool silent;	 /* the daemon did not answer a call in time, and has sent nothing since */
	bool ending;	 /* the daemon is stopping: ACQUIREs wait for the next daemon */
	int fd;		 /* the socket; -1: lost. Only the reading thread closes it */
	char *path;	 /* of the socket, or `user` */
	char *job_line;	 /* from redmutex_set_job(); each new connection gets it; or NULL */
	bool own_daemon; /* REDMUTEX_SOCKET=user: the daemon that this user runs */
	bool has_warnings; /* that daemon has warnings for redmutex_warnings() */
	pid_t starter;	   /* the child that starts that daemon, to be reaped; 0: none */
	int64_t connect_timeout_ms, timeout_ms, reconnect_ms;
	int64_t retry_us; /* when to try to connect again */
	int64_t pause_ms; /* between two tries, doubled each time; 0: a daemon has answered */
	int64_t start_us; /* the earliest time to start the user's own daemon in the background */

	struct rm_resume resume;

	atomic_bool interrupted; /* by redmutex_interrupt() */
	int wake_fd;		 /* an eventfd that wakes the reading thread */

	/* For event loops, from the first redmutex_fd() on. */
	int loop_fd;	      /* an epoll(7) instance with fd and timer_fd; -1: none */
	int timer_fd;	      /* expires when redmutex_dispatch() has to look at leases or calls */
	int64_t timer_us;     /* when timer_fd expires, perhaps too early; INT64_MAX: never */
	uint32_t loop_events; /* the events of fd that loop_fd waits for */

	/* One thread reads at a time. A callback of that thread may read, too. */
	pthread_t reader;
	unsigned reading;	      /* nested reads of that thread; 0: no thread reads */
	LIST_HEAD(, rm_wait) waiting; /* threads that sleep while another thread reads */
	bool closing;		      /* redmutex_close() was called */

	char *out;
	size_t out_len, out_size;
	uint64_t n_sent;	 /* bytes that the sockets have taken so far */
	bool out_broken;	 /* sending has failed; replies may still be there to read */
	int pidfd;		 /* to be sent with the first byte of a line in `out`; -1: none */
	size_t pidfd_at;	 /* where in `out` the line with pidfd begins */
	size_t in_start, in_end; /* the unread part of `in` */
	bool in_more;		 /* the last recv(2) filled `in`: there may be more */

	uint64_t last_id;
	struct rm_call_list sent[RM_BUCKETS]; /* by id */
	struct rm_call_list unsent;	      /* first calls with `outcome`, then by give_up_us */
	struct rm_lease_list leases[RM_BUCKETS];
	struct rm_lease_queue held, lost; /* see rm_lease.turn */
	unsigned n_lost;

	redmutex_event_fn *on_lost, *on_expiring;
	void *on_lost_arg, *on_expiring_arg;
	redmutex_release_failed_fn *on_release_failed;
	void *on_release_failed_arg;

	/* redmutex_connect() does not clear this buffer: most of its pages are never used. */
	char in[RM_INPUT_SIZE];
};

static inline int64_t rm_min(int64_t a, int64_t b)
{
	return a < b ? a : b;
}

static inline int64_t rm_max(int64_t a, int64_t b)
{
	return a > b ? a : b;
}

/* True if the connection is lost until redmutex_reconnect() is called. */
static inline bool rm_is_closed(const struct redmutex *rm)
{
	return rm->fd < 0 && rm->reconnect_ms == 0 && rm->resume.n_absent == 0;
}

/* ---- connection ---- */

/*
 * rm_enter - lock rm->mutex, at the beginning of a public call
 *
 * Return: 0; REDMUTEX_EINVAL: rm is NULL or closed; REDMUTEX_EFORKED: this is a child of the
 * process that connected, and its copies of the descriptors were closed.
 */
int rm_enter(struct redmutex *rm);
/* rm_leave - unlock rm->mutex. If threads sleep and none reads, one of them is woken to read. */
void rm_leave(struct redmutex *rm);

/* rm_may_read - does no other thread read? */
bool rm_may_read(const struct redmutex *rm);
void rm_reader_enter(struct redmutex *rm);
/* Return: false: a callback had closed the connection, which is freed now. */
bool rm_reader_leave(struct redmutex *rm);

/*
 * rm_retry - connect, if requests or locks wait for a connection and the next try is due. Calls
 * back.
 * @block: if the user's own daemon has to be started, wait until it serves
 *
 * Return: have requests ended?
 */
bool rm_retry(struct redmutex *rm, bool block);

/*
 * rm_open_socket - connect to a Unix socket, without waiting
 * @name, @len: for sockaddr_un.sun_path, without a final NUL
 *
 * Return: a descriptor, or -1 with errno.
 */
int rm_open_socket(const char *name, size_t len);
/* rm_connect_failed - set the error text for a failed connect, from errno. Return: the error. */
int rm_connect_failed(struct redmutex *rm);
/*
 * rm_above_streams - move a descriptor above 0, 1 and 2. If the program has closed these, its
 * output would otherwise go to the descriptor. Return: the new descriptor, or -1.
 */
int rm_above_streams(int fd);
/* rm_close_fd - close *fd if it is open, and set it to -1. Does not change errno. */
void rm_close_fd(int *fd);

/*
 * rm_user_connect - connect to the user's own daemon, and start it if there is none
 *
 * Return: 0, with rm->fd; or an error, with its text and errno set.
 */
int rm_user_connect(struct redmutex *rm, bool block);

/* rm_time_after - the time @ms from now, in us; INT64_MAX for REDMUTEX_FOREVER. */
int64_t rm_time_after(int64_t ms);

/* rm_lost - close the socket, end the open calls, and report the lost locks. Calls back. */
void rm_lost(struct redmutex *rm, int error, const char *text);

/* ---- stream ---- */

/* rm_wake_all - wake all threads that wait on the connection, so that they check their calls. */
void rm_wake_all(struct redmutex *rm);

/*
 * rm_sleep - wait for events of the socket, or for rm_wake_all(). Unlocks rm->mutex meanwhile.
 * @events: for poll(2)
 * @until_us: the end of the wait; INT64_MAX: none
 */
void rm_sleep(struct redmutex *rm, short events, int64_t until_us);

/*
 * rm_receive - send the output, read once, and handle each line. For the reading thread. Calls
 * back.
 * @block: wait until there is something to read
 * @deadline_us: the end of that wait; INT64_MAX: none
 *
 * Connects first if requests wait for a connection. Calls rm_lost() if it finds that the
 * connection is lost.
 */
void rm_receive(struct redmutex *rm, bool block, int64_t deadline_us);

/*
 * rm_read - handle all lines that have arrived, without blocking. Calls back. While another thread
 * reads, it only sends the output.
 *
 * Return: false: a callback closed the connection, which is freed.
 */
bool rm_read(struct redmutex *rm);

/* rm_flush - send as much of the output as the socket takes without blocking. */
void rm_flush(struct redmutex *rm);
/* rm_drop_output - forget the unsent output. */
void rm_drop_output(struct redmutex *rm);
/* rm_grow_output - enlarge rm->out by at least PROTO_LINE_MAX. Return: 0 or an error. */
int rm_grow_output(struct redmutex *rm);

/*
 * rm_pass_owner - send a descriptor of a process with the next request, if the daemon is in another
 * pid namespace, where @pid would mean a different process
 *
 * Return: 1: the descriptor will be sent; 0: the pid can be sent as it is; or an error.
 */
int rm_pass_owner(struct redmutex *rm, int64_t pid);

/* ---- loop ---- */

/* rm_loop_add - watch rm->fd, a new socket. Return: 0 or -1. */
int rm_loop_add(struct redmutex *rm);
/* rm_loop_remove - stop watching rm->fd, before it is closed. */
void rm_loop_remove(struct redmutex *rm);
/*
 * rm_loop_update - make redmutex_fd() readable when redmutex_dispatch() has something to do. While
 * a thread reads in a blocking call, there is nothing to do.
 */
void rm_loop_update(struct redmutex *rm);

/* ---- request ---- */

/*
 * rm_start - check a request, and append it to the output
 * @callp: out: the call; NULL: the caller does not need it
 *
 * Return: 0 or an error.
 */
int rm_start(struct redmutex *rm, const struct rm_ask *ask, struct rm_call **callp);

/* rm_call_find - find a sent or unsent call. Return: NULL: none has that id. */
struct rm_call *rm_call_find(struct redmutex *rm, uint64_t id);

/* rm_call_cancel - send CANCEL for a call, or mark an unsent one as cancelled. */
int rm_call_cancel(struct redmutex *rm, struct rm_call *call);

/* rm_unsent_due - when rm_retry() has something to do; INT64_MAX: never. */
int64_t rm_unsent_due(const struct redmutex *rm);

/* rm_call_waits - is it a request that may wait for a mutex? */
bool rm_call_waits(const struct rm_call *call);

/* rm_call_abandon - forget the caller, who has given up. A lock that is granted is released. */
void rm_call_abandon(struct redmutex *rm, struct rm_call *call);

/* rm_call_free - free a call that is in no list. */
void rm_call_free(struct rm_call *call);

/* rm_hello - append HELLO to the output, in front of the first request. */
int rm_hello(struct redmutex *rm);

#define RM_JOB_TAG "job" /* its replies are ignored: older daemons refuse JOB */
/* rm_send_job - append rm->job_line to the output, if there is one and a connection. */
int rm_send_job(struct redmutex *rm);

/* The value of a member of a reply. rm_reply_ms() caps a time, so that sums don't overflow. */
int64_t rm_reply_number(const struct reply *reply, enum member member, int64_t otherwise);
int64_t rm_reply_ms(const struct reply *reply, enum member member, int64_t otherwise);
/* rm_reply_text - decode a member. @out is "" if the value is absent, malformed or too long. */
void rm_reply_text(const struct reply *reply, enum member member, char *out, size_t size);
/* rm_ask_for_proof - append HELLO resume=yes, if this connection still needs it. */
int rm_ask_for_proof(struct redmutex *rm);

/* rm_line - handle a line from the daemon. Calls back. Return: 0; -1: the line is malformed. */
int rm_line(struct redmutex *rm, struct span line);

/*
 * rm_calls_unsent - send the requests that wait for a connection. Without a connection, ends the
 * calls that are past give_up_us with @error. Calls back. Return: has any call ended?
 */
bool rm_calls_unsent(struct redmutex *rm, int error, const char *text);

/* rm_calls_lost - end the open calls with an error, except those that are repeated on the next
 * connection. Calls back. */
void rm_calls_lost(struct redmutex *rm, int error, const char *text);

/* ---- lease ---- */

/* rm_lease_granted - begin the lease of a lock that a call has acquired. */
void rm_lease_granted(struct redmutex *rm, struct rm_call *call, const struct redmutex_lock *lock,
		      bool resumable);
/* rm_lease_resumed - note that RESUME has succeeded. rm_lease_answered() follows. */
void rm_lease_resumed(struct redmutex *rm, const char *token, bool resumable);
/* rm_lease_is_absent - true if the lock has outlived its daemon, and is not resumed yet. */
bool rm_lease_is_absent(struct redmutex *rm, const char *token);
/*
 * rm_lease_abandon - give up an absent lock that no daemon could be asked to release
 *
 * The next daemon releases it when its proof is closed. Return: true if its lease has lasted.
 */
bool rm_lease_abandon(struct redmutex *rm, const char *token);
/* rm_lease_extended - note the new lease after an EXTEND. */
void rm_lease_extended(struct redmutex *rm, const struct rm_call *call, int64_t ttl_ms);
/* rm_lease_loss - why a lock was lost. Return: NULL: the connection does not know of a loss */
const char *rm_lease_loss(struct redmutex *rm, const char *token);
/* rm_lease_releasing - note that a RELEASE was started. */
void rm_lease_releasing(struct redmutex *rm, const char *token);
/* rm_lease_released - note the outcome of a RELEASE. */
void rm_lease_released(struct redmutex *rm, const char *token, int error);
/* rm_lease_is_bound - does this lock end with the connection? */
bool rm_lease_is_bound(struct redmutex *rm, const char *token);
/* rm_lease_answered - note the result of a RESUME, or of an INFO of one lock. Calls back. */
void rm_lease_answered(struct redmutex *rm, const struct rm_call *call,
		       const struct redmutex_result *result);
/* rm_lease_event - handle an EVENT line. Calls back. Return: 0; -1: the line is malformed. */
int rm_lease_event(struct redmutex *rm, const struct reply *reply);

/* rm_leases_due - take each step that is due: see enum rm_lease_step. Calls back. */
void rm_leases_due(struct redmutex *rm);
/* rm_leases_due_us - when rm_leases_due() has something to do; INT64_MAX: never. */
int64_t rm_leases_due_us(const struct redmutex *rm);
/* rm_leases_in_doubt - is a lease over, while the query whether it was renewed is still open? */
bool rm_leases_in_doubt(const struct redmutex *rm);
/*
 * rm_leases_disconnected - mark the locks that wait for the next daemon
 * @by_daemon: the daemon has closed the connection; otherwise it releases the locks now
 */
void rm_leases_disconnected(struct redmutex *rm, bool by_daemon);
/* rm_leases_lost - report the locks that ended with the connection. Calls back. */
void rm_leases_lost(struct redmutex *rm);
/* rm_leases_connected - resume, or ask about, the locks that outlived the last connection. */
void rm_leases_connected(struct redmutex *rm);

/* ---- nesting ---- */

enum { RM_PARENTS_SIZE = PROTO_PARENTS_MAX * (PROTO_TOKEN_LEN + 1) };

/* rm_nesting_add - add parent=, nest= and job= to a complete request. @parents: room for it */
void rm_nesting_add(struct rm_call *call, struct request *request, char parents[RM_PARENTS_SIZE]);
/* rm_nesting_name_job - name this process in job= if necessary. The request is appended next. */
void rm_nesting_name_job(struct redmutex *rm, struct request *request);
/*
 * rm_nesting_refused - handle a daemon that does not know these options
 * @result: of the call; becomes REDMUTEX_EUNSUPPORTED if the call can't do without them
 *
 * Return: true if the call is to be sent again, now without them.
 */
bool rm_nesting_refused(struct rm_call *call, struct redmutex_result *result);

/* ---- resume ---- */

/* rm_resume_init - call it when rm->reconnect_ms is set. @restart_wait_ms: as in the options */
void rm_resume_init(struct redmutex *rm, int64_t restart_wait_ms);
/* rm_resume_close - close all proofs. A forked child may call it without rm->mutex. */
void rm_resume_close(struct redmutex *rm);
/* rm_resume_wants_proof - true once a connection, if the caller is to send HELLO resume=yes. */
bool rm_resume_wants_proof(struct redmutex *rm);
/* rm_resume_receive - recv(2) from rm->fd without waiting, and keep the proof if it arrives. */
ssize_t rm_resume_receive(struct redmutex *rm, void *buffer, size_t size);
/* rm_resume_answered - note the reply to HELLO resume=yes. */
void rm_resume_answered(struct redmutex *rm);
/* rm_resume_expect_no_restart - note that the daemon stops for good, or cannot keep locks. */
void rm_resume_expect_no_restart(struct redmutex *rm);
/* rm_resume_disconnected - set the connection's proof aside. rm_resume_settle() has to follow. */
void rm_resume_disconnected(struct redmutex *rm);
/* rm_resume_settle - close the proofs of earlier connections unless a lock still needs them. */
void rm_resume_settle(struct redmutex *rm);
/* rm_resume_pause_ms - shorten the pause between two tries to connect, soon after a restart. */
int64_t rm_resume_pause_ms(const struct redmutex *rm, int64_t pause_ms);

/* ---- calls ---- */

/*
 * rm_struct_in - copy a struct of options, which begins with its size, over the defaults in `ours`
 * @known: the size of the struct in this version; the caller's may be shorter or longer
 * @least: the size that the struct had in the first version
 *
 * Return: false: `given` is shorter than @least, or sets a field that this version does not know.
 */
bool rm_struct_in(void *ours, size_t known, const void *given, size_t least);
/* rm_size_upto - the size of a struct in the version in which `field` was its last one */
#define rm_size_upto(type, field) (offsetof(type, field) + sizeof(((type *)0)->field))
/* rm_acquire_options - a copy of the options of an ACQUIRE. Return: as rm_struct_in(). */
bool rm_acquire_options(const struct redmutex_acquire_options *given,
			struct redmutex_acquire_options *options);

/*
 * rm_await - wait for the outcome of a call, which must not be used afterwards. Calls back.
 * @wait: out: the outcome; `gone` is set when a callback closed the connection
 * @until_us: the end of the wait, if it is earlier than the call's own timeout
 *
 * Return: 0 or an error.
 */
int rm_await(struct redmutex *rm, struct rm_call *call, struct rm_wait *wait, int64_t until_us);
/*
 * rm_submit - start a request, and wait for its outcome if it has a `wait`. Locks rm->mutex itself.
 * @id: out: the number of the call; may be NULL
 */
int rm_submit(struct redmutex *rm, const struct rm_ask *ask, uint64_t *id);
/* rm_wake - hand an outcome to a blocking call. */
void rm_wake(struct rm_wait *wait, const struct redmutex_result *result);

/* ---- error ---- */

/* rm_error_note - set this thread's redmutex_error_text(), and keep errno. Return: error. */
int rm_error_note(const struct redmutex *rm, int error, const char *format, ...)
	__attribute__((format(printf, 3, 4)));
#define rm_invalid(rm, ...) rm_error_note(rm, REDMUTEX_EINVAL, __VA_ARGS__)
/* rm_error - rm_error_note() with the text of redmutex_strerror(). Return: error. */
int rm_error(const struct redmutex *rm, int error);
/* rm_error_about - put the mutex's name in front of this thread's error text. Return: error. */
int rm_error_about(const char *name, int error);

#endif
