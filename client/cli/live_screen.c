/* SPDX-License-Identifier: MIT */
/* A terminal that a command fills and redraws until the user quits. */
#include "config.h"

#include "client/cli/live_screen.h"

#include <poll.h>
#include <stdio.h>
#include <unistd.h>

#include "client/cli/message.h"

static void take_terminal(struct live_screen *screen)
{
	screen->has_keys = isatty(STDIN_FILENO) && tcgetattr(STDIN_FILENO, &screen->saved) == 0 &&
			   tcgetpgrp(STDIN_FILENO) == getpgrp();
	if (screen->has_keys) {
		struct termios raw = screen->saved;

		raw.c_lflag &= ~(tcflag_t)(ICANON | ECHO);
		/* Reading must not block: Ctrl-Z discards a key that poll(2) has seen. */
		raw.c_cc[VMIN] = 0;
		raw.c_cc[VTIME] = 0;
		tcsetattr(STDIN_FILENO, TCSADRAIN, &raw);
	}
	fputs("\033[?1049h\033[?25l", stdout); /* the alternate screen, without a cursor */
	fflush(stdout);
}

void live_screen_open(struct live_screen *screen)
{
	screen->signals = signals_block(NULL);
	take_terminal(screen);
}

void live_screen_close(struct live_screen *screen)
{
	fputs("\033[?25h\033[?1049l", stdout);
	fflush(stdout);
	if (screen->has_keys)
		tcsetattr(STDIN_FILENO, TCSADRAIN, &screen->saved);
}

int live_screen_sleep(struct live_screen *screen, int64_t ms)
{
	struct pollfd fds[2] = {{.fd = screen->signals.fd, .events = POLLIN},
				{.fd = screen->has_keys ? STDIN_FILENO : -1, .events = POLLIN}};
	int signo;
	char key;

	poll(fds, 2, (int)ms);
	while (fds[0].revents != 0 && (signo = signals_take(&screen->signals)) != 0) {
		if (signo > 0)
			return EXIT_SIGNAL + signo;
		live_screen_close(screen);
		signals_stop();
		take_terminal(screen);
	}
	if (fds[1].revents == 0)
		return LIVE_SCREEN_CONTINUE;
	if (fds[1].revents != POLLIN) /* the terminal has hung up */
		return EXIT_DONE;
	if (read(STDIN_FILENO, &key, 1) > 0 && (key == 'q' || key == 'Q'))
		return EXIT_DONE;
	return LIVE_SCREEN_CONTINUE;
}
