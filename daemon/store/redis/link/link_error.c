/* SPDX-License-Identifier: MIT */
/* Handles an error in reply to an op: repeats, redirects or fails the op. */
#include "config.h"

#include "store/redis/link/link_private.h"

#include <stdio.h>
#include <string.h>

#include "store/message.h"
#include "util/log.h"

void link_leave_replica(struct link *link, const struct error_reply *error)
{
	if (link->state != LINK_UP)
		return;
	link->conn.shun = true;
	link_drain(link, error->shown);
	link->setup->class->demoted(link);
}

/* Handles MOVED, ASK or TRYAGAIN: a node of a cluster has not carried out the op. */
static void link_redirected(struct link *link, struct store_op *op, const struct error_reply *error)
{
	const bool names_node = server_error_names_node(error->raw);
	char text[LINK_TEXT_SIZE];

	if (link->setup->class->redirected(link, op, error))
		return;
	if (!names_node) {
		link_answer_failure(link, op, STORE_REFUSED, false, error->shown);
		return;
	}
	/* The map can be read, so the store becomes a cluster, which takes over the waiting ops. */
	if (link->shake.n_masters > 0) {
		link_requeue(link, op);
		return;
	}
	message_format(text, sizeof(text), "the server is a cluster node, which requires %s: %s",
		       link->setup->detects_cluster ? "+cluster|slots in the ACL rule"
						    : "a redis-cluster:// url",
		       error->shown);
	link->setup->class->denied(link->setup, text);
	link_answer_failure(link, op, STORE_REFUSED, true, text);
}

/* A former master has refused the op, so the op gets one more connection. */
static void link_follow_failover(struct link *link, struct store_op *op,
				 const struct error_reply *error)
{
	op->link.returned = true;
	link_requeue(link, op);
	link_leave_replica(link, error);
}

void link_op_error(struct link *link, struct store_op *op, const struct error_reply *error)
{
	const enum server_error class = server_error_classify(error->raw);
	const bool needs_scripts = server_error_is_about_scripts(error->raw);
	char text[LINK_TEXT_SIZE];
	bool lasting;

	if (op->verb == STORE_CHECK && strncmp(error->raw, "WRONGTYPE", 9) == 0) {
		link_fail_op(op, STORE_HELD, false, NULL);
		script_read_other_type(op, &link->room, NULL);
		link_answer(link, op);
		return;
	}
	if (class == SERVER_ERROR_NO_SCRIPT) {
		link_requeue(link, op);
		return;
	}
	/*
	 * The two keys of a glance at the queue may be on different nodes. So the glance is refused
	 * instead of redirected, and a LOOK follows.
	 */
	if (class == SERVER_ERROR_REDIRECT && !op->glances_at_queue) {
		link_redirected(link, op, error);
		return;
	}
	if (class == SERVER_ERROR_REPLICA && !op->link.returned) {
		link_follow_failover(link, op, error);
		return;
	}
	if (server_error_is_cluster_down(error->raw))
		link->setup->class->cluster_down(link);
	/* Locks may work although these commands don't, so the store has not failed. */
	if ((op->verb == STORE_HISTORY || op->is_glance) && class != SERVER_ERROR_REPLICA &&
	    class != SERVER_ERROR_LOGIN) {
		message_format(text, sizeof(text), "%s%s", error->shown,
			       op->verb == STORE_HISTORY && server_error_is_about_keys(error->raw)
				       ? "; hint: see \"Access rules\" in redmutexd(8)"
				       : "");
		link_answer_failure(link, op, STORE_REFUSED, class != SERVER_ERROR_BUSY, text);
		return;
	}
	link->setup->stats->errors++;
	if (class == SERVER_ERROR_OTHER && !needs_scripts) {
		log_warning("%s: unexpected error: %s", link->setup->name, error->shown);
		link_answer_failure(link, op, STORE_UNKNOWN, false, error->shown);
		return;
	}
	/*
	 * Reconnect. This rereads the password file, and the handshake fails if the user may not
	 * run scripts. On the old connection, a bare SET would acquire locks that nobody could
	 * release.
	 */
	if (class == SERVER_ERROR_REPLICA || class == SERVER_ERROR_LOGIN || needs_scripts) {
		server_error_with_hint(error->raw, error->shown, text, sizeof(text));
		link_drain(link, text);
	}
	lasting = class != SERVER_ERROR_BUSY && class != SERVER_ERROR_REPLICA;
	message_format(text, sizeof(text), "%s", error->shown);
	if (server_error_is_about_keys(error->raw))
		snprintf(text, sizeof(text),
			 "NOPERM the ACL rule must allow the keys %.80s and %.80s:*", op->key->key,
			 op->key->stem);
	if (op->verb == STORE_SCAN && class == SERVER_ERROR_DENIED)
		snprintf(text, sizeof(text),
			 "NOPERM listing all hosts requires +scan in the ACL rule");
	if (lasting)
		link->setup->class->denied(link->setup, text);
	else
		link->setup->class->wrote(link->setup, error);
	link_answer_failure(link, op, STORE_REFUSED, lasting, text);
}

/* Handles an EXECABORT like the error that has caused it. */
static void link_aborted(struct link *link, struct store_op *op, const struct error_reply *error)
{
	static const char because[] = "because of: ";
	const char *mark = strstr(error->raw, because);
	struct error_reply cause = link->declined;

	if (mark) {
		const size_t offset = (size_t)(mark - error->raw) + strlen(because);

		strcpy(cause.raw, error->raw + offset);
		strcpy(cause.shown, error->shown + offset);
	}
	link_op_error(link, op, &cause);
}

void link_transaction_error(struct link *link, struct store_op *op, const struct error_reply *error)
{
	const bool aborted = strncmp(error->raw, "EXECABORT", 9) == 0;

	/*
	 * No command was carried out: the server has refused one of them, or a node of a cluster
	 * has refused the EXEC because the hash slot has moved meanwhile.
	 */
	if (aborted || server_error_classify(error->raw) == SERVER_ERROR_REDIRECT) {
		if (script_is_transaction(op))
			link_requeue(link, op); /* written again as a script, without MULTI */
		else if (aborted)
			link_aborted(link, op, error);
		else
			link_op_error(link, op, error);
		return;
	}
	/* If MULTI was refused, the other commands may have been carried out: answer UNKNOWN. */
	link->setup->stats->errors++;
	link_drain(link, error->shown);
	link_answer_failure(link, op, STORE_UNKNOWN, false, error->shown);
}
