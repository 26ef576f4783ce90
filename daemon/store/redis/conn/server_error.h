/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_STORE_REDIS_CONN_SERVER_ERROR_H
#define REDMUTEXD_STORE_REDIS_CONN_SERVER_ERROR_H
/* The meaning of a Redis server's error replies for a command. Pass error_reply.raw as the text. */
#include <stddef.h>

enum server_error {
	SERVER_ERROR_OTHER,	 /* all or a part of the command may have been carried out */
	SERVER_ERROR_BUSY,	 /* not carried out; another try may succeed */
	SERVER_ERROR_REPLICA,	 /* not carried out: the server is no master (any more) */
	SERVER_ERROR_LOGIN,	 /* not carried out: user or password are missing or wrong */
	SERVER_ERROR_DENIED,	 /* not carried out, until an administrator changes something */
	SERVER_ERROR_NO_COMMAND, /* not carried out: the server does not know the command */
	SERVER_ERROR_NO_SCRIPT,	 /* the server does not have the script of an EVALSHA */
	SERVER_ERROR_REDIRECT,	 /* not carried out: another node has the key, or will get it */
};

/*
 * server_error_classify - the kind of an error
 * @text: as received, without the minus sign
 *
 * Redis before 7 puts "ERR Error running script" before an error of a script's command. This prefix
 * is skipped, and the command's error is classified. So is the prefix of a refused EXEC.
 */
enum server_error server_error_classify(const char *text);

/* Does the server ask its clients to wait: is it loading its data, or unable to check logins? */
bool server_error_is_delay(const char *text);

/* Is the command refused until an administrator changes something? */
bool server_error_is_lasting(const char *text);

/*
 * Does a node say that no node serves the key's hash slot? Other nodes may know its master, for
 * example just after a failover. Commands for other hash slots work.
 */
bool server_error_is_unserved(const char *text);

/* Does a node say that its cluster is down? */
bool server_error_is_cluster_down(const char *text);

/* Is the error MOVED or ASK? */
bool server_error_names_node(const char *text);

/* Does the error say that the user may not run scripts, or that the server has no scripting? */
bool server_error_is_about_scripts(const char *text);

/* Does the error say that an ACL rule forbids one of the command's keys? */
bool server_error_is_about_keys(const char *text);

/* Does the error say that the server has reached its maxclients? */
bool server_error_is_about_connections(const char *text);

/*
 * Copies the @reason why a connection failed. Adds a hint if @error, which may be empty, reports a
 * rejected login or too many connections.
 */
void server_error_with_hint(const char *error, const char *reason, char *text, size_t size);

/*
 * server_error_refusal - why does a server refuse writes, while it may still answer reads?
 *
 * Return: the value for store= (see PROTOCOL.md), such as "full", or NULL for any other error.
 */
const char *server_error_refusal(const char *text);

#endif
