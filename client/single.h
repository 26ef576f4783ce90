/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_CLIENT_SINGLE_H
#define REDMUTEXD_CLIENT_SINGLE_H

/* main() of daemon/main.c and of client/redmutex.c, which local.mk compiles under these names */
int redmutexd_main(int argc, char **argv);
int redmutex_main(int argc, char **argv);

/* execvp(3) of the command. Unlike that of musl, it gives a script without `#!` to the shell. */
int single_execvp(const char *file, char *const argv[]);

#endif
