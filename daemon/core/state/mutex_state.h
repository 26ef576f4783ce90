/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_CORE_STATE_MUTEX_STATE_H
#define REDMUTEXD_CORE_STATE_MUTEX_STATE_H

/*
 * The states of a mutex and its slots. Only slot_set_state() and mutex_set_waiting() change them.
 *
 *	FREE -> ACQUIRING -> HELD -> HANDING_ON -> HELD ...	local waiters
 *		|	     |  \-> RELEASING -> FREE		no local waiter
 *		|	     \----> LINGERING -> HELD | RELEASING
 *		\-> ELSEWHERE -> ACQUIRING ...			another host holds it
 *	RELEASING -> YIELDING -> ACQUIRING			other hosts had the first chance
 *	ACQUIRING, HANDING_ON -> SETTLING -> ...		a command was not answered
 */
enum mutex_state {
	MUTEX_FREE,	 /* no claim, and no client waits */
	MUTEX_ACQUIRING, /* an ACQUIRE is open */
	MUTEX_HELD,	 /* a client of this daemon holds it */
	/* A REPLACE is open: the lock goes from one local client to the next. */
	MUTEX_HANDING_ON,
	MUTEX_RELEASING, /* a RELEASE is open, or will be sent again */
	/*
	 * No client holds the claim. Either the next local client gets it without a command
	 * (slot_lingers_freely()), or it waits for its last holder to stop (slot_is_blocked()).
	 */
	MUTEX_LINGERING,
	MUTEX_ELSEWHERE, /* clients wait; another host holds it, or the store does not answer */
	MUTEX_YIELDING,	 /* clients wait, but other daemons have the first chance */
	MUTEX_SETTLING,	 /* an ACQUIRE or REPLACE was not answered and is sent again */
	N_MUTEX_STATES
};

#endif
