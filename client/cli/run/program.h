/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_CLI_RUN_PROGRAM_H
#define REDMUTEX_CLI_RUN_PROGRAM_H
/* The program that `run` executes, as the shell would find it. */

#include "client/cli/text.h"

/* program_exists - true if @name is an executable file: in PATH, unless it contains a slash */
bool program_exists(const char *name);

/* program_report_error - print why execvp(3) has failed. Return: the exit status, as in a shell. */
int program_report_error(const char *name, int error);

#endif
