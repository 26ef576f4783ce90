/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_CORE_SLOT_HOST_QUEUE_H
#define REDMUTEXD_CORE_SLOT_HOST_QUEUE_H
/*
 * The queue of hosts (promise 7). A daemon whose clients wait has one entry in a queue in the
 * store, ordered by the arrival of its first waiter. A grant costs the same with any number of
 * hosts:
 *
 * - A waiter is refused: the daemon subscribes, and enters the queue with its next attempt.
 * - A lock is released: the store removes the first host from the queue, keeps the key for that
 *   host (a turn), and notifies it. The store also tells the next host that it is first now.
 * - The turn comes: an attempt replaces the turn by a lock.
 * - A host is distant: its entry asks for a longer turn. If its client works in a loop, the daemon
 *   enters the queue with the release, before the client has asked again.
 * - The waiters give up: the daemon leaves the queue, and passes its turn on.
 * - A host has ended: nobody listens to its channel, so the store drops its entry, at its turn or
 *   when another host finds it at the head.
 * - A host is silent: its turn expires, and the host that is first now checks the key. So does the
 *   daemon that gave the turn (the turn watch), since that host may be silent, too.
 * - The holder has died: the first host checks the key when the lease ends, the others less often.
 * - Clients wait behind a local holder: the daemon enters the queue only with the release. With
 *   `announce`, it lists them for other hosts meanwhile.
 * - The queue is lost: a daemon that enters an empty queue publishes that, and the other waiting
 *   daemons enter again.
 *
 * Programs that poll, such as RedMutex and other libraries, do not enter the queue. For them it has
 * a gap every few seconds, in which the key stays free. A turn looks like a lock to them, so they
 * wait.
 *
 * The queue decides the order only. Exclusion depends on the lock's key alone, so a message or an
 * entry that is lost or late costs no more than time. If the first host crashes or is upgraded, and
 * another library then releases the lock, no message is sent, and the next host notices up to 2 s
 * late. Polling by all hosts would load Redis.
 */
#include "core/state/state.h"

/* Can the daemon enter the queue for its first waiter? It needs a subscription to hear its turn. */
bool host_queue_may_enter(const struct mutex *mutex);
/* Sets op->queuing in the command that the slot is about to send. */
void host_queue_prepare(struct slot *slot, struct store_op *op);
/* Notes what the answer to the command of a slot says about the queue. */
void host_queue_note_answer(struct slot *slot);
/* Notes that other daemons listen to the mutex's channel (store_op.contenders), if any do. */
void host_queue_note_contenders(struct mutex *mutex, const struct store_op *op);
/* Notes a message of the store, before the core acts on it. */
void host_queue_note_message(struct mutex *mutex, enum store_message message);
/* The daemon's position in the queue, from 1 on; 0: it is not in the queue. */
unsigned host_queue_position(const struct mutex *mutex);
/*
 * The delay from the refused attempt @op to the next attempt, unless the turn comes earlier.
 * @usual_us: the delay for a daemon outside the queue
 */
int64_t host_queue_look_us(const struct mutex *mutex, const struct store_op *op, int64_t usual_us);
/* How long it takes until the turns of n_before silent hosts have expired. */
int64_t host_queue_patience_us(unsigned n_before);
/* Asks the store whether hosts wait, since their messages may have been missed. */
void host_queue_probe(struct mutex *mutex);
/* When to call host_queue_update(), even without an event; or CLOCK_NEVER. */
int64_t host_queue_due_us(const struct mutex *mutex);
/* Announces changes of the waiters, and leaves the queue if none waits for other hosts. */
void host_queue_update(struct mutex *mutex);
/* Handles the answer to a task of the kind TASK_SERVE. */
void host_queue_served(struct task *task);

#endif
