/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_CLI_LIVE_SCREEN_H
#define REDMUTEX_CLI_LIVE_SCREEN_H
/* A terminal that a command fills and redraws until the user quits. */
#include <stdint.h>
#include <termios.h>

#include "client/cli/signals.h"

struct live_screen {
	bool has_keys; /* standard input is the terminal */
	struct termios saved;
	struct signal_source signals;
};

constexpr int LIVE_SCREEN_CONTINUE = -1;

/* live_screen_open - block all signals, and switch to the alternate screen */
void live_screen_open(struct live_screen *screen);

/* live_screen_close - restore the terminal */
void live_screen_close(struct live_screen *screen);

/*
 * live_screen_sleep - sleep until the time is over, a key is pressed, or a signal comes
 *
 * Return: LIVE_SCREEN_CONTINUE, or the exit status.
 */
int live_screen_sleep(struct live_screen *screen, int64_t ms);

#endif
