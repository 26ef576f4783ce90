/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "upgrades.h"

#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

struct redis_server redis;
struct daemon *daemon_;
struct client *client1, *client2;
char dir[] = "/tmp/redmutexd-upgrade-XXXXXX";
char *program;
char sections[2048];
const char settings[] = "socket_mode = 0666\nmax_output_bytes = 16777216\n"
			"max_output_bytes_per_user = 1073741824";
const char pause_text[] = "after a pause of ";

void copy_program(void)
{
	const char *from = getenv("REDMUTEXD_TESTED");
	char command[512];

	snprintf(command, sizeof(command), "cp %s %s.new && mv %s.new %s",
		 from ? from : "daemon/redmutexd", program, program, program);
	ck_assert_int_eq(system(command), 0);
}

void begin_upgrades(const char *url)
{
	strcpy(dir + strlen(dir) - 6, "XXXXXX");
	ck_assert_ptr_nonnull(mkdtemp(dir));
	ck_assert_int_gt(asprintf(&program, "%s/redmutexd", dir), 0);
	copy_program();
	setenv("REDMUTEXD", program, 1);
	snprintf(sections, sizeof(sections),
		 "[defaults]\nurl = %s\nexpiration_in_seconds = 60\n"
		 "[mutex a]\nkey = a\n[mutex b]\nkey = b\nannounce = yes\n"
		 "[mutex local]\nkey = local\nhandoff = local\n"
		 "[mutex linger]\nkey = linger\nlinger_ms = 500\n"
		 "[mutex short]\nkey = short\nexpiration_in_seconds = 3\n"
		 "[mutex renewed]\nkey = renewed\nexpiration_in_seconds = 4.5\nrenew = yes\n"
		 "[mutex q]\nkey = q\n[mutex fam-*]\nfence = yes\n",
		 url);
	daemon_ = daemon_spawn(settings, sections);
	client1 = client_connect(daemon_);
	client2 = client_connect(daemon_);
}

void setup_upgrades(void)
{
	redis_server_start(&redis, false, NULL);
	begin_upgrades(redis.unix_url);
}

static void remove_program(void)
{
	unlink(program);
	rmdir(dir);
	free(program);
}

void end_upgrades(void)
{
	client_close(client1);
	client_close(client2);
	ck_assert_int_eq(daemon_stop(daemon_), 0);
	remove_program();
}

void teardown_upgrades(void)
{
	end_upgrades();
	redis_server_stop(&redis);
}

unsigned count_log(const char *text, long *most)
{
	FILE *file = fopen(daemon_->log_path, "re");
	char line[1024];
	unsigned n = 0;

	*most = 0;
	while (file && fgets(line, sizeof(line), file)) {
		const char *at = strstr(line, text);
		long number;

		if (!at)
			continue;
		n++;
		number = strtol(at + strlen(text), NULL, 10);
		if (number > *most)
			*most = number;
	}
	if (file)
		fclose(file);
	return n;
}

static void expect_alive_and_nap(void)
{
	ck_assert_msg(!daemon_has_ended(daemon_), "the daemon has ended");
	nap_ms(2);
}

void await_log_count(const char *text, unsigned n)
{
	long most;

	AWAIT(10000, count_log(text, &most) >= n, expect_alive_and_nap(),
	      "the log does not say %u times: %s", n, text);
}

void upgrade(void)
{
	long most;
	const unsigned n = count_log(pause_text, &most);

	kill(daemon_->pid, SIGUSR2);
	await_log_count(pause_text, n + 1);
}

void await_waiters(struct client *client, const char *name, unsigned n)
{
	char words[32];

	snprintf(words, sizeof(words), "waiters=%u ", n);
	AWAIT(HARNESS_WAIT_MS, strstr(REPLY_TO(client, "INFO %s", name), words), nap_ms(2),
	      "%s never had %s", name, words);
}
