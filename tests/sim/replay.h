/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_TESTS_SIM_REPLAY_H
#define REDMUTEXD_TESTS_SIM_REPLAY_H
/* The command that repeats a failed simulation. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

/* Begins a new line with the command. The caller adds the options. */
static inline void replay_print_program(void)
{
	const char *mistake = getenv("MISTAKE");

	printf("\nagain: ");
	if (mistake)
		printf("MISTAKE=%s ", mistake);
	printf("%s", program_invocation_name);
}

#endif
