/* SPDX-License-Identifier: MIT */
/* Decides whether a fence comes from a bare INCR or from a script. */
#include "config.h"

#include "store/redis/link/link_private.h"

/*
 * Each fence must be larger than all earlier ones (promise 9), even if the server has lost the
 * fence counter or has an old copy of it. So a script raises the counter to the server's clock in
 * microseconds. The clock is ahead of all earlier fences, since no mutex is granted a million times
 * a second. After that, a bare INCR is enough for the next fences, and costs less. The script is
 * used again when the counter may have gone back:
 *
 *  - INCR answers less than the daemon has seen: the counter was deleted, or has expired.
 *  - The connection is new: the server may be another one, or have restarted with older data.
 *  - ORIGIN_US have passed: within that time, no master loses data and keeps its connections.
 *
 * A member of a quorum misses some grants, so quorum.c has further rules.
 */
constexpr int64_t ORIGIN_US = 10000000;

/*
 * Return: the token for store_fence.origin. It changes with each connection, and every
 * ORIGIN_US. If the last fence of a mutex came with the same token, the server still has the fence
 * counter, so an INCR gives the next fence. Otherwise, a script first raises the counter to the
 * server's clock.
 */
static uint32_t link_fence_origin(struct link *link)
{
	static uint32_t last;
	const int64_t now_us = link_now_us(link);

	if (now_us >= link->origin_until_us) {
		link->origin = ++last ? last : ++last;
		link->origin_until_us = now_us + ORIGIN_US;
	}
	return link->origin;
}

void link_prepare_fence(struct link *link, struct store_op *op, enum script_form form)
{
	const uint32_t origin = link_fence_origin(link);

	if (op->fence.origin != origin || form != SCRIPT_SHORT ||
	    !handshake_allows_transactions(&link->shake))
		op->fence.origin = 0;
	if (script_is_transaction(op))
		op->link.n_ahead += SCRIPT_N_QUEUED;
	else
		op->acquire.plain = false;
}

void link_note_fence_origin(const struct link *link, struct store_op *op)
{
	/* A daemon that waits in the queue of hosts keeps its old token, for use in its turn. */
	if (op->status == STORE_HELD && op->queuing.on)
		return;
	if (op->status != STORE_OK || !op->fence.value)
		op->fence.origin = 0;
	else if (!op->fence.origin)
		op->fence.origin = link->origin;
}
