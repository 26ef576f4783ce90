/* SPDX-License-Identifier: MIT */
/* machine: the simulation of one machine. This file has its daemon, its jobs and its mishaps. */
#include "config.h"

#include "machine.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/resume.h"
#include "core/state/view.h"
#include "core/upgrade/table_save.h"
#include "proto/basics.h"
#include "replay.h"
#include "sim_journal.h"
#include "store/memory.h"
#include "util/alloc.h"
#include "util/log.h"

enum { N_STEPS = 1500, JOB_MS = 400, HOLD_MS = 200, COOLDOWN_SLACK_MS = 30 };
/* Numbers in the records of an upgrade. Job i has the number FIRST_JOB_ID + i. */
enum { NOBODY_ID = 1, FIRST_JOB_ID = 2 };

static char usual_key[] = "m", other_key[] = "other";

void machine_fail(const struct machine *machine, const char *format, ...)
{
	va_list args;

	printf("FAIL: seed %" PRIu64 ": ", machine->seed);
	va_start(args, format);
	vprintf(format, args);
	va_end(args);
	replay_print_program();
	printf(" --seeds %" PRIu64 "-%" PRIu64 " --trace\n", machine->seed, machine->seed);
	exit(1);
}

__attribute__((format(printf, 2, 3))) static void trace(const struct machine *machine,
							const char *format, ...)
{
	va_list args;

	if (!machine->verbose)
		return;
	printf("%12.3f ", (double)machine->now_us / MS_US);
	va_start(args, format);
	vprintf(format, args);
	va_end(args);
	putchar('\n');
}

static bool chance(struct machine *machine, unsigned in_10000)
{
	return random_chance(&machine->random, in_10000);
}

static int64_t between(struct machine *machine, int64_t low, int64_t high)
{
	return random_range(&machine->random, low, high);
}

struct mutex *machine_mutex(const struct machine *machine)
{
	return table_find(machine->table, "m", 1);
}

bool key_is_other(const char *key)
{
	return strcmp(key, other_key) == 0;
}

/* ------------------------------------------------------------------ the core's surroundings */

static int64_t read_clock(struct clock *clock)
{
	return container_of(clock, struct machine, clock)->now_us;
}

static void fill(struct entropy *entropy, void *buf, size_t size)
{
	struct machine *machine = container_of(entropy, struct machine, entropy);

	for (unsigned char *byte = buf; size > 0; size--)
		*byte++ = (unsigned char)random_next(&machine->random);
}

/* Shows each grant to the checks at the moment it happens, which is when its lock is charged. */
static void find_grant(struct machine *machine)
{
	const struct mutex *mutex = machine->table ? TAILQ_FIRST(&machine->table->mutexes) : NULL;

	for (const struct lock *lock = NULL; mutex && (lock = view_next_any_lock(mutex, lock));) {
		const struct lock_request *request = lock->unreported;

		if (!request || request->state != REQUEST_WAITING)
			continue;
		trace(machine, "slots %#" PRIx64 " go to %s %d", view_lock_slot_mask(lock),
		      request->is_placeholder ? "the place of job" : "job",
		      (int)request->options.ticket);
		check_grant(machine, lock);
	}
}

static bool charge(struct ledger *ledger, const struct credentials *, enum charge, char *)
{
	struct machine *machine = container_of(ledger, struct machine, ledger);

	machine->n_charged++;
	find_grant(machine);
	return true;
}

static void give_back(struct ledger *ledger, const struct credentials *, enum charge)
{
	container_of(ledger, struct machine, ledger)->n_charged--;
}

static bool add_cooldown(struct ledger *, const struct credentials *, bool, int64_t)
{
	return true;
}

static void section_free(struct section *section)
{
	free(section);
}

static struct section *section_new(const struct machine *machine)
{
	struct section *section = xcalloc(1, sizeof(*section));

	section->name = usual_key;
	section->key = machine->has_other_key ? other_key : usual_key;
	section->settings = machine->settings;
	section->store = machine->store;
	section->free = section_free;
	return section;
}

static void configure(struct machine *machine)
{
	struct section *section = section_new(machine);

	table_configure(machine->table, &section, 1);
}

/* Runs the daemon until it has nothing left to do at this moment. */
static void settle(struct machine *machine)
{
	for (unsigned n = 0; n < 10000; n++) {
		bool worked;

		table_tick(machine->table);
		worked = table_deliver(machine->table);
		worked |= store_flush(machine->store);
		worked |= table_continue(machine->table);
		if (!worked) {
			check_settled(machine);
			return;
		}
	}
	machine_fail(machine, "the daemon spins");
}

/* ------------------------------------------------------------------ jobs */

static int job_no(const struct job *job)
{
	return (int)(job - job->machine->jobs);
}

static bool awaits_inner_job(const struct job *job)
{
	for (unsigned i = 0; i < job->machine->n_jobs; i++)
		if (job->machine->jobs[i].outer == job)
			return true;
	return false;
}

/* The outer job of one that has ended waits for the inner jobs of that one instead. */
static void job_leave_outer(struct job *job)
{
	struct machine *machine = job->machine;

	for (unsigned i = 0; i < machine->n_jobs; i++)
		if (machine->jobs[i].outer == job)
			machine->jobs[i].outer = job->outer;
	if (job->outer && job->outer->due_us == CLOCK_NEVER)
		job->outer->due_us = machine->now_us;
	job->outer = NULL;
}

/* Times are multiples of 10 ms, so that jobs often act in the same tick. */
static void job_continue(struct job *job, enum job_phase phase, int64_t within_ms)
{
	const int64_t grid_us = 10 * MS_US;
	const int64_t due_us = job->machine->now_us + between(job->machine, 0, within_ms * MS_US);

	job->phase = phase;
	job->due_us = due_us - due_us % grid_us + grid_us;
	if (phase == JOB_IDLE)
		job_leave_outer(job);
}

static void note_cooldown(struct job *job)
{
	struct machine *machine = job->machine;

	for (unsigned slot = 0; slot < MACHINE_SLOTS_MAX; slot++)
		if (job->slots >> slot & 1)
			machine->closed_until_us[job->is_at_other_key][slot] = job->hold_until_us;
	if (job->hold_until_us)
		machine->cooldown_until_us = max_i64(
			machine->cooldown_until_us, job->hold_until_us + COOLDOWN_SLACK_MS * MS_US);
}

static void job_lost(struct holder *holder, const struct lock *, enum lost_reason reason)
{
	struct job *job = container_of(holder, struct job, holder);

	if (reason != LOST_BROKEN)
		machine_fail(job->machine, "job %d lost its lock, for reason %d", job_no(job),
			     reason);
	job_continue(job, JOB_IDLE, JOB_MS);
}

static void job_expiring(struct holder *holder, const struct lock *, int64_t)
{
	machine_fail(container_of(holder, struct job, holder)->machine, "a lock was not renewed");
}

static const struct holder_class job_class = {.lost = job_lost, .expiring = job_expiring};

static void job_answered(struct lock_request *request)
{
	struct job *job = container_of(request, struct job, request);
	struct machine *machine = job->machine;

	if (!machine->table)
		return;
	if (request->kind != REQUEST_ACQUIRE) {
		job_continue(job, JOB_IDLE, JOB_MS / 4);
		return;
	}
	trace(machine, "job %d: answer %d %s", job_no(job), request->outcome, request->text);
	if (request->outcome == OUTCOME_OK) {
		strcpy(job->token, request->lock->token);
		job->slots = request->lock->slot_no ? view_lock_slot_mask(request->lock) : 1;
		job->hold_until_us = request->lock->hold_until_us;
		job->is_at_other_key = key_is_other(view_key(request->lock->mutex)->key);
		job_continue(job, JOB_RUNNING, chance(machine, 300) ? 20 * JOB_MS : JOB_MS);
	} else {
		/* Some jobs stay away for longer than a reservation. */
		job_continue(job, JOB_IDLE,
			     request->options.keep_ms && chance(machine, 3000)
				     ? 3 * PLACEHOLDER_RESERVE_MS
				     : JOB_MS);
	}
	check_answer(job);
}

/* Sets the members of the request that survive an upgrade outside the core. */
static void job_prepare(struct job *job)
{
	job->request = (struct lock_request){
		.done = job_answered,
		.owner = &job->holder,
		.acquirer = &job->holder,
		.credentials.uid = job->uid,
		.options.renew = true,
		.options.reclaim = job->holder.kind == HOLDER_PID,
	};
}

/* May start the job inside a running one. It then asks for slots of its own, without nesting. */
static void job_choose_outer(struct job *job, struct enclosing_locks *enclosing)
{
	struct machine *machine = job->machine;
	struct job *outer = &machine->jobs[between(machine, 0, machine->n_jobs - 1)];

	job->is_inner = outer->phase == JOB_RUNNING && chance(machine, machine->inners);
	if (!job->is_inner)
		return;
	job->outer = outer;
	for (; outer; outer = outer->outer)
		enclosing->locks[enclosing->n++] =
			(struct enclosing_lock){TAILQ_FIRST(&outer->holder.owned), true};
	job->request.enclosing = enclosing;
}

static void job_acquire(struct job *job)
{
	struct machine *machine = job->machine;
	struct lock_request *request = &job->request;
	struct lock_options *options = &request->options;
	/* A job keeps its place in all requests or in none. */
	const bool keeps = (unsigned)job_no(job) * 10000 < machine->keeps * machine->n_jobs;
	struct enclosing_locks enclosing = {.policy = NEST_NEVER};

	job_prepare(job);
	job_choose_outer(job, &enclosing);
	options->ticket = job_no(job);
	/* The jobs that name their process all draw the same id. */
	job->request_id = job->holder.pid ? INT64_MAX : ++machine->n_requests;
	options->id = job->request_id;
	options->hold_ms = -1;
	if (chance(machine, machine->takes))
		options->take = chance(machine, 2000)
					? LOCK_TAKE_ALL
					: between(machine, 1, machine->settings.n_slots + 1);
	if (!chance(machine, 1000))
		request->wait_us = chance(machine, keeps ? 7000 : 1000)
					   ? between(machine, 1, 5 * JOB_MS) * MS_US
					   : CLOCK_NEVER;
	if (keeps)
		options->keep_ms = between(machine, 1, 4 * PLACEHOLDER_RESERVE_MS);
	if (job->uid % 2 == 1 && chance(machine, machine->priorities))
		options->priority = between(machine, 1, 3);
	request->may_overtake = job->uid == 3;
	trace(machine, "job %d of user %d: take %d, priority %d, wait %" PRId64 " us, keep %d ms",
	      job_no(job), (int)job->uid, (int)options->take, (int)options->priority,
	      request->wait_us, (int)options->keep_ms);
	job_continue(job, JOB_WAITING, 50 * JOB_MS);
	check_request(job);
	mutex_request(machine_mutex(machine), request, REQUEST_ACQUIRE);
}

static void job_release(struct job *job)
{
	trace(job->machine, "job %d: releases", job_no(job));
	note_cooldown(job);
	job_prepare(job);
	strcpy(job->request.token, job->token);
	job->request.reacquires = chance(job->machine, 1000);
	job->phase = JOB_RELEASING;
	job->due_us = CLOCK_NEVER;
	mutex_request(machine_mutex(job->machine), &job->request, REQUEST_RELEASE);
}

/* @is_ending: start nothing new, and wait for as long as it takes */
static void job_act(struct job *job, bool is_ending)
{
	job->due_us = CLOCK_NEVER;
	if (job->phase == JOB_RUNNING && !awaits_inner_job(job))
		job_release(job);
	else if (job->phase == JOB_IDLE && !is_ending)
		job_acquire(job);
	else if (job->phase == JOB_WAITING && !is_ending && chance(job->machine, 3000))
		request_cancel(&job->request);
}

/* ------------------------------------------------------------------ mishaps */

static void start_daemon(struct machine *machine)
{
	const struct table_env env = {
		.clock = &machine->clock,
		.entropy = &machine->entropy,
		.journal = &machine->journal->journal,
		.ledger = &machine->ledger,
		.batch_size = 1, /* so that even a few jobs make the table postpone work */
	};

	machine->table = table_new(&env);
	configure(machine);
	for (unsigned i = 0; i < machine->n_jobs; i++) {
		const bool is_process = i % 2 == 1;

		holder_init(&machine->jobs[i].holder, &job_class,
			    is_process ? HOLDER_PID : HOLDER_CONNECTION);
		machine->jobs[i].holder.pid = is_process ? (pid_t)i : 0;
	}
}

static void end_daemon(struct machine *machine)
{
	struct table *table = machine->table;

	machine->table = NULL;
	table_abandon(table);
	while (store_flush(machine->store) || table_deliver(table))
		;
	table_free(table);
	if (machine->n_charged != 0)
		machine_fail(machine, "%d charges were not ended", machine->n_charged);
}

/* Gives the records of an upgrade numbers for the simulation's objects, and finds them again. */
struct upgrade {
	struct table_namer namer;
	struct table_finder finder;
	struct machine *machine;
	struct section *section;
};

static uint64_t name_holder(struct table_namer *, const struct holder *holder)
{
	if (holder->kind == HOLDER_NOBODY)
		return NOBODY_ID;
	return FIRST_JOB_ID + (uint64_t)job_no(container_of(holder, struct job, holder));
}

static uint64_t name_request(struct table_namer *namer, const struct lock_request *request)
{
	return name_holder(namer, request->owner);
}

static uint64_t name_section(struct table_namer *, const struct section *)
{
	return 1;
}

static struct holder *find_holder(struct table_finder *finder, uint64_t id)
{
	struct machine *machine = container_of(finder, struct upgrade, finder)->machine;

	if (id < FIRST_JOB_ID)
		return id == NOBODY_ID ? table_nobody(machine->table) : NULL;
	return &machine->jobs[id - FIRST_JOB_ID].holder;
}

static struct lock_request *find_request(struct table_finder *finder, uint64_t id)
{
	struct job *job = container_of(find_holder(finder, id), struct job, holder);

	job_prepare(job);
	return &job->request;
}

static struct section *find_section(struct table_finder *finder, uint64_t id)
{
	return id ? container_of(finder, struct upgrade, finder)->section : NULL;
}

static void upgrade(struct machine *machine)
{
	struct upgrade upgrade = {
		.namer = {.holder = name_holder, .request = name_request, .section = name_section},
		.finder = {.holder = find_holder, .request = find_request, .section = find_section},
		.machine = machine,
	};
	struct record_writer records = {0};
	struct store *old_store = machine->store;
	struct record_reader reader;
	struct record record;
	char why[200];

	trace(machine, "upgrade");
	record_open(&records, "local");
	old_store->class->save(old_store, &records);
	table_save(machine->table, &records, &upgrade.namer);
	record_close(&records);
	end_daemon(machine);
	store_free(old_store);

	machine->store = memory_open(&machine->store_env, NULL);
	record_reader_init(&reader, records.data, records.len);
	while (record_next(&reader, &record))
		if (record_is(&record, "stored"))
			machine->store->class->load(machine->store, &record);
	start_daemon(machine);
	upgrade.section = section_ref(section_new(machine));
	record_reader_init(&reader, records.data, records.len);
	if (!table_load(machine->table, reader, &upgrade.finder, why, sizeof(why)))
		machine_fail(machine, "the upgrade failed: %s", why);
	section_unref(upgrade.section);
	record_writer_deinit(&records);
}

static struct holder *find_owner(void *arg, const struct journal_entry *entry)
{
	struct machine *machine = arg;

	for (struct job *job = machine->jobs; job < machine->jobs + machine->n_jobs; job++)
		if (job->phase == JOB_RUNNING && strcmp(job->token, entry->lock.token) == 0)
			return &job->holder;
	/* A reservation that was recorded by mistake would be adopted as a detached lock. */
	return entry->kind == HOLDER_NOBODY ? table_nobody(machine->table) : NULL;
}

static void job_reconnect(struct job *job)
{
	check_lock_without_client(job);
	if (!resume_lock(TAILQ_FIRST(&job->holder.owned), &job->holder,
			 &(struct credentials){.uid = job->uid}))
		machine_fail(job->machine, "a lock was not resumed");
}

/* Running jobs keep their locks. Waiters ask again, and kept places are gone. */
static void crash(struct machine *machine)
{
	trace(machine, "crash");
	for (unsigned i = 0; i < machine->n_jobs; i++) {
		struct job *job = &machine->jobs[i];

		job->kept_until_us = 0;
		if (job->phase != JOB_RUNNING)
			job_continue(job, JOB_IDLE, 0);
	}
	end_daemon(machine);
	store_free(machine->store);
	machine->store = memory_open(&machine->store_env, NULL);
	machine->n_reserving = 0;
	machine->was_idled = false;
	start_daemon(machine);
	journal_recover(machine->journal, machine->table, find_owner, machine);
	for (unsigned i = 0; i < machine->n_jobs; i++)
		if (machine->jobs[i].phase == JOB_RUNNING)
			job_reconnect(&machine->jobs[i]);
}

static void forget_kept_places(struct machine *machine)
{
	for (unsigned i = 0; i < machine->n_jobs; i++)
		machine->jobs[i].kept_until_us = 0;
}

static void reload(struct machine *machine)
{
	machine->settings.n_slots = (unsigned)between(machine, 1, MACHINE_SLOTS_MAX);
	machine->has_other_key ^= chance(machine, 2000);
	trace(machine, "reload to %u slots, key %d", machine->settings.n_slots,
	      machine->has_other_key);
	forget_kept_places(machine); /* those that no longer fit end */
	configure(machine);
}

static void ignore_answer(struct lock_request *)
{
}

static void break_slot(struct machine *machine)
{
	struct lock_request request = {
		.done = ignore_answer,
		.slot_no = (unsigned)between(machine, 0, machine->settings.n_slots),
	};

	trace(machine, "break slot %u", request.slot_no);
	forget_kept_places(machine); /* those that reserve the slot end */
	memset(machine->closed_until_us, 0, sizeof(machine->closed_until_us));
	mutex_request(machine_mutex(machine), &request, REQUEST_BREAK);
	settle(machine);
}

static void dequeue(struct machine *machine)
{
	struct lock_request *request =
		order_at_number(machine_mutex(machine), (unsigned)between(machine, 1, 4));

	if (!request)
		return;
	trace(machine, "job %d is dequeued", (int)request->options.ticket);
	machine->jobs[request->options.ticket].kept_until_us = 0;
	request_dequeue(request, "dequeued");
}

/* ------------------------------------------------------------------ a run */

static void machine_init(struct machine *machine)
{
	static struct journal_file *journal;
	static const struct ledger_class ledger_class = {
		.charge = charge, .give_back = give_back, .add_cooldown = add_cooldown};

	random_seed(&machine->random, machine->seed);
	machine->now_us = 1000 * SECOND_US;
	machine->n_jobs = (unsigned)between(machine, 2, MACHINE_JOBS_MAX);
	machine->n_users = (unsigned)between(machine, 1, MACHINE_USERS);
	machine->takes = chance(machine, 8000) ? (unsigned)between(machine, 1000, 10000) : 0;
	machine->priorities = chance(machine, 5000) ? 5000 : 0;
	machine->keeps = chance(machine, 5000) ? (unsigned)between(machine, 1000, 8000) : 0;
	machine->inners = chance(machine, 3000) ? 5000 : 0;
	machine->mishaps = chance(machine, 6000) ? 300 : 0;
	machine->settings = (struct mutex_settings){
		.ttl_ms = 3600000,
		.fence = true,
		.handoff = chance(machine, 2000) ? HANDOFF_LOCAL : HANDOFF_STORE,
		.handoff_limit = 100,
		.command_timeout_ms = 1000,
		.max_waiters = 100,
	};
	machine->settings.linger_ms = chance(machine, 1000) ? 50 : 0;
	machine->settings.hold_ms = chance(machine, 1500) ? HOLD_MS : 0;
	machine->settings.n_slots = (unsigned)between(machine, 1, MACHINE_SLOTS_MAX);
	machine->settings.turns = chance(machine, 4000) ? TURNS_USERS : TURNS_NONE;
	machine->clock.now_us = read_clock;
	machine->entropy.fill = fill;
	machine->journal = sim_journal_reuse(&journal, &machine->clock);
	machine->ledger.class = &ledger_class;
	machine->store_env.clock = &machine->clock;
	machine->store = memory_open(&machine->store_env, NULL);
	for (unsigned i = 0; i < machine->n_jobs; i++) {
		machine->jobs[i].machine = machine;
		machine->jobs[i].uid = i % machine->n_users;
		job_continue(&machine->jobs[i], JOB_IDLE, JOB_MS);
	}
	start_daemon(machine);
}

/* Advances to the next action or timer. Jobs act before the store answers. */
static void step(struct machine *machine, bool is_ending)
{
	int64_t next_us = table_next_us(machine->table);

	for (unsigned i = 0; i < machine->n_jobs; i++)
		next_us = min_i64(next_us, machine->jobs[i].due_us);
	if (next_us == CLOCK_NEVER)
		machine_fail(machine, "deadlock: nothing will ever happen");
	machine->now_us = max_i64(machine->now_us, next_us);
	table_tick(machine->table);
	for (unsigned i = 0; i < machine->n_jobs; i++) {
		while (table_deliver(machine->table))
			;
		if (machine->jobs[i].due_us <= machine->now_us)
			job_act(&machine->jobs[i], is_ending);
	}
	settle(machine);
}

static bool is_busy(const struct machine *machine)
{
	for (unsigned i = 0; i < machine->n_jobs; i++)
		if (machine->jobs[i].phase != JOB_IDLE)
			return true;
	return false;
}

static void run(struct machine *machine)
{
	static void (*const mishaps[])(struct machine *) = {upgrade, crash, reload, break_slot,
							    dequeue};

	machine_init(machine);
	for (unsigned i = 0; i < N_STEPS; i++) {
		step(machine, false);
		if (!chance(machine, machine->mishaps))
			continue;
		mishaps[between(machine, 0, ARRAY_SIZE(mishaps) - 1)](machine);
		settle(machine);
	}
	for (unsigned i = 0; is_busy(machine); i++) {
		if (i == N_STEPS)
			machine_fail(machine, "deadlock: a job waits although no new ones arrive");
		step(machine, true);
	}
	end_daemon(machine);
	store_free(machine->store);
}

int main(int argc, char **argv)
{
	uint64_t from = 1, to = 200, n_grants = 0, n_large_grants = 0, n_reservations = 0;
	bool verbose = false, is_valid = true;

	for (int i = 1; i < argc; i++) {
		if (strcmp(argv[i], "--seeds") == 0 && i + 1 < argc)
			is_valid &= sscanf(argv[++i], "%" SCNu64 "-%" SCNu64, &from, &to) == 2;
		else if (strcmp(argv[i], "--trace") == 0)
			verbose = true;
		else
			is_valid = false;
	}
	if (!is_valid) {
		fputs("usage: machine [--seeds A-B] [--trace]\n", stderr);
		return 64;
	}
	log_set_level(LOG_LEVEL_ERROR);
	setvbuf(stdout, NULL, _IOLBF, 0);
	for (uint64_t seed = from; seed <= to; seed++) {
		struct machine machine = {.seed = seed, .verbose = verbose};

		run(&machine);
		n_grants += machine.n_grants;
		n_large_grants += machine.n_large_grants;
		n_reservations += machine.n_reservations;
	}
	printf("%" PRIu64 " machines: %" PRIu64 " grants, %" PRIu64 " of several slots, %" PRIu64
	       " reservations\n",
	       to - from + 1, n_grants, n_large_grants, n_reservations);
	return 0;
}
