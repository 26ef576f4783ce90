/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_COMMON_SUGGEST_H
#define REDMUTEX_COMMON_SUGGEST_H
/* Finds the word that the user has probably meant. */

/* The best match so far for a word that is not known. Initialize it with `typed` only. */
struct suggestion {
	const char *typed;
	const char *best; /* NULL: no candidate is close enough */
	int distance;
};

/* suggestion_offer - consider @candidate, which must outlive the suggestion */
void suggestion_offer(struct suggestion *suggestion, const char *candidate);

#endif
