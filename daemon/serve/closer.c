/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "serve/closer.h"

#include <poll.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/queue.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#include "util/alloc.h"
#include "util/text.h"
#include "util/thread.h"

#ifndef sigev_notify_thread_id /* older releases of glibc lack this name */
#define sigev_notify_thread_id _sigev_un._tid
#endif

#define CONNECTIONS ((uid_t)-1) /* in place of a user */

constexpr int CLOSER_FDS_MAX = 256; /* of one user */
constexpr int CLOSER_CONNECTIONS_MAX = 32;
constexpr int FIRST_INTERRUPT_NS = 100000;
constexpr int NEXT_INTERRUPT_NS = 5000000;
constexpr int FINISH_MS = 50;

/* The descriptors of one user. Its thread frees it once they are all closed. */
struct close_queue {
	uid_t uid;
	int *fds;
	size_t n_fds;
	bool has_thread;
	LIST_ENTRY(close_queue) entry;
};

/* The threads may outlive the server, so this belongs to the process. */
static struct {
	pthread_mutex_t mutex; /* protects the queues; never held during close(2) */
	LIST_HEAD(, close_queue) queues;
	atomic_uint n_queues; /* so that ordinary clients need no mutex */
} closer = {.mutex = PTHREAD_MUTEX_INITIALIZER};

/* ------------------------------------------------------------------ interrupting a call */

/* Sends SIGWINCH to the calling thread. It is unused, and harmless if it survives an upgrade. */
struct interrupter {
	bool has_timer;
	timer_t timer;
};

static void on_interrupt(int)
{
}

static void interrupter_start(struct interrupter *interrupter)
{
	const struct sigaction action = {.sa_handler = on_interrupt, .sa_flags = SA_RESTART};
	const struct itimerspec times = {.it_value.tv_nsec = FIRST_INTERRUPT_NS,
					 .it_interval.tv_nsec = NEXT_INTERRUPT_NS};
	struct sigevent event = {.sigev_notify = SIGEV_THREAD_ID, .sigev_signo = SIGWINCH};
	sigset_t signals;

	sigaction(SIGWINCH, &action, NULL);
	sigemptyset(&signals);
	sigaddset(&signals, SIGWINCH);
	pthread_sigmask(SIG_UNBLOCK, &signals, NULL);
	event.sigev_notify_thread_id = (pid_t)syscall(SYS_gettid);
	interrupter->has_timer = timer_create(CLOCK_MONOTONIC, &event, &interrupter->timer) == 0;
	if (interrupter->has_timer)
		timer_settime(interrupter->timer, 0, &times, NULL);
}

static void interrupter_stop(const struct interrupter *interrupter)
{
	if (interrupter->has_timer)
		timer_delete(interrupter->timer);
}

static void close_without_lingering(int fd)
{
	struct interrupter interrupter;

	interrupter_start(&interrupter);
	close(fd);
	interrupter_stop(&interrupter);
}

/* The kernel closes the descriptors that come with the bytes. */
static void discard_input(int fd)
{
	struct interrupter interrupter;
	char bytes[16384];
	ssize_t n;

	do {
		interrupter_start(&interrupter);
		n = recv(fd, bytes, sizeof(bytes), MSG_DONTWAIT);
		interrupter_stop(&interrupter);
	} while (n > 0);
}

/* ------------------------------------------------------------------ queues */

static void *queue_run(void *arg)
{
	struct close_queue *queue = arg;

	pthread_mutex_lock(&closer.mutex);
	while (queue->n_fds > 0) {
		const int fd = queue->fds[--queue->n_fds];

		pthread_mutex_unlock(&closer.mutex);
		if (queue->uid == CONNECTIONS)
			discard_input(fd);
		close_without_lingering(fd);
		pthread_mutex_lock(&closer.mutex);
	}
	LIST_REMOVE(queue, entry);
	free(queue->fds);
	free(queue);
	closer.n_queues--;
	pthread_mutex_unlock(&closer.mutex);
	return NULL;
}

/* The caller has the mutex. If no thread can be started, a later call tries again. */
static void queue_ensure_thread(struct close_queue *queue)
{
	if (!queue->has_thread)
		queue->has_thread = thread_start(queue_run, queue) == 0;
}

/* The caller has the mutex. */
static struct close_queue *queue_find(uid_t uid)
{
	struct close_queue *queue;

	LIST_FOREACH (queue, &closer.queues, entry)
		if (queue->uid == uid)
			break;
	return queue;
}

static size_t count_waiting(uid_t uid)
{
	struct close_queue *queue;
	size_t n_fds = 0;

	if (closer.n_queues == 0)
		return 0;
	pthread_mutex_lock(&closer.mutex);
	queue = queue_find(uid);
	if (queue) {
		queue_ensure_thread(queue);
		n_fds = queue->n_fds;
	}
	pthread_mutex_unlock(&closer.mutex);
	return n_fds;
}

/* ------------------------------------------------------------------ for the event loop */

void closer_add(uid_t uid, int fd)
{
	struct close_queue *queue;

	pthread_mutex_lock(&closer.mutex);
	queue = queue_find(uid);
	if (!queue) {
		queue = xcalloc(1, sizeof(*queue));
		queue->uid = uid;
		LIST_INSERT_HEAD(&closer.queues, queue, entry);
		closer.n_queues++;
	}
	queue->fds = xrealloc(queue->fds, queue->n_fds + 1, sizeof(*queue->fds));
	queue->fds[queue->n_fds++] = fd;
	queue_ensure_thread(queue);
	pthread_mutex_unlock(&closer.mutex);
}

bool closer_is_full(uid_t uid)
{
	return count_waiting(uid) >= CLOSER_FDS_MAX;
}

void closer_add_connection(int fd)
{
	closer_add(CONNECTIONS, fd);
}

bool closer_is_congested(void)
{
	return count_waiting(CONNECTIONS) >= CLOSER_CONNECTIONS_MAX;
}

void closer_close_listener(int fd)
{
	close_without_lingering(fd);
}

bool closer_finish(char *why, size_t size)
{
	struct close_queue *queue;

	for (int ms = 0; ms < FINISH_MS && closer.n_queues > 0; ms++)
		poll(NULL, 0, 1);
	pthread_mutex_lock(&closer.mutex);
	queue = LIST_FIRST(&closer.queues);
	if (queue) {
		queue_ensure_thread(queue);
		if (queue->uid == CONNECTIONS)
			refuse(why, size, "still closing connections with unread file descriptors");
		else
			refuse(why, size, "still closing a file descriptor that uid %u has sent",
			       (unsigned)queue->uid);
	}
	pthread_mutex_unlock(&closer.mutex);
	return queue == NULL;
}
