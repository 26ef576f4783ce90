/* SPDX-License-Identifier: MIT */
/* The meaning of a Redis server's error replies for a command. */
#include "config.h"

#include "store/redis/conn/server_error.h"

#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include "proto/basics.h"
#include "store/env.h"
#include "store/message.h"

/* The kinds of errors that are recognised by their first word. */
static const struct {
	const char *word;
	enum server_error class;
} words[] = {
	{"LOADING", SERVER_ERROR_BUSY},
	{"OOM", SERVER_ERROR_BUSY},
	{"BUSY", SERVER_ERROR_BUSY},
	{"CLUSTERDOWN", SERVER_ERROR_BUSY},
	{"NOREPLICAS", SERVER_ERROR_BUSY},
	{"MISCONF", SERVER_ERROR_BUSY},
	{"TRYAGAIN", SERVER_ERROR_REDIRECT},
	{"READONLY", SERVER_ERROR_REPLICA},
	{"MASTERDOWN", SERVER_ERROR_REPLICA},
	{"NOAUTH", SERVER_ERROR_LOGIN},
	{"WRONGPASS", SERVER_ERROR_LOGIN},
	{"NOPERM", SERVER_ERROR_DENIED},
	{"WRONGTYPE", SERVER_ERROR_DENIED},
	{"DENIED", SERVER_ERROR_DENIED},
	{"CROSSSLOT", SERVER_ERROR_DENIED},
	{"FENCE", SERVER_ERROR_DENIED}, /* from this daemon's scripts */
	{"NOSCRIPT", SERVER_ERROR_NO_SCRIPT},
	{"MOVED", SERVER_ERROR_REDIRECT},
	{"ASK", SERVER_ERROR_REDIRECT},
};

/*
 * The kinds of errors whose first word is ERR. They are recognised by a part of their text,
 * ignoring case: Valkey 9.1 has "Attempted" where older servers have "Script attempted".
 */
static const struct {
	const char *part;
	enum server_error class;
} phrases[] = {
	{"invalid password", SERVER_ERROR_LOGIN},
	{"ERR AUTH ", SERVER_ERROR_LOGIN},
	{"no password is set", SERVER_ERROR_LOGIN},
	{"max number of clients", SERVER_ERROR_BUSY},
	{"unknown command", SERVER_ERROR_NO_COMMAND},
	{"unknown subcommand", SERVER_ERROR_NO_COMMAND},
	{"DB index is out of range", SERVER_ERROR_DENIED},
	/* An ACL forbids a script's command or key. First Redis 7's text, then two of Redis 6. */
	{"ACL failure in script", SERVER_ERROR_DENIED},
	{"can't run this command", SERVER_ERROR_DENIED},
	{"can't access at least one of the keys", SERVER_ERROR_DENIED},
	/* The cluster is down, and a script has tried to write although only reads are allowed. */
	{"while the cluster is down", SERVER_ERROR_BUSY},
	/* While a hash slot moves, a script has used an undeclared key that is on another node. */
	{"attempted to access a non local key", SERVER_ERROR_REDIRECT},
};

/*
 * Servers have different texts for a forbidden or unknown EVAL, so this function only looks for
 * single words. Errors about a missing script, or from inside a script, do not count.
 */
bool server_error_is_about_scripts(const char *text)
{
	switch (server_error_classify(text)) {
	case SERVER_ERROR_NO_COMMAND:
	case SERVER_ERROR_DENIED:
	case SERVER_ERROR_OTHER:
		return (strcasestr(text, "eval") || strcasestr(text, "lua")) &&
		       !strstr(text, "running script") && !strstr(text, "in script");
	default:
		return false;
	}
}

bool server_error_is_about_keys(const char *text)
{
	/* The texts of Redis 6 and 7.0, and then of later servers. */
	return server_error_classify(text) == SERVER_ERROR_DENIED &&
	       (strstr(text, "one of the keys") || strstr(text, "permissions to access")) &&
	       !strstr(text, "channel");
}

bool server_error_is_about_connections(const char *text)
{
	return strstr(text, "max number of clients");
}

void server_error_with_hint(const char *error, const char *reason, char *text, size_t size)
{
	const size_t len = strlen(reason);
	const char *hint = NULL;

	if (server_error_classify(error) == SERVER_ERROR_LOGIN)
		hint = "check the password in the URL or in password_file";
	else if (server_error_is_about_connections(error))
		hint = STORE_HINT_MAXCLIENTS;
	if (!hint || strstr(reason, "; hint: "))
		snprintf(text, size, "%s", reason);
	else
		message_format(text, size, "%.*s; hint: %s", (int)len - (reason[len - 1] == '.'),
			       reason, hint);
}

bool server_error_is_delay(const char *text)
{
	static const char *const parts[] = {
		"LOADING ",
		/* Replies to AUTH, of ElastiCache and then of Memorystore. */
		"service is not available",
		"Exceeded limit of IAM Authentication requests",
		"ERR_IAM_EXHAUSTED",
		"ERR_IAM_OTHER",
	};

	for (size_t i = 0; i < ARRAY_SIZE(parts); i++) {
		if (strstr(text, parts[i]))
			return true;
	}
	return false;
}

bool server_error_is_lasting(const char *text)
{
	const enum server_error class = server_error_classify(text);

	return class != SERVER_ERROR_BUSY && class != SERVER_ERROR_REPLICA &&
	       class != SERVER_ERROR_REDIRECT && !server_error_is_delay(text);
}

const char *server_error_refusal(const char *text)
{
	static const struct {
		const char *error, *word;
	} refusals[] = {
		{"OOM ", "full"},
		{"MISCONF ", "cannot_save"},
		{"NOREPLICAS ", "too_few_replicas"},
		{"READONLY ", "readonly"},
	};
	const enum server_error class = server_error_classify(text);

	for (size_t i = 0; i < ARRAY_SIZE(refusals); i++) {
		if ((class == SERVER_ERROR_BUSY || class == SERVER_ERROR_REPLICA) &&
		    strstr(text, refusals[i].error))
			return refusals[i].word;
	}
	return NULL;
}

bool server_error_names_node(const char *text)
{
	return strncmp(text, "MOVED ", 6) == 0 || strncmp(text, "ASK ", 4) == 0;
}

bool server_error_is_unserved(const char *text)
{
	return strstr(text, "slot not served");
}

bool server_error_is_cluster_down(const char *text)
{
	return strstr(text, "CLUSTERDOWN") || strstr(text, "cluster is down");
}

enum server_error server_error_classify(const char *text)
{
	static const char wrapper[] = "ERR Error running script";
	static const char aborted[] = "EXECABORT Transaction discarded because of: ";
	size_t len;

	if (strncmp(text, aborted, strlen(aborted)) == 0)
		text += strlen(aborted);
	len = strcspn(text, " ");
	if (server_error_is_unserved(text))
		return SERVER_ERROR_REDIRECT;
	for (size_t i = 0; i < ARRAY_SIZE(words); i++) {
		if (strlen(words[i].word) == len && strncmp(text, words[i].word, len) == 0)
			return words[i].class;
	}
	for (size_t i = 0; i < ARRAY_SIZE(phrases); i++) {
		if (strcasestr(text, phrases[i].part))
			return phrases[i].class;
	}
	if (strncmp(text, wrapper, sizeof(wrapper) - 1) == 0) {
		for (size_t i = 0; i < ARRAY_SIZE(words); i++) {
			const char *at = strstr(text, words[i].word);

			/* The error of the script's command is at the end, as "-OOM ...". */
			if (at && (at[-1] == ' ' || at[-1] == '-') &&
			    at[strlen(words[i].word)] == ' ')
				return words[i].class;
		}
	}
	return SERVER_ERROR_OTHER;
}
