/* SPDX-License-Identifier: MIT */
/* The commands that send one request: exists, ping, break, slots, wait, acquire, release, extend */
#include "config.h"

#include "client/cli/cmd.h"

static struct cmd_wait request;

int cmd_exists(void)
{
	int is_locked, error = redmutex_exists(cmd.rm, cmd.name, &is_locked);

	if (error == 0 && cmd.json)
		printf("{\"exists\":%s}\n", is_locked ? "true" : "false");
	return error < 0 ? error : is_locked ? EXIT_DONE : EXIT_FREE;
}

int cmd_ping(void)
{
	const int64_t begin_us = redmutex_now_us();
	const int error = redmutex_ping(cmd.rm);

	if (error == 0)
		printf(cmd.json ? "{\"ok\":true,\"us\":%jd}\n"
				: "redmutexd answers, after %jd us\n",
		       redmutex_now_us() - begin_us);
	return error;
}

int cmd_break(void)
{
	const int error = redmutex_break_slot(cmd.rm, cmd.name, cmd.slot);

	if (error == REDMUTEX_EUNLOCK_FAIL)
		return cmd_failed(cmd.name, error, "nobody holds it");
	if (error == 0 && cmd.json)
		puts("{\"broken\":true}");
	return error;
}

int cmd_slots(void)
{
	struct redmutex_info info = REDMUTEX_INFO_INIT;
	char *word = cmd.words[1], *end;
	const long slots = word != NULL ? strtol(word, &end, 10) : 0;
	int error;

	if (word != NULL && (*end != '\0' || slots < 1 || slots > REDMUTEX_SLOTS_MAX))
		cmd_usage("the number of slots is 1 to %d: %s", REDMUTEX_SLOTS_MAX, word);
	cmd_connect(true);
	if (word != NULL)
		return redmutex_set_slots(cmd.rm, cmd.name, slots);
	if ((error = redmutex_info(cmd.rm, cmd.name, &info)) == 0)
		printf("%d\n", info.slots > 1 ? (int)info.slots : 1);
	return error;
}

int cmd_until_free(void)
{
	cmd_connect(false);
	request.name = cmd.name;
	cmd_wait_here(&request);
	return EXIT_DONE;
}

static void choose_owner(void)
{
	const bool pid = cmd.lock.owner_pid != 0;

	if (pid == cmd.detach)
		cmd_usage("a lock can't outlive its owner, and this command ends at once: give %s "
			  "of --pid PID (the lock ends with that process: --pid $$ in a script) "
			  "and --detach (it ends by release or expiry), or use: redmutex run",
			  pid ? "only one" : "one");
	/* Bash replaces the subshell of `$( )` by its last command. */
	if (cmd.lock.owner_pid == getpid())
		cmd_usage("--pid %d is this command itself, and the lock would end at once; in a "
			  "subshell, write: me=$BASHPID; lock=$(redmutex acquire --pid $me %s)",
			  (int)getpid(), cmd.name);
	if (cmd.detach && cmd.lock.renew == REDMUTEX_RENEW_YES)
		cmd_usage("--renew needs a process whose end ends the renewals: --pid PID, not "
			  "--detach");
	cmd.lock.owner = pid ? REDMUTEX_OWNER_PID : REDMUTEX_OWNER_NONE;
}

int cmd_acquire(void)
{
	const struct redmutex_lock *lock = &request.lock;

	choose_owner();
	cmd_connect(false);
	request.name = cmd.name;
	cmd_wait_here(&request);
	if (cmd.json) {
		printf("{\"name\":");
		json_string(cmd.name);
		printf(",\"lock\":\"%s\",\"ttl_ms\":%jd", lock->lock, (intmax_t)lock->ttl_ms);
		json_fence(lock->fence);
		json_number("slot", lock->slot > 0 ? lock->slot : -1);
	}
	puts(cmd.json ? "}" : lock->lock);
	/* If the lock string can't be printed, nobody can release the lock later: do it now. */
	if (fflush(stdout) != 0 || ferror(stdout))
		cmd_give_back(&request);
	return EXIT_DONE;
}

/* Return: the lock string from the argument, stdin or REDMUTEX_LOCK, without spaces and quotes. */
static const char *read_token(void)
{
	static const char around[] = " \t\r\n\"'";
	static char word[256];
	const char *from = cmd.words[1];
	size_t len;

	if (from == NULL && (from = cmd_outer_item("REDMUTEX_LOCK", cmd.name)) == NULL &&
	    (from = getenv("REDMUTEX_LOCK")) == NULL)
		cmd_usage("a lock string is needed");
	if (strcmp(from, "-") != 0)
		snprintf(word, sizeof(word), "%.*s", (int)strcspn(from, ","), from);
	else if (fgets(word, sizeof(word), stdin) == NULL)
		cmd_usage("there is no lock string in standard input");
	if ((len = strlen(word)) == sizeof(word) - 1)
		cmd_usage("that is no lock string: it is too long");
	while (len > 0 && strchr(around, word[len - 1]) != NULL)
		word[--len] = '\0';
	if (len == 0)
		cmd_usage("the lock string is empty");
	return word + strspn(word, around);
}

/* Sends RELEASE or EXTEND without a PING before it: a paused daemon still executes it later. */
int cmd_change_lock(void)
{
	const bool releases = strcmp(cmd.sub->name, "release") == 0;
	const char *lock = read_token(), *text = request.text;

	cmd_connect(false);
	cmd_sent(&request, releases ? redmutex_release_async(cmd.rm, cmd.name, lock, cmd_on_answer,
							     &request, NULL)
				    : redmutex_extend_async(cmd.rm, cmd.name, lock, cmd.lock.ttl_ms,
							    cmd_on_answer, &request, NULL));
	if (cmd_await(&request) == REDMUTEX_ETIMEDOUT)
		text = "the daemon does not answer, and carries this out when it goes on";
	else if (request.error == REDMUTEX_EUNLOCK_FAIL && is_token(lock))
		text = "that lock is not held: it is over, or the string is that of another mutex";
	else if (request.error == REDMUTEX_EUNLOCK_FAIL)
		text = "that is no lock string: expected the one that acquire printed";
	if (request.error < 0)
		return cmd_failed(cmd.name, request.error, text);
	if (cmd.json)
		printf(releases ? "{\"released\":true}\n" : "{\"ttl_ms\":%jd}\n",
		       request.lock.ttl_ms);
	return EXIT_DONE;
}
