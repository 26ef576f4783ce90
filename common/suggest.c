/* SPDX-License-Identifier: MIT */
/* Finds the word that the user has probably meant. */
#include "config.h"

#include "common/suggest.h"

#include <ctype.h>
#include <string.h>

#include "proto/basics.h"

constexpr int WORD_MAX = 32;

/* The number of insertions, deletions, substitutions and swaps that turn one word into another. */
static int edit_distance(const char *a, size_t a_len, const char *b, size_t b_len)
{
	int d[WORD_MAX + 1][WORD_MAX + 1];

	for (size_t i = 0; i <= a_len; i++)
		d[i][0] = (int)i;
	for (size_t k = 0; k <= b_len; k++)
		d[0][k] = (int)k;
	for (size_t i = 1; i <= a_len; i++) {
		for (size_t k = 1; k <= b_len; k++) {
			const int cost = tolower((unsigned char)a[i - 1]) != b[k - 1];
			int best = min_i64(d[i - 1][k - 1] + cost,
					   min_i64(d[i - 1][k], d[i][k - 1]) + 1);

			if (i > 1 && k > 1 && a[i - 1] == b[k - 2] && a[i - 2] == b[k - 1])
				best = min_i64(best, d[i - 2][k - 2] + 1);
			d[i][k] = best;
		}
	}
	return d[a_len][b_len];
}

void suggestion_offer(struct suggestion *suggestion, const char *candidate)
{
	const char *typed = suggestion->typed;
	const size_t len = strlen(typed), candidate_len = strlen(candidate);
	int distance;

	if (len == 0 || len > WORD_MAX || candidate_len > WORD_MAX)
		return;
	if (len >= 2 && strncmp(typed, candidate, len) == 0)
		distance = 1; /* an abbreviation */
	else
		distance = edit_distance(typed, len, candidate, candidate_len);
	if (distance > (len > 5 ? 2 : 1))
		return;
	if (suggestion->best == NULL || distance < suggestion->distance) {
		suggestion->best = candidate;
		suggestion->distance = distance;
	}
}
