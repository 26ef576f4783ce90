/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "process/core_dumps.h"

#include <signal.h>
#include <stddef.h>
#include <sys/prctl.h>
#include <sys/resource.h>

#include "proto/basics.h"

static volatile sig_atomic_t is_forbidden;

static void on_crash(int signal_number)
{
	if (is_forbidden)
		prctl(PR_SET_DUMPABLE, 0);
	/* SA_RESETHAND has restored the default action, which follows when this handler returns. */
	raise(signal_number);
}

void core_dumps_init(void)
{
	/* The signals whose action in signal(7) is Core, except SIGXFSZ, which the daemon ignores.
	 */
	static const int signals[] = {SIGABRT, SIGBUS, SIGFPE,	SIGILL, SIGQUIT,
				      SIGSEGV, SIGSYS, SIGTRAP, SIGXCPU};
	static char stack[64 * 1024]; /* the crash may be a stack overflow */
	const struct sigaction action = {.sa_handler = on_crash,
					 .sa_flags = SA_RESETHAND | SA_ONSTACK};
	struct sigaction old_action;
	stack_t old_stack;

	/* A sanitizer has a stack and handlers of its own, and turns core dumps off. */
	if (sigaltstack(NULL, &old_stack) == 0 && (old_stack.ss_flags & SS_DISABLE))
		sigaltstack(&(stack_t){.ss_sp = stack, .ss_size = sizeof(stack)}, NULL);
	for (size_t i = 0; i < ARRAY_SIZE(signals); i++)
		if (sigaction(signals[i], NULL, &old_action) == 0 &&
		    old_action.sa_handler == SIG_DFL)
			sigaction(signals[i], &action, NULL);
}

void core_dumps_forbid(void)
{
	struct rlimit limit;

	is_forbidden = true;
	/* For a sandbox that refuses prctl(2), or kills without running a handler. */
	if (getrlimit(RLIMIT_CORE, &limit) == 0)
		setrlimit(RLIMIT_CORE, &(struct rlimit){.rlim_max = limit.rlim_max});
}
