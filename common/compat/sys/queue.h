/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_COMPAT_SYS_QUEUE_H
#define REDMUTEXD_COMPAT_SYS_QUEUE_H
/*
 * The lists and tail queues of queue(3), for C libraries without them, such as musl.
 *
 * The `link` of an element points to the pointer that points to that element. The `link` of a tail
 * queue's head points to the NULL at the end of the queue.
 */
#include <stddef.h>

#define LIST_HEAD(name, type)                                                                      \
	struct name {                                                                              \
		struct type *next;                                                                 \
	}
#define TAILQ_HEAD(name, type)                                                                     \
	struct name {                                                                              \
		struct type *next, **link;                                                         \
	}
#define LIST_ENTRY(type) TAILQ_HEAD(, type)
#define TAILQ_ENTRY(type) TAILQ_HEAD(, type)

#define LIST_HEAD_INITIALIZER(head)                                                                \
	{                                                                                          \
		NULL                                                                               \
	}
#define TAILQ_HEAD_INITIALIZER(head)                                                               \
	{                                                                                          \
		NULL, &(head).next                                                                 \
	}
#define LIST_INIT(head) ((void)((head)->next = NULL))
#define TAILQ_INIT(head) ((void)((head)->next = NULL, (head)->link = &(head)->next))

#define LIST_FIRST(head) ((head)->next)
#define LIST_EMPTY(head) ((head)->next == NULL)
#define LIST_NEXT(element, field) ((element)->field.next)
#define LIST_FOREACH(element, head, field)                                                         \
	for ((element) = (head)->next; (element); (element) = (element)->field.next)
#define TAILQ_FIRST LIST_FIRST
#define TAILQ_EMPTY LIST_EMPTY
#define TAILQ_NEXT LIST_NEXT
#define TAILQ_FOREACH LIST_FOREACH

/* The element whose `next` is at `at`, found by the `link` behind it. NULL: `at` is in a head. */
#define QUEUE_OWNER(at) (**(typeof(at) *)((at) + 1))
#define TAILQ_LAST(head, name) QUEUE_OWNER((head)->link)
#define TAILQ_PREV(element, name, field) QUEUE_OWNER((element)->field.link)
#define TAILQ_FOREACH_REVERSE(element, head, name, field)                                          \
	for ((element) = TAILQ_LAST(head, name); (element);                                        \
	     (element) = TAILQ_PREV(element, name, field))

/* Inserts at the pointer `at`. `end`: the `link` of a tail queue's head, or NULL. */
#define QUEUE_INSERT(at, element, field, end)                                                      \
	do {                                                                                       \
		typeof(at) at_ = (at), *end_ = (end);                                          \
		typeof(*at_) new_ = (element);                                                 \
                                                                                                   \
		new_->field.next = *at_;                                                           \
		new_->field.link = at_;                                                            \
		if (*at_)                                                                          \
			(*at_)->field.link = &new_->field.next;                                    \
		else if (end_)                                                                     \
			*end_ = &new_->field.next;                                                 \
		*at_ = new_;                                                                       \
	} while (0)
#define LIST_INSERT_HEAD(head, element, field) QUEUE_INSERT(&(head)->next, element, field, NULL)
#define LIST_INSERT_AFTER(other, element, field)                                                   \
	QUEUE_INSERT(&(other)->field.next, element, field, NULL)
#define LIST_INSERT_BEFORE(other, element, field)                                                  \
	QUEUE_INSERT((other)->field.link, element, field, NULL)
#define TAILQ_INSERT_BEFORE LIST_INSERT_BEFORE
#define TAILQ_INSERT_HEAD(head, element, field)                                                    \
	QUEUE_INSERT(&(head)->next, element, field, &(head)->link)
#define TAILQ_INSERT_TAIL(head, element, field)                                                    \
	QUEUE_INSERT((head)->link, element, field, &(head)->link)
#define TAILQ_INSERT_AFTER(head, other, element, field)                                            \
	QUEUE_INSERT(&(other)->field.next, element, field, &(head)->link)

#define QUEUE_REMOVE(element, field, end)                                                          \
	do {                                                                                       \
		typeof((element)->field.link) at_ = (element)->field.link, *end_ = (end);      \
                                                                                                   \
		*at_ = (*at_)->field.next;                                                         \
		if (*at_)                                                                          \
			(*at_)->field.link = at_;                                                  \
		else if (end_)                                                                     \
			*end_ = at_;                                                               \
	} while (0)
#define LIST_REMOVE(element, field) QUEUE_REMOVE(element, field, NULL)
#define TAILQ_REMOVE(head, element, field) QUEUE_REMOVE(element, field, &(head)->link)

#define TAILQ_CONCAT(head, other, field)                                                           \
	do {                                                                                       \
		if (!TAILQ_EMPTY(other)) {                                                         \
			*(head)->link = (other)->next;                                             \
			(other)->next->field.link = (head)->link;                                  \
			(head)->link = (other)->link;                                              \
			TAILQ_INIT(other);                                                         \
		}                                                                                  \
	} while (0)

#endif
