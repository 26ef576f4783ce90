/* SPDX-License-Identifier: MIT */
/* redmutex(1) with a real daemon: its output and exit statuses. */
#include "config.h"

#include <fnmatch.h>
#include <poll.h>
#include <pty.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "client_script.h"
#include "client_shell.h"
#include "proto/basics.h"
#include "tests/support/suite.h"

#define LOCK "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA="

static const struct {
	const char *text;
	int status;
} statuses[] = {
	{"$R ping >/dev/null", 0},
	{"$R exists m", 1},
	{"export POSIXLY_CORRECT=1; $R exists m --json >/dev/null", 1},
	{"export POSIXLY_CORRECT=1; $R run m -- printenv POSIXLY_CORRECT >/dev/null", 0},
	{"$R run m -- true", 0},
	{"$R run m true", 0},
	{"$R run -w .5 m -- true", 0},
	{"$R run -w 5. m true", 0},
	{"$R run --timeout 0.5 m true", 0},
	{"$R run m -- sh -c 'exit 7'", 7},
	{"$R run m -c 'exit 8'", 8},
	{"$R run -c 'exit 9' m", 9},
	{"$R run m -- sh -c 'kill -9 $$'", 137},
	{"$R run m -- /nonexistent 2>/dev/null", 127},
	{"$R run m -- nonexistent 2>/dev/null", 127},
	{"$R run m '' 2>/dev/null", 127},
	{"$R run m -- '' a 2>/dev/null", 127},
	{"$R run m -- /etc/passwd 2>/dev/null", 126},
	{"$R run m -- / 2>/dev/null", 126},
	{"$R run -n m -- $X exists m", 0},
	{"$R run m -- $X run -n m true", 1},
	{"$R run m -- $X run -n -w 9 m true", 1},
	{"$R run m -- $X run -w 9 -n m true", 1},
	{"$R run m -- $X run -w 0 m true", 1},
	{"$R run m -- $X run m true 2>/dev/null", 64},
	{"$R run m -- $X run -w 9 m true 2>/dev/null", 64},
	{"$R run m -- $X run other -- $X run other,m true 2>/dev/null", 64},
	{"$R run m -- $X run --nested m -- sh -c 'exit 5'", 5},
	{"$R run m -- $X run --nested m,other -- $X exists other", 0},
	{"$R run m -- env -i $X -s $REDMUTEX_SOCKET run m true 2>/dev/null", 64},
	{"$R run m -- env -i $X -s $REDMUTEX_SOCKET run --nested m -- sh -c 'exit 5'", 5},
	{"$R run m -- sh -c '$X run m true; exit $?' 2>/dev/null", 64},
	{"l=$($X acquire --pid $$ m) && $X run -w 0.1 m true; s=$?; $X release m $l && exit $s", 1},
	{"l=$($X acquire --pid $$ m); $X run m -- sh -c 'exit 6' & sleep 0.1; $X release m $l; "
	 "wait $!",
	 6},
	{"$R run m -- $X acquire --pid $$ m 2>/dev/null", 64},
	{"$R run -s m -- $X run m true 2>/dev/null", 64},
	{"$R run m -- $X run other -- $X run --nested m,other true", 0},
	{"$R run -s m -- $X run -s m -- $X run -s m -- sh -c 'exit 6'", 6},
	{"$R run two -- $X run two -- sh -c 'exit 7'", 7},
	{"$R run two -- $X run two -- $X run two true 2>/dev/null", 64},
	{"$R run m -- $X run --nested other true", 0},
	{"$R run m,other -- $X exists other", 0},
	{"$R run -n other,m -- $X run -n renewed true", 0},
	{"$R run -- m true", 0},
	{"$R run -- m -- sh -c 'exit 4'", 4},
	{"$R ls >/dev/null && $X help >/dev/null && $X help run >/dev/null", 0},
	{"! $X run m,m true 2>/dev/null && unset REDMUTEX_SOCKET && $X run --user m 2>&1 | "
	 "grep -q 'missing command'",
	 0},
	{"$R -s $REDMUTEX_SOCKET run --user m true 2>/dev/null", 64},
	{"$R acquire --pid $$ m 2>/dev/null", 64},
	{"$R run m,m true 2>/dev/null", 64},
	{"$R run m, true 2>/dev/null", 64},
	{"$R run m,nope true 2>/dev/null", 64},
	{"$R run -w 500ms -t 2m --grace 1h m true", 0},
	{"$R run -w 1m30s -t '5 min' m true", 0},
	{"$R run --note $(printf '\320\226%.0s' $(seq 43)) m -- $X info m --json | "
	 "grep -q '\"note\":\"'$(printf '\320\226%.0s' $(seq 42))'\"'",
	 0},
	{"$R run --note \"$(printf 'a %.0s' $(seq 200))\" m true", 0},
	{"$R run -w 1.5s m true", 0},
	{"$R run -w 1w m true 2>/dev/null", 64},
	{"$R run -t 5ms m true 2>/dev/null", 64},
	{"$R run -t 10ms --on-lost=ignore m true", 0},
	{"$R run -x m true", 0},
	{"$R run -e m true", 0},
	{"$R run --exclusive m true", 0},
	{"$R run -o m true", 0},
	{"$R run -xn --verbose m true 2>/dev/null", 0},
	{"$R run m -- $X run -n --note a --renew m true", 1},
	{"$R acquire --detach --renew m 2>/dev/null", 64},
	{"$R acquire --no-renew --note 'two words' --pid $PPID other >/dev/null", 0},
	{"SHELL=/usr/sbin/nologin $R run m -c true 2>/dev/null", 126},
	{"$R run m -- sh -c 'sleep 1 | $X run -n m true' 2>&1 | grep -q 'nothing ran$'", 0},
	{"test -z \"$($X run m -- sh -c '$X run -n m true </dev/null' 2>&1)\"", 0},
	{"$R run -F m -- sh -c 'test $$ = $0 && $X exists m && exit 7' $$", 7},
	{"$R run -F -n m,other -- sh -c '$X run -n other true; test $? = 1 && exit 8'", 8},
	{"$R run m -- $X run -F -n m true", 1},
	{"$R run -F -o m true 2>/dev/null", 64},
	{"$R run -u m true 2>/dev/null", 64},
	{"$R run m -- $X run -n -E 33 m true", 33},
	{"$R run m -- $X run -n -E 0 m false", 0},
	{"$R run m -- $X acquire -n --detach m", 1},
	{"$R run m -- $X acquire -w 0 -E 34 --detach m", 34},
	{"$R run m -- $X acquire -w 0.02 -E 34 --detach m", 34},
	{"$R run m -- $X run -w 0.05 m true 2>/dev/null", 1},
	{"$R run m -- $X wait -w 0.02 m", 1},
	{"$R run m -- $X run -w 1 m true 2>/dev/null", 64},
	{"$R release m AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA= 2>/dev/null", 1},
	{"$R release m nonsense 2>/dev/null", 1},
	{"$R extend m AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA= 2>/dev/null", 1},
	{"$R break m 2>/dev/null", 1},
	{"$R info nope 2>/dev/null", 64},
	{"$R run nope true 2>/dev/null", 64},
	{"$R info 'a\tb' 2>/dev/null", 64},
	{"$R 2>/dev/null", 64},
	{"$R frobnicate 2>/dev/null", 64},
	{"$R run 2>/dev/null", 64},
	{"$R run m 2>/dev/null", 64},
	{"$R run -w soon m true 2>/dev/null", 64},
	{"$R run -w . m true 2>/dev/null", 64},
	{"$R run -w -1 m true 2>/dev/null", 64},
	{"$R -s '' ping 2>/dev/null", 64},
	{"$R run -t 0.001 m true 2>/dev/null", 64},
	{"$X run --hold 2h m true && ! $X run -n m true && $X break m >/dev/null", 0},
	{"$R run -t 1h --hold 2h m true 2>/dev/null", 64},
	{"$R run -E 256 m true 2>/dev/null", 64},
	{"$R run --on-lost=panic m true 2>/dev/null", 64},
	{"$R run --frobnicate m true 2>/dev/null", 64},
	{"$R acquire m 2>/dev/null", 64},
	{"$R acquire --pid 1 --detach m 2>/dev/null", 64},
	{"$R release m 2>/dev/null", 64},
	{"$R exists 2>/dev/null", 64},
	{"$R list a b 2>/dev/null", 64},
	{"$R -s /nonexistent/sock ping 2>/dev/null", 69},
	{"$R run -n broken true 2>/dev/null", 69},
	{"$R run -w 1.5 broken true 2>&1 </dev/null | grep -q 'waiting for.*cannot use'", 0},
	{"$R exists broken 2>/dev/null", 69},
	{"$R run m true <&- >&- 2>&-", 0},
	{"$R acquire --detach m >&- 2>/dev/null", 74},
	{"$R acquire --detach m >&- 2>&- <&-", 74},
	{"$R acquire --detach m >/dev/full 2>/dev/null", 74},
	{"$R acquire --detach m --json >/dev/full 2>/dev/null", 74},
	{"$R exists m", 1},
	{"$X acquire --detach m >$D/lock && $X extend m - -t 2m <$D/lock && "
	 "$X release m - <$D/lock && ! $X exists m",
	 0},
	{"REDMUTEX_LOCK=$($X acquire --detach m); export REDMUTEX_LOCK; "
	 "$X extend m && $X release m && ! $X exists m",
	 0},
	{"$R run other,m -- sh -c '$X extend m && $X extend other && exec $X extend renewed' "
	 "2>/dev/null",
	 1},
	{"l=$($X acquire --detach m) && printf '\n\n' | $X release m - 2>/dev/null; "
	 "echo \" \\\"$l\\\" \" | $X release m - && ! $X exists m",
	 0},
	{"$R release m - </dev/null 2>/dev/null", 64},
	{"echo nonsense | $X release m - 2>/dev/null", 1},
	{"$R check m >/dev/null", 0},
	{"$R check nope >/dev/null", 3},
	{"$R -s /nonexistent/sock check m >/dev/null", 3},
	{"$R check broken >/dev/null", 2},
	{"$R check >/dev/null", 2}, /* the store of `broken` may have jobs */
	{"$R check m m 2>/dev/null", 3},
	{"$R check m --max-held soon 2>/dev/null", 3},
	{"$R check m --max-hled 5 2>/dev/null", 3},
	{"$R check --help >/dev/null", 0},
	{"test $($X run --note 'a | b' m -- $X check m | grep -c '|') = 0", 0},
	{"$R run --note 'a | b' m -- $X check m | grep -q 'a / b'", 0},
	{"$R run m -- sh -c 'sleep 0.01; exec $X check m --max-held 0' >/dev/null", 2},
	{"$R run m -- $X check m --max-held 1h --max-waiters 0 >/dev/null", 0},
	{"$R break m --slot 0 2>/dev/null", 64},
	{"$R break m --slot 65 2>/dev/null", 64},
	{"$R run m -- sh -c 'echo to nobody 2>/dev/null' >&-", 1},
	{"$R run m -- sh -c 'test ! -e /proc/self/fd/0' <&-", 0},
	{"$R list > /dev/full 2>/dev/null", 74},
	{"$R --help >/dev/null", 0},
	{"$R --version >/dev/null", 0},
	{"$R run --help >/dev/null", 0},
	{"$X run -h >/dev/null && $X run -V >/dev/null && $X info -h >/dev/null", 0},
	{"$R run --nonblocking --fcntl --nb m true", 0},
	{"$R acquire --fcntl -V >/dev/null", 0},
	{"$R info --help >/dev/null", 0},
};

START_TEST(each_outcome_has_its_exit_status)
{
	const int status = sh(statuses[_i].text);

	/* The rows share a daemon, so each later one would time out behind a lock that is left. */
	if (sh("$R wait --quiet -w 5 m") != 0) {
		sh("$R break m");
		ck_abort_msg("m is still locked after: %s", statuses[_i].text);
	}
	ck_assert_msg(status == statuses[_i].status, "%s", statuses[_i].text);
}
END_TEST

START_TEST(denied_exits_with_77_and_a_limit_with_75)
{
	pid_t holder, waiter;

	test_skip_unless_root();
	daemon_stop(daemon_);
	shell_spawn("max_waiters = 1\n");
	ck_assert_int_eq(chmod(daemon_->dir, 0755), 0);
	ck_assert_int_eq(chmod(daemon_->socket_path, 0600), 0);
	ck_assert_int_eq(sh("setpriv --reuid 65534 --clear-groups $X ping 2>/dev/null"), 77);
	ck_assert_int_eq(chmod(daemon_->socket_path, 0666), 0);
	ck_assert_int_eq(sh("setpriv --reuid 65534 --clear-groups $X run private true "
			    "2>/dev/null"),
			 77);
	holder = start("$R run m sleep 20");
	await_state("m", "true", 0);
	waiter = start("$R run m true");
	await_state("m", "true", 1);
	ck_assert_int_eq(sh("$R run m true 2>/dev/null"), 75);
	kill(waiter, SIGTERM);
	ck_assert_int_eq(status_of(waiter), 1000 + SIGTERM);
	kill(holder, SIGTERM);
	ck_assert_int_eq(status_of(holder), 1000 + SIGTERM);
}
END_TEST

START_TEST(unexpected_reply_exits_with_70)
{
	static const char *const steps[] = {"< HELLO *", "> @hello ERR unsupported this speaks 2",
					    "EOF", NULL};
	struct script script;

	script_start(&script, steps);
	ck_assert_int_eq(setenv("S", script.path, 1), 0);
	ck_assert_int_eq(sh("$R -s $S ping 2>/dev/null"), 70);
	script_end(&script);
}
END_TEST

static const struct {
	const char *text, *request, *reply, *status;
} too_new[] = {
	{"{ $X -s $S wait m; echo $?; }", "< WAIT m*",
	 "> $1 ERR unknown_command there is no command \"WAIT\"", "70"},
	{"{ $X -s $S acquire -n -s --detach m; echo $?; }", "< ACQUIRE m *",
	 "> $1 ERR syntax option not taken here: \"mode\"; expected ACQUIRE <name> [ttl=]", "64"},
};

START_TEST(older_daemon_is_reported_as_too_old)
{
	const char *const steps[] = {too_new[_i].request, too_new[_i].reply, "EOF", NULL};
	struct script script;
	char expected[200];

	script_start(&script, steps);
	ck_assert_int_eq(setenv("S", script.path, 1), 0);
	snprintf(expected, sizeof(expected),
		 "redmutex: redmutexd is too old for this command or one of its "
		 "options\nhint: upgrade it; see UPGRADE in redmutexd(8)\n%s",
		 too_new[_i].status);
	ck_assert_str_eq(output_of(too_new[_i].text), expected);
	script_end(&script);
}
END_TEST

START_TEST(the_first_json_of_top_has_rates)
{
	static const char *const steps[] = {"< PING",
					    "> $1 OK",
					    "< STATS",
					    "> $1 ITEM redmutexd_grants_total 5",
					    "> $1 OK 1",
					    "< LIST",
					    "> $1 OK 0",
					    "< STATS",
					    "> $1 ITEM redmutexd_grants_total 905",
					    "> $1 OK 1",
					    "EOF",
					    NULL};
	struct script script;

	script_start(&script, steps);
	ck_assert_int_eq(setenv("S", script.path, 1), 0);
	ck_assert_int_eq(sh("$X -s $S top --json -d 0.1 | grep -q 'granted_per_s\":[1-9]'"), 0);
	script_end(&script);
}
END_TEST

/* The lock is granted while the wait is given up, so it was not used. */
START_TEST(late_grant_is_released_without_a_cooldown)
{
	static const char *const steps[] = {"< ACQUIRE m *",
					    "< CANCEL *",
					    "> $2 OK " LOCK " ttl=900",
					    "> $1 ERR syntax none is open",
					    "< RELEASE m " LOCK " rest=no unused=yes",
					    "> $1 OK",
					    "EOF",
					    NULL};
	struct script script;
	pid_t acquire;

	script_start(&script, steps);
	ck_assert_int_eq(setenv("S", script.path, 1), 0);
	acquire = start("$R -s $S acquire --detach m");
	while (__atomic_load_n(&script.reads, __ATOMIC_RELAXED) == 0)
		poll(NULL, 0, 1);
	kill(acquire, SIGTERM);
	ck_assert_int_eq(status_of(acquire), 128 + SIGTERM);
	script_end(&script);
}
END_TEST

START_TEST(an_expiring_lease_suggests_renew)
{
	ck_assert_str_eq(output_of("$R run -t 2 m sleep 20"),
			 "redmutex: lock 'm' is about to expire; stopping the command\n"
			 "hint: use --renew to hold the lock until the command exits");
}
END_TEST

START_TEST(verbose_reports_the_end_of_a_wait_once)
{
	const char *text =
		output_of("$X acquire --detach -t 1 m >/dev/null; $X run --verbose m true");

	ck_assert_ptr_nonnull(strstr(text, "getting the lock took "));
	ck_assert_ptr_null(strstr(text, "waited "));
	ck_assert_ptr_nonnull(strstr(text, "executing true"));
}
END_TEST

START_TEST(each_help_fits_a_screen)
{
	ck_assert_str_eq(output_of("for c in '' $($X --help | sed -n 's/^  \\([a-z]*\\) "
				   " .*/\\1/p'); do "
				   "$X $c --help | awk -v c=\"$c\" 'length > 79 || NR > 50 "
				   "{print c \": \" $0}'; done"),
			 "");
	ck_assert_int_eq(sh("test $($X --help | wc -l) -gt 12"), 0);
}
END_TEST

START_TEST(the_command_knows_its_lock)
{
	ck_assert_str_eq(output_of("$R run m -- sh -c 'echo $REDMUTEX_NAME ${#REDMUTEX_LOCK}; "
				   "test $REDMUTEX_FENCE -gt 0 && echo fence'"),
			 "m 44\nfence");
	ck_assert_str_eq(output_of("echo in | $X run m cat"), "in");
	ck_assert_str_eq(output_of("$R run renewed,m -- sh -c 'echo $REDMUTEX_NAME "
				   "$REDMUTEX_LOCK $REDMUTEX_FENCE ${REDMUTEX_SLOT-none}' | "
				   "sed 's/[^ ,]\\{44\\}/LOCK/g; s/[0-9]\\{9,\\}/FENCE/g'"),
			 "m,renewed LOCK,LOCK FENCE,FENCE none");
	/* A nested command has a token of its own, and the fence of the outer lock. */
	ck_assert_str_eq(
		output_of("$R run m -- sh -c 'L=$REDMUTEX_LOCK F=$REDMUTEX_FENCE "
			  "$X run --nested m -- sh -c \"$0\"' "
			  "'test $F = $REDMUTEX_FENCE && test $L != $REDMUTEX_LOCK && "
			  "test \"$REDMUTEX_HELD\" = \"$L:m $REDMUTEX_LOCK:m\" && echo own'"),
		"own");
	/* No descriptor leads to the daemon. */
	ck_assert_str_eq(output_of("$R run m -- ls -l /proc/self/fd | grep -c socket: "
				   "|| true"),
			 "0");
}
END_TEST

START_TEST(a_lock_can_outlive_its_command)
{
	ck_assert_int_eq(sh("l=$($X acquire --detach -t 60 m) && $X exists m && "
			    "$X extend m $l -t 90 && $X release m $l && ! $X exists m"),
			 0);
	ck_assert_int_eq(sh("$X acquire --pid $$ m >/dev/null && $X exists m"), 0);
	await_state("m", "false", 0);
}
END_TEST

START_TEST(output_shows_the_holder_and_for_how_long)
{
	const char *text = output_of("$R run m -- sh -c 'sleep 1.1; $X info m'");

	/* The holder is named after the command, not after `redmutex run`. */
	ck_assert_int_eq(
		fnmatch("m: held\n*Command: sh -c 'sleep 1.1*Since: *([1-9]s ago)\n*", text, 0), 0);
	/* The nominal lease of a renewed lock in memory is not shown. */
	ck_assert_ptr_null(strstr(text, "Expires"));
	/* The owner is named, not `redmutex acquire`, which has ended. */
	ck_assert_int_eq(sh("$X acquire --pid $$ m >/dev/null && $X info m | grep "
			    "\"Holder: .*, pid $$\\$\""),
			 0);
	await_state("m", "false", 0);
	ck_assert_int_eq(sh("l=$($X acquire --detach m) && $X info m | grep '^m: "
			    "reserved$' && $X release m $l"),
			 0);
	ck_assert_ptr_nonnull(
		strstr(output_of("$R run --note 'two words' m -- $X info m"), "Note: two words"));
	ck_assert_ptr_nonnull(
		strstr(output_of("$R run -c '$X info m | cat' m"), "Command: $X info m | cat ("));
	ck_assert_ptr_nonnull(strstr(output_of("$R run m env $X info m"), "Command: env "));
	ck_assert_ptr_nonnull(
		strstr(output_of("$R run m -- sh -c 'sleep 0.01; exec $X check m --max-held 0'"),
		       "CRITICAL: m: held by "));
	ck_assert_ptr_nonnull(strstr(output_of("$R check m"), "OK: m: free, 0 waiting"));
}
END_TEST

START_TEST(cooldown_is_visible_and_can_be_ended)
{
	ck_assert_int_eq(sh("$R run --hold 9s job-1 true"), 0);
	ck_assert_ptr_nonnull(strstr(output_of("$R list 'job-*'"), " cooldown "));
	ck_assert_ptr_nonnull(strstr(output_of("$R top"), " cooldown "));
	ck_assert_int_eq(sh("$R run -n job-1 true 2>$D/said </dev/null"), 1);
	ck_assert_int_eq(sh("test ! -s $D/said"), 0);
	ck_assert_ptr_nonnull(strstr(output_of("$R run -n --verbose job-1 true"),
				     "cooldown: redmutex break job-1"));
	ck_assert_int_eq(sh("$X break job-1 && $X run -n --hold 0 job-1 true"), 0);
	ck_assert_ptr_null(strstr(output_of("$R list 'job-*'"), "job-1"));
}
END_TEST

START_TEST(output_for_programs_can_be_parsed)
{
	ck_assert_str_eq(output_of("$R info job-unused --json"),
			 "{\"name\":\"job-unused\",\"locked\":false,\"holder\":\"none\","
			 "\"waiters\":0,"
			 "\"url\":\"local:\"}");
	ck_assert_ptr_nonnull(strstr(output_of("$R run m -- $X info --json m"),
				     "\"locked\":true,\"holder\":\"here\",\"waiters\":0,"
				     "\"pid\":"));
	/* The number is rounded by programs that read it as a double, the text is not. */
	ck_assert_int_eq(sh("$R run m -- $X info --json m | python3 -c 'import json,sys; "
			    "info = json.load(sys.stdin); "
			    "assert info[\"fence_text\"] == str(info[\"fence\"])'"),
			 0);
	ck_assert_ptr_nonnull(
		strstr(output_of("$R run two -- $X info --json two"), "\"slots\":2,\"taken\":1,"));
	ck_assert_ptr_nonnull(strstr(output_of("$R run two -- $X info --json two"),
				     "\"taken_slots\":[{\"name\":"
				     "\"two\",\"locked\":true,\"holder\":\"here\","));
	/* Only root sees mutexes that only root may use. */
	ck_assert_int_eq(sh("$X list --json | python3 -c 'import json,os,sys; "
			    "assert len(json.load(sys.stdin)) == 7 + (os.geteuid() == 0)' "
			    "|| exit 1"),
			 0);
	ck_assert_int_eq(sh("$X stats --json | python3 -c 'import json,sys; "
			    "assert json.load(sys.stdin)'"),
			 0);
	ck_assert_int_eq(sh("$X top --json -d 0.1 | python3 -c 'import json,os,sys; "
			    "top = json.load(sys.stdin); assert top[\"in_use\"] == 0; "
			    "assert top[\"mutexes\"] == 7 + (os.geteuid() == 0)'"),
			 0);
	ck_assert_int_eq(sh("$X acquire --detach --json m | python3 -c 'import json,sys; "
			    "assert len(json.load(sys.stdin)[\"lock\"]) == 44'"),
			 0);
	ck_assert_int_eq(sh("$X break m --json | grep -q true && "
			    "$X exists m --json | grep -q false"),
			 0);
}
END_TEST
/* Reads from the terminal until a text has come. */
static void await_text(int fd, const char *text)
{
	struct pollfd poll_fd = {.fd = fd, .events = POLLIN};
	char seen[4096] = "";
	size_t len = 0;

	while (strstr(seen, text) == NULL) {
		ssize_t n;

		ck_assert_msg(poll(&poll_fd, 1, HARNESS_WAIT_MS) > 0, "%s did not come: %s", text,
			      seen);
		n = read(fd, seen + len, sizeof(seen) - len - 1);
		ck_assert_int_gt(n, 0);
		len += (size_t)n;
		seen[len] = '\0';
	}
}

START_TEST(a_wait_is_shown_on_a_terminal)
{
	pid_t holder = start("$R run m sleep 20"), pid;
	int fd;

	await_state("m", "true", 0);
	pid = forkpty(&fd, NULL, NULL, NULL);
	if (pid == 0)
		exec_shell("TERM=xterm $R run m true");
	await_text(fd, "waiting for m (1 of 1, ");
	kill(pid, SIGTERM);
	ck_assert_int_eq(status_of(pid), 1000 + SIGTERM);
	kill(holder, SIGTERM);
	status_of(holder);
	close(fd);
}
END_TEST

int main(void)
{
	Suite *suite = suite_create("client/command");
	TCase *outcomes = tcase_create("outcomes");
	TCase *alone = tcase_create("alone");

	tcase_add_unchecked_fixture(outcomes, shell_setup, shell_teardown);
	tcase_set_timeout(outcomes, 60);
	tcase_add_loop_test(outcomes, each_outcome_has_its_exit_status, 0, ARRAY_SIZE(statuses));
	tcase_add_test(outcomes, unexpected_reply_exits_with_70);
	tcase_add_loop_test(outcomes, older_daemon_is_reported_as_too_old, 0, ARRAY_SIZE(too_new));
	tcase_add_test(outcomes, the_first_json_of_top_has_rates);
	tcase_add_test(outcomes, late_grant_is_released_without_a_cooldown);
	tcase_add_test(outcomes, an_expiring_lease_suggests_renew);
	tcase_add_test(outcomes, verbose_reports_the_end_of_a_wait_once);
	tcase_add_test(outcomes, each_help_fits_a_screen);
	tcase_add_test(outcomes, the_command_knows_its_lock);
	tcase_add_test(outcomes, a_lock_can_outlive_its_command);
	tcase_add_test(outcomes, output_shows_the_holder_and_for_how_long);
	tcase_add_test(outcomes, cooldown_is_visible_and_can_be_ended);
	tcase_add_test(outcomes, output_for_programs_can_be_parsed);
	suite_add_tcase(suite, outcomes);

	tcase_add_checked_fixture(alone, shell_setup, shell_teardown);
	tcase_set_timeout(alone, 60);
	tcase_add_test(alone, denied_exits_with_77_and_a_limit_with_75);
	tcase_add_test(alone, a_wait_is_shown_on_a_terminal);
	suite_add_tcase(suite, alone);

	return suite_run(suite);
}
