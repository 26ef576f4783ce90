/* SPDX-License-Identifier: MIT */
/*
 * What goes between daemons and a store about one mutex: acquire, replace, release, settle, loss of a
 * connection, upgrade, crash, expiry, wake-up. To be checked by spin: scripts/model.
 *
 * Every run of this model ends: clients are counted, and so are faults. So that nothing is forgotten
 * and nobody sleeps for ever is a question of safety: when nothing can happen any more (`timeout`),
 * nobody waits, nothing stands in the store, and no journal names a string.
 *
 * Time is one bit a string: over[s] says that the lease which was counted from before the command with
 * s was sent has passed. It may become true at any moment; the store's own expiry of the key comes
 * after it, since the store counts from later and the drift is taken off.
 *
 * An inline is a transition of a daemon or of the store; `counterparts` names the function of each.
 * With -DBREAK_... a transition is wrong on purpose, and the check has to fail: scripts/model tries.
 */
#ifndef DAEMONS
#define DAEMONS 2
#endif
#ifndef SLOTS
#define SLOTS 1 /* places of the mutex: with 2 or more, a key each */
#endif
#ifndef CLIENTS
#define CLIENTS 2 /* a daemon, one after the other or at once */
#endif
#ifndef FAULTS
#define FAULTS 2 /* lost connections, upgrades, crashes, leases that pass, give-ups of all */
#endif
#ifndef STRINGS
#define STRINGS 6 /* more than are ever met at a time, or fresh() fails */
#endif
#define has(set, s) ((set) & (1 << (s)))

mtype = { NONE, ACQUIRE, REPLACE, RELEASE };		   /* commands */
mtype = { OK, NOT_OK, UNKNOWN };			   /* answers; NOT_OK is HELD or GONE */
mtype = { FREE, ACQUIRING, HOLDING, HANDING_ON, ELSEWHERE }; /* what a mutex is in its daemon */

typedef command {
	mtype verb = NONE;
	byte s, next;
	bool cleanup;	/* a removal, rather than the mutex's own command */
	bool unsettled; /* when it was sent, an older one with that string could still be carried out */
};

/* ---- the store ---- */
byte value[SLOTS];	/* a string, or 0 */
byte counter;		/* of fences */
bool watching[DAEMONS]; /* the channel is subscribed */

/* ---- daemons ---- */
mtype state[DAEMONS] = FREE;
command sent[DAEMONS];	  /* at most one that changes the holder is open */
command late[DAEMONS];	  /* lost with its connection: carried out later, or never */
mtype answer[DAEMONS] = NONE;
byte answer_fence[DAEMONS];
byte claim[DAEMONS];	  /* the string that this daemon means to have in the store, or 0 */
short journal[DAEMONS];	  /* strings that may stand, or come to stand, because of this daemon */
short tried[DAEMONS];	  /* of these, removed once; again when the older commands are dead */
bool look[DAEMONS];	  /* something may have changed since it was asked last */

/* ---- clients ---- */
byte to_come[DAEMONS] = CLIENTS;
byte waiting[DAEMONS];
byte holder[DAEMONS];	/* the string of the lock that a client holds, or 0 */
byte last_fence;	/* of all grants */

bool over[STRINGS + 1];
byte faults = FAULTS;

/* Inside of a step only. */
hidden byte d_, e_, i_, n_held_, next_, victim_, fence_;
hidden byte used_, settling_; /* 0 or 1 */
hidden mtype result_;

/* A lost command is alive that may put the string there. */
#define lives(d, string) (late[d].verb != NONE && (late[d].s == string || late[d].next == string))
#define idle(d) (sent[d].verb == NONE)
/* To be removed now: of nobody's use, and not in vain. */
#define removable(d, s) \
	(has(journal[d], s) && claim[d] != s && (late[d].verb == NONE || !has(tried[d], s)))
#define cleanups(d) (journal[d] & ~(1 << claim[d]) & (late[d].verb == NONE -> ~0 : ~tried[d]))
/* The next command may be sent: none is open, and removals were sent when they came up. */
#define ready(d) (idle(d) && !cleanups(d))

/* A string that nobody can meet any more is as good as a fresh one. */
inline fresh(string)
{
	string = 0;
	do
	:: string++;
	   used_ = false;
	   for (d_ : 0 .. DAEMONS - 1) {
		used_ = used_ || has(journal[d_], string) || holder[d_] == string ||
			late[d_].s == string || late[d_].next == string
	   }
	   for (i_ : 0 .. SLOTS - 1) {
		used_ = used_ || value[i_] == string
	   }
	   if
	   :: !used_ -> break
	   :: else -> assert(string < STRINGS)
	   fi
	od
	over[string] = false
}

inline send(d, what, string, string2, removal)
{
	sent[d].verb = what;
	sent[d].s = string;
	sent[d].next = string2;
	sent[d].cleanup = removal;
	sent[d].unsettled = lives(d, string);
	answer[d] = NONE;
}

inline forget(d)
{
	sent[d].verb = NONE;
	sent[d].s = 0;
	sent[d].next = 0;
	sent[d].cleanup = false;
	sent[d].unsettled = false;
	answer[d] = NONE;
	answer_fence[d] = 0;
}

/* It stands nowhere, and never will. */
inline drop(d, string)
{
	journal[d] = journal[d] & ~(1 << string);
	tried[d] = tried[d] & ~(1 << string);
	over[string] = false
}

/* ---------------------------------------------------------------- what the store does */

/* Sets the lowest free place; a string that stands already is an answer to its own question. */
inline store_acquire(c)
{
	for (i_ : 0 .. SLOTS - 1) {
		if
		:: value[i_] == c.s -> result_ = OK
		:: else
		fi
	}
	if
	:: result_ != OK ->
	   for (i_ : 0 .. SLOTS - 1) {
		if
		:: result_ != OK && value[i_] == 0 -> value[i_] = c.s; result_ = OK
		:: else
		fi
	   }
	:: else
	fi
}

inline store_replace(c)
{
	for (i_ : 0 .. SLOTS - 1) {
		if
		:: value[i_] == c.s || value[i_] == c.next -> value[i_] = c.next; result_ = OK
		:: else
		fi
	}
}

/* Only by comparison, and tells who listens. */
inline store_release(c)
{
	for (i_ : 0 .. SLOTS - 1) {
		if
		:: value[i_] == c.s ->
		   value[i_] = 0;
		   result_ = OK;
		   for (e_ : 0 .. DAEMONS - 1) {
			look[e_] = look[e_] || (watching[e_]
#ifdef BREAK_HEARD_ONLY_ELSEWHERE
			&& state[e_] == ELSEWHERE
#endif
			)
		   }
		:: else
		fi
	}
}

inline carry_out(c)
{
	result_ = NOT_OK;
	if
	:: c.verb == ACQUIRE -> store_acquire(c)
	:: c.verb == REPLACE -> store_replace(c)
	:: c.verb == RELEASE -> store_release(c)
	fi
	if
	:: result_ == OK && c.verb != RELEASE -> counter++; fence_ = counter
	:: else
	fi
}

active proctype store()
{
	byte d;

end:	do
	/* A command arrives and is answered. */
	:: atomic { if
	     :: sent[0].verb != NONE && answer[0] == NONE -> d = 0
	     :: sent[1].verb != NONE && answer[1] == NONE -> d = 1
#if DAEMONS > 2
	     :: sent[2].verb != NONE && answer[2] == NONE -> d = 2
#endif
	     fi;
	     fence_ = 0; carry_out(sent[d]); answer[d] = result_; answer_fence[d] = fence_;
	     d = 0 }
	/* One that was lost with its connection is carried out after all; nobody hears the answer. */
	:: atomic { if
	     :: late[0].verb != NONE -> d = 0
	     :: late[1].verb != NONE -> d = 1
#if DAEMONS > 2
	     :: late[2].verb != NONE -> d = 2
#endif
	     fi;
	     if
	     :: fence_ = 0; carry_out(late[d])
	     :: skip /* it never arrived, or its connection was killed: settled */
	     fi;
	     late[d].verb = NONE; late[d].s = 0; late[d].next = 0;
	     d = 0 }
	/* A key's own time is over, after the lease's. Nobody is told. */
	:: atomic { if
	     :: value[0] != 0 && over[value[0]] -> value[0] = 0
#if SLOTS > 1
	     :: value[1] != 0 && over[value[1]] -> value[1] = 0
#endif
	     fi;
	     /* Who was told how long it had to live looks then. */
	     for (d : 0 .. DAEMONS - 1) {
		look[d] = look[d] || state[d] == ELSEWHERE || state[d] == ACQUIRING
	     }
	     d = 0 }
	od
}

/* ---------------------------------------------------------------- what a daemon does */

inline start_attempt(d)
{
	if
	:: claim[d] == 0 -> fresh(claim[d]); journal[d] = journal[d] | (1 << claim[d])
	:: else -> over[claim[d]] = false /* asked again, the lease is counted from now */
	fi;
	send(d, ACQUIRE, claim[d], 0, false);
	look[d] = false;
	state[d] = ACQUIRING
}

/* The lease of what was asked for is looked at first: who got it too late has not got it. */
inline grant(d)
{
	n_held_ = 0;
	for (e_ : 0 .. DAEMONS - 1) {
		if
		:: e_ != d && holder[e_] != 0 && !over[holder[e_]] -> n_held_++
		:: else
		fi
	}
	assert(n_held_ < SLOTS); /* exclusion */
	/* Fences in order. Of several places two may be had at once, and heard of in another order. */
	assert(SLOTS > 1 || answer_fence[d] > last_fence);
	last_fence = answer_fence[d];
	holder[d] = claim[d];
	waiting[d]--;
	look[d] = false;
	watching[d] = false;
	state[d] = HOLDING
}

/* Nobody here wants what may stand: it is a cleanup from now on. */
inline release(d)
{
	claim[d] = 0;
	look[d] = false;
	watching[d] = false;
	state[d] = FREE
}

inline got_it(d)
{
	if
#ifdef BREAK_LATE_GRANT
	:: waiting[d] > 0 -> grant(d)
#else
	:: waiting[d] > 0 && !over[claim[d]] -> grant(d)
	:: waiting[d] > 0 && over[claim[d]] -> release(d)
#endif
	:: waiting[d] == 0 -> release(d)
	fi
}

inline acquire_done(d)
{
	if
	:: answer[d] == OK -> got_it(d)
	:: answer[d] == NOT_OK ->
	   /* With every older command dead that string stands nowhere. */
	   if
	   :: !sent[d].unsettled -> drop(d, claim[d])
	   :: else
	   fi;
	   claim[d] = 0;
	   if
	   :: waiting[d] > 0 ->
	      state[d] = ELSEWHERE;
	      look[d] = look[d] || (!watching[d] /* by listening(): what came before we listened is not known */
#ifdef BREAK_NO_LOOK_AFTER_WATCH
		&& false
#endif
	      );
	      watching[d] = true
	   :: else -> state[d] = FREE
	   fi
	:: answer[d] == UNKNOWN -> op_retry(d)
	fi
}

/* Of an answer that is not known, the same is asked again until one is. */
inline op_retry(d)
{
#ifdef BREAK_UNKNOWN_IS_NO
	drop(d, claim[d]);
	release(d)
#else
	if
	:: sent[d].verb == REPLACE -> over[sent[d].next] = false;
	   send(d, REPLACE, sent[d].s, sent[d].next, false); settling_ = true
	:: sent[d].verb == ACQUIRE && waiting[d] > 0 ->
	   start_attempt(d); settling_ = true
	:: else -> release(d)
	fi
#endif
}

inline replace_done(d)
{
	if
	:: answer[d] == OK ->
	   if
	   :: !sent[d].unsettled -> drop(d, sent[d].s)
	   :: else
	   fi;
	   claim[d] = sent[d].next;
	   got_it(d)
	:: answer[d] == NOT_OK -> /* neither stands: it expired, or was broken */
	   release(d)
	:: answer[d] == UNKNOWN -> op_retry(d)
	fi
}

/* A removal is over when no older command can bring the string back. */
inline remove_done(d)
{
	if
#ifdef BREAK_REMOVED_ONCE
	:: answer[d] != UNKNOWN ->
#else
	:: answer[d] != UNKNOWN && !sent[d].unsettled ->
#endif
	   drop(d, sent[d].s)
	:: else -> tried[d] = tried[d] | (1 << sent[d].s)
	fi
}

inline op_done(d)
{
	settling_ = false;
	if
	:: sent[d].cleanup -> remove_done(d)
	:: sent[d].verb == ACQUIRE -> acquire_done(d)
	:: sent[d].verb == REPLACE -> replace_done(d)
	fi;
	if
	:: settling_ -> skip
	:: else -> forget(d)
	fi
}

/* A client lets go: the next one here gets it by one command, or it is removed. */
inline pass_on(d)
{
	holder[d] = 0;
	if
	:: waiting[d] > 0 ->
	   fresh(next_);
	   journal[d] = journal[d] | (1 << next_);
	   send(d, REPLACE, claim[d], next_, false);
	   state[d] = HANDING_ON
	:: else -> release(d)
	fi
}

inline lose(d)
{
	holder[d] = 0;
	release(d)
}

inline cleanup_start(d)
{
	victim_ = 0;
	for (i_ : 1 .. STRINGS) {
		if
		:: victim_ == 0 && removable(d, i_) -> victim_ = i_
		:: else
		fi
	}
	send(d, RELEASE, victim_, 0, true)
}

/* The connection ends: the command is on its way still, or was carried out and not answered. */
inline lose_command(d)
{
	if
	:: answer[d] == NONE && late[d].verb == NONE ->
	   late[d].verb = sent[d].verb;
	   late[d].s = sent[d].s;
	   late[d].next = sent[d].next
	:: answer[d] != NONE
	fi;
	answer[d] = UNKNOWN;
	answer_fence[d] = 0
}

/* Nothing is left but the journal. Clients whose connections end are gone. */
inline crash(d)
{
	if
	:: sent[d].verb != NONE -> lose_command(d)
	:: else
	fi;
	forget(d);
	holder[d] = 0;
	waiting[d] = 0;
	claim[d] = 0;
	tried[d] = 0;
	watching[d] = false;
	look[d] = false;
	state[d] = FREE
#ifdef BREAK_NO_JOURNAL
	;
	journal[d] = 0
#endif
}

proctype daemon(byte d)
{
end:	do
	/* Clients. */
	:: atomic { to_come[d] > 0 -> to_come[d]--; waiting[d]++ }
	:: atomic { holder[d] != 0 && ready(d) && !over[holder[d]] -> pass_on(d) }
	:: atomic { waiting[d] > 0 && faults > 0 -> faults--; waiting[d]-- } /* one gives up */
	/* The mutex. */
	:: atomic { state[d] == FREE && waiting[d] > 0 && ready(d) -> start_attempt(d) }
	:: atomic { state[d] == ELSEWHERE && waiting[d] > 0 && look[d] && ready(d) ->
		    start_attempt(d) }
	:: atomic { state[d] == ELSEWHERE && waiting[d] == 0 && idle(d) ->
		    look[d] = false; watching[d] = false; state[d] = FREE }
	:: atomic { sent[d].verb != NONE && answer[d] != NONE -> op_done(d) }
	:: atomic { holder[d] != 0 && over[holder[d]] && idle(d) -> lose(d) }
	:: atomic { idle(d) && cleanups(d) -> cleanup_start(d) }
	/* Faults. An upgrade is the loss of what was on its way, and nothing else. */
	:: atomic { faults > 0 && sent[d].verb != NONE && answer[d] != UNKNOWN &&
		    (answer[d] != NONE || late[d].verb == NONE) -> faults--; lose_command(d) }
	:: atomic { faults > 0 && watching[d] -> /* messages may be missed: look again */
		    faults--; look[d] = true }
	:: atomic { faults > 0 && late[d].verb == NONE -> faults--; crash(d) }
	od
}

/* Time passes for a lease. */
active proctype clock()
{
	byte s;

end:	do
	:: atomic { faults > 0 ->
	     select(s : 1 .. STRINGS);
	     if
	     :: !over[s] && (has(journal[0], s) || has(journal[1], s)
#if DAEMONS > 2
		|| has(journal[2], s)
#endif
		) -> over[s] = true; faults--
	     :: else
	     fi;
	     s = 0 }
	od
}

active proctype end_of_all()
{
	byte d;

	atomic {
	timeout ->
	for (d : 0 .. DAEMONS - 1) {
		assert(waiting[d] == 0); /* no wake-up was lost */
		assert(holder[d] == 0);
		assert(journal[d] == 0);
		assert(late[d].verb == NONE)
	}
	for (i_ : 0 .. SLOTS - 1) {
		assert(value[i_] == 0) /* nothing is left */
	}
	}
}

init
{
	atomic {
		run daemon(0);
		run daemon(1);
#if DAEMONS > 2
		run daemon(2);
#endif
	}
}
