/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_CLI_MESSAGE_H
#define REDMUTEX_CLI_MESSAGE_H
/* Messages on standard error, and the end of the process. */

#include "client/cli/util.h"

/* Exit statuses, in addition to those of redmutex_exit_status(). */
constexpr int EXIT_DONE = 0;
constexpr int EXIT_FREE = 1; /* `exists` */
constexpr int EXIT_USAGE = 64;
constexpr int EXIT_OS = 71;
constexpr int EXIT_OUTPUT = 74;
constexpr int EXIT_LOST = 76;
constexpr int EXIT_CANNOT_EXECUTE = 126;
constexpr int EXIT_NOT_FOUND = 127;
constexpr int EXIT_SIGNAL = 128; /* plus the number of the signal */

/* In a message, ends the problem and begins its one hint, which must be safe to paste. */
#define HINT "\nhint: "

/*
 * print_notice - write a line to standard error, with control characters made visible
 *
 * Never blocks, since the guard of `run` has to stop a command in time.
 * Return: true if the line was written.
 */
PRINTF(1) bool print_notice(const char *format, ...);

/* print_error - like print_notice(), but waits until the line can be written */
PRINTF(1) void print_error(const char *format, ...);

/* print_live_line - draw a line on the terminal, which the next line or message replaces */
void print_live_line(const char *text);

/* erase_live_line - remove that line, if there is one */
void erase_live_line(void);

/* die - print_error(), then finish() */
#define die(status, ...) (print_error(__VA_ARGS__), finish(status))

/* check_allocation - die() if @memory is NULL. Return: @memory. */
void *check_allocation(void *memory);

/* finish - flush standard output and exit; with EXIT_OUTPUT if the output could not be written */
[[noreturn]] void finish(int status);

/* set_failure_status - make finish() replace every status above 1 by @status; 0: stop that */
void set_failure_status(int status);

#endif
