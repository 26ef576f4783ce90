/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_CLI_COMPLETION_TEXTS_H
#define REDMUTEX_CLI_COMPLETION_TEXTS_H
/* The scripts of client/completion/, which local.mk turns into completion_texts.c. */

/* Each is an array of lines that ends with NULL. */
extern const char *const completion_bash[];
extern const char *const completion_zsh[];
extern const char *const completion_fish[];

#endif
