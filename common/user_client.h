/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_COMMON_USER_CLIENT_H
#define REDMUTEX_COMMON_USER_CLIENT_H
/*
 * Finds the user daemon without starting it. The library, the command and a starting daemon all
 * search in this way. PROTOCOL.md describes the search for other clients.
 */
#include <stddef.h>
#include <sys/types.h>

#include "common/user_files.h"
#include "proto/reply.h"

/* A daemon that does not answer HELLO within this time is busy or hangs, but it is running. */
constexpr int USER_HELLO_MS = 1000;

/* Begins a warning of `redmutexd --user --background` that its caller passes on. */
#define USER_TEXT_NO_UPGRADE "cannot upgrade the user daemon to " PACKAGE_VERSION

enum user_search {
	USER_FOUND,
	USER_NOT_RUNNING,
	USER_BACKLOG_FULL,
	USER_FORBIDDEN, /* a sandbox forbids the connection, or the daemon cannot identify us */
	USER_IMPOSTOR,	/* another user has bound the abstract socket */
	USER_FAILED,	/* for example, out of descriptors */
};

struct user_client {
	int fd;		/* non-blocking; the reply to HELLO is still unread. -1: not found */
	int error;	/* the errno of a failed search */
	pid_t peer_pid; /* the process that listens; 0: it is in another pid namespace */
	uid_t peer_uid;

	/* From the reply to HELLO. Members that it lacks are empty or 0. */
	char version[32];
	pid_t pid; /* in the daemon's pid namespace */
	char config_id[USER_FILE_ID_SIZE];
	char config_path[PATH_MAX];
	bool has_warnings; /* that no client has fetched yet */
};

/* Connects and sends HELLO. @wait_ms: how long to wait for the reply */
enum user_search user_client_open(struct user_client *client, int wait_ms);
void user_client_close(struct user_client *client);

/* Words a result other than USER_FOUND for people, with a hint. */
void user_client_explain(const struct user_client *client, enum user_search result, char *text,
			 size_t size);

/* True if the daemon is known to be of an older release than this program. */
bool user_client_is_newer(const struct user_client *client);

/* Receives the two words of an ITEM line, decoded. */
typedef void user_item_fn(void *arg, const char *key, const char *value);

/*
 * user_client_ask - send a request and wait for its reply, for ten seconds at most
 * @request: without a tag and a line feed
 * @item: may be NULL
 * @why: out: the text of an error
 *
 * Return: PROTO_OK, or the daemon's error; PROTO_E_UNAVAILABLE also if there is no reply.
 */
enum proto_error user_client_ask(struct user_client *client, const char *request,
				 user_item_fn *item, void *arg, char *why, size_t size);

/* Waits until the daemon closes the connection. Return: false after ten seconds. */
bool user_client_await_close(struct user_client *client);

#endif
