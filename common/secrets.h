/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_COMMON_SECRETS_H
#define REDMUTEX_COMMON_SECRETS_H
/* Hides the secrets in a command line before it is stored or shown. */
#include <stddef.h>

/*
 * secrets_mask_text - copy a command line in the shell's syntax, with *** instead of its secrets
 * @size: of @out, at least 1; a longer result is cut
 *
 * Secrets are the passwords in URLs, and the values of variables, options and HTTP headers that are
 * named like secrets: PGPASSWORD=x, --api-key x. Masking a second time changes nothing.
 */
void secrets_mask_text(const char *text, char *out, size_t size);

/* The size that always holds the result for a text of this length. */
#define SECRETS_MASKED_SIZE(len) (2 * (len) + 1)

#endif
