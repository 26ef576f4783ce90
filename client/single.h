/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_CLIENT_SINGLE_H
#define REDMUTEXD_CLIENT_SINGLE_H

/* main() of daemon/main.c and of client/cli/main.c, which local.mk compiles under these names */
int redmutexd_main(int argc, char **argv);
int redmutex_main(int argc, char **argv);

#endif
