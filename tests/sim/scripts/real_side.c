/* SPDX-License-Identifier: MIT */
/* The daemon's scripts in a real Redis, whose clock moves only when the test sets it. */
#include "config.h"

#include <limits.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#include "proto/basics.h"
#include "side.h"
#include "store/redis/commands/script.h"
#include "store/redis/link/counters.h"
#include "tests/support/failure.h"
#include "tests/support/redis_server.h"

#define STEM "{" LOCK_KEY "}"

static struct redis_server server;
static _Atomic int64_t *clock_us;
static struct script_names names;
static struct script_room room;
static redisReply *last_reply; /* the last answer points into it */

static struct subscriber {
	char id[16];
	redisContext *context;
	bool is_on_channel;
} subscribers[MAX_DAEMONS];

static void set_clock(int64_t now_us)
{
	*clock_us = now_us;
}

static void start_with_clock(void)
{
	const int fd = memfd_create("clock", MFD_CLOEXEC);
	char path[PATH_MAX];

	ck_assert_int_eq(ftruncate(fd, sizeof(*clock_us)), 0);
	clock_us = mmap(NULL, sizeof(*clock_us), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
	ck_assert(clock_us != MAP_FAILED);
	snprintf(path, sizeof(path), "/proc/%d/fd/%d", (int)getpid(), fd);
	setenv("REDMUTEXD_TEST_WALL_CLOCK", path, 1);
	ck_assert_ptr_nonnull(realpath("tests/wall_clock_preload.so", path));
	setenv("LD_PRELOAD", path, 1);
	set_clock(INT64_C(1000000000000000));
	redis_server_start(&server, false, NULL);
	unsetenv("LD_PRELOAD");
	close(fd);
}

bool real_side_start(void)
{
	start_with_clock();
	for (int id = 0; id < N_LOADED_SCRIPTS; id++)
		snprintf(names.sha[id], sizeof(names.sha[id]), "%s",
			 redis_server_ask(&server, "SCRIPT LOAD %s", script_texts[id]));
	for (int i = 0; i < MAX_DAEMONS; i++) {
		/* As in the simulation, the id is the daemon's index and the number of its
		 * restarts. */
		snprintf(subscribers[i].id, sizeof(subscribers[i].id), "%d.0", i);
		subscribers[i].context = redisConnectUnix(server.path);
		/* This keeps the form of the replies the same without other subscriptions. */
		redisAppendCommand(subscribers[i].context, "SUBSCRIBE unused");
	}
	set_clock(INT64_C(1000000001000002));
	return strcmp(redis_server_ask(&server, "TIME"), "1000000001 2") == 0;
}

void real_side_stop(void)
{
	for (int i = 0; i < MAX_DAEMONS; i++)
		redisFree(subscribers[i].context);
	freeReplyObject(last_reply);
	redis_server_stop(&server);
}

static redisReply *next_reply(redisContext *context)
{
	void *reply = NULL;

	if (redisGetReply(context, &reply) != REDIS_OK)
		ck_abort_msg("Redis does not reply: %s", context->errstr);
	return reply;
}

/* Return: the bits of what a message such as "free,want 1.0" tells this subscriber. */
static unsigned parse_message(const struct subscriber *subscriber, const char *text)
{
	static const struct {
		const char *words;
		unsigned bits;
	} messages[] = {
		{"free ", 1 << STORE_MESSAGE_FREE},
		{"free,want ", 1 << STORE_MESSAGE_FREE | 1 << STORE_MESSAGE_WANT},
		{"free,gap ", 1 << STORE_MESSAGE_GAP},
		{"want ", 1 << STORE_MESSAGE_WANT},
		{"want,enter ", 1 << STORE_MESSAGE_ENTER},
		{"turn ", 1 << STORE_MESSAGE_TURN},
		{"first ", 1 << STORE_MESSAGE_FIRST},
		{"done ", 1 << STORE_MESSAGE_DONE},
		{"forgotten ", 1 << STORE_MESSAGE_FORGOTTEN},
		{"broken ", 1 << STORE_MESSAGE_BROKEN},
	};
	const unsigned for_sender = 1 << STORE_MESSAGE_TURN | 1 << STORE_MESSAGE_FIRST;

	for (size_t i = 0; i < ARRAY_SIZE(messages); i++) {
		const size_t len = strlen(messages[i].words);

		if (strncmp(text, messages[i].words, len) != 0)
			continue;
		if (strcmp(text + len, subscriber->id) == 0)
			return messages[i].bits & for_sender;
		return messages[i].bits;
	}
	ck_abort_msg("unknown message '%s'", text);
	return 0;
}

/* Reads all that Redis has sent to the subscriber. Return: the bits of the messages. */
static unsigned catch_up(const struct subscriber *subscriber)
{
	unsigned heard = 0;
	bool is_pong;

	redisAppendCommand(subscriber->context, "PING");
	do {
		redisReply *reply = next_reply(subscriber->context);

		is_pong = strcmp(reply->element[0]->str, "pong") == 0;
		if (strcmp(reply->element[0]->str, "message") == 0)
			heard |= parse_message(subscriber, reply->element[2]->str);
		freeReplyObject(reply);
	} while (!is_pong);
	return heard;
}

static void set_listening(int daemon, bool is_for_loss, bool listens)
{
	struct subscriber *subscriber = &subscribers[daemon];
	const char *verb = listens ? "SUBSCRIBE" : "UNSUBSCRIBE";

	if (is_for_loss) {
		redisAppendCommand(subscriber->context, "%s " STEM ":lost", verb);
	} else {
		redisAppendCommand(subscriber->context, "%s " STEM ":free " STEM ":free:%s", verb,
				   subscriber->id);
		subscriber->is_on_channel = listens;
	}
	catch_up(subscriber);
}

static void reset(void)
{
	redis_server_ask(&server, "FLUSHDB");
	for (int i = 0; i < MAX_DAEMONS; i++) {
		set_listening(i, false, false);
		set_listening(i, true, false);
	}
}

static void lose_counter(void)
{
	redis_server_ask(&server, "DEL " STEM ":fence");
}

static void lose_key(void)
{
	if (strcmp(redis_server_ask(&server, "GET " LOCK_KEY), STORE_MARKER) != 0)
		redis_server_ask(&server, "DEL " LOCK_KEY);
}

static void execute(int daemon, struct store_op *op, unsigned heard[MAX_DAEMONS])
{
	const struct script_caller caller = {
		.names = &names,
		.daemon_id = subscribers[daemon].id,
		.counter_ttl_ms = counter_ttls_ms[0],
	};
	const int n_replies = script_is_transaction(op) ? SCRIPT_N_QUEUED + 1 : 1;
	struct resp out = {0};

	script_write(&out, op, &caller, SCRIPT_SHORT);
	redisAppendFormattedCommand(server.context, out.data, resp_len(&out));
	resp_deinit(&out);
	for (int i = 0; i < n_replies; i++) {
		freeReplyObject(last_reply);
		last_reply = next_reply(server.context);
	}
	if (last_reply->type == REDIS_REPLY_ERROR) {
		op->status = STORE_REFUSED;
		op->text = last_reply->str;
	} else if (!script_read(op, last_reply, &room)) {
		op->status = STORE_UNKNOWN;
		op->text = "malformed reply";
	}

	/* A store does not count its own daemon. */
	if (op->contenders > 0)
		op->contenders -= subscribers[daemon].is_on_channel;
	if (op->receivers > 0)
		op->receivers -= subscribers[daemon].is_on_channel;
	for (int i = 0; i < MAX_DAEMONS; i++)
		heard[i] = catch_up(&subscribers[i]);
}

/* ARGV: the lock's key, its stem, the number of slots, and the time in ms */
static const char describe_keys[] =
	"local stem, now_ms, text = ARGV[2], ARGV[4], ''\n"
	"local function add(name, value, number)\n"
	"  text = text .. string.format(' %s=%s/%.0f', name, value, number)\n"
	"end\n"
	"local function add_key(name, key)\n"
	"  local value = redis.call('GET', key)\n"
	"  if value then add(name, value:sub(1, 12), redis.call('PTTL', key)) end\n"
	"end\n"
	"for i = 1, ARGV[3] do add_key('slot' .. i, i == 1 and ARGV[1] or stem .. ':slot:' .. i) "
	"end\n"
	"add_key('wish', stem .. ':wish')\n"
	"add_key('turn', stem .. ':host-queue:turn')\n"
	"local members = redis.call('ZRANGEBYSCORE', stem .. ':shared', '(' .. now_ms, '+inf')\n"
	"table.sort(members)\n"
	"for _, member in ipairs(members) do\n"
	"  add('member', member:sub(1, 12), redis.call('ZSCORE', stem .. ':shared', member) - "
	"now_ms)\n"
	"end\n"
	"local queue = redis.call('ZRANGE', stem .. ':host-queue', 0, -1, 'WITHSCORES')\n"
	"for i = 1, #queue, 2 do\n"
	"  if queue[i] ~= '*' then add('host', queue[i], queue[i + 1]) end\n"
	"end\n"
	"local gap = redis.call('ZSCORE', stem .. ':host-queue', '*')\n"
	"if gap then\n"
	"  add('gap', string.format('%.0f', gap), redis.call('PTTL', stem .. ':host-queue'))\n"
	"end\n"
	"return text .. ' counter=' .. (redis.call('GET', stem .. ':fence') or 0)\n";

static void print_keys(FILE *out)
{
	fputs(redis_server_ask(&server, "EVAL %s 0 " LOCK_KEY " " STEM " %d %lld", describe_keys,
			       MAX_SLOTS, (long long)(*clock_us / MS_US)),
	      out);
}

const struct side real_side = {reset,	 set_clock, set_listening, lose_counter,
			       lose_key, execute,   print_keys};
