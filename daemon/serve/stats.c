/* SPDX-License-Identifier: MIT */
/* The metrics, and how they are formatted. */
#include "config.h"

#include "serve/stats.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#include "core/table.h"
#include "serve/gauges.h"
#include "serve/session_output.h"
#include "serve/state.h"
#include "util/histogram.h"

#define SECONDS(us) ((double)(us) / SECOND_US)

/* ------------------------------------------------------------------ where the numbers are */

enum proto_error outcome_error(enum outcome outcome)
{
	static const enum proto_error errors[N_OUTCOMES] = {
#define OUTCOME(id) [OUTCOME_##id] = PROTO_E_##id,
#include "core/outcomes.def"
#undef OUTCOME
	};

	return errors[outcome];
}

/* The outcomes by which an ACQUIRE fails: all but OK and UNLOCK_FAIL. */
enum { N_REFUSALS = N_OUTCOMES - 2 };

static enum outcome refusal(unsigned value)
{
	return (enum outcome)(value + (value + 1 < OUTCOME_UNLOCK_FAIL ? 1 : 2));
}

/* Return: the seconds since then; 0 for CLOCK_NEVER. */
static double age(struct server *server, int64_t since_us)
{
	return since_us == CLOCK_NEVER ? 0 : SECONDS(server_now_us(server) - since_us);
}

static double get_longest_held(struct server *server, const struct section *section)
{
	return age(server, ((const struct section_access *)section->access)->gauges.held_since_us);
}

static double get_longest_wait(struct server *server, const struct section *section)
{
	return age(server,
		   ((const struct section_access *)section->access)->gauges.waiting_since_us);
}

/* The resident memory in bytes, see proc(5); 0: not known. */
static double resident_memory(void)
{
	FILE *file = fopen("/proc/self/statm", "re");
	unsigned long pages = 0;

	if (!file)
		return 0;
	if (fscanf(file, "%*u %lu", &pages) != 1)
		pages = 0;
	fclose(file);
	return (double)pages * (double)sysconf(_SC_PAGESIZE);
}

static double cpu_seconds(void)
{
	struct rusage usage;

	if (getrusage(RUSAGE_SELF, &usage) < 0)
		return 0;
	return (double)(usage.ru_utime.tv_sec + usage.ru_stime.tv_sec) +
	       SECONDS(usage.ru_utime.tv_usec + usage.ru_stime.tv_usec);
}

/* ------------------------------------------------------------------ how long things took */

static void histogram_add(struct stats_histogram *histogram, const uint64_t *buckets,
			  size_t n_buckets, uint64_t sum_us)
{
	assert(n_buckets <= STATS_BUCKETS_MAX);
	histogram->n_buckets = n_buckets;
	histogram->sum_us += sum_us;
	for (size_t i = 0; i < n_buckets; i++)
		histogram->buckets[i] += buckets[i];
}

void stats_count_turn(struct server *server, int64_t us)
{
	HISTOGRAM_COUNT(server->stats.turn_buckets, server->stats.turn_us_sum, us);
}

/* ------------------------------------------------------------------ words of labels */

static const char *verb_label(unsigned value)
{
	return verb_word((enum verb)value);
}

static const char *error_label(unsigned value)
{
	return proto_error_word((enum proto_error)(value + 1));
}

static const char *refusal_label(unsigned value)
{
	return proto_error_word(outcome_error(refusal(value)));
}

static const char *version_label(unsigned value)
{
	(void)value;
	return PACKAGE_VERSION;
}

static const char *lost_label(unsigned value)
{
	return lost_word((enum lost_reason)value);
}

/* ------------------------------------------------------------------ the table */

/* In place of a store's counters, for metrics that do not belong to a store. */
static const struct store_stats no_stats;

/* stats.def is included twice: first for a function for each metric, then for its row. */
#define COUNTERS                                                                                   \
	const struct server_stats *const serve = &server->stats;                                   \
	const struct gauges *const gauges = &server->gauges.last;                                  \
	const struct table_stats *const core = table_stats(server->table);                         \
	const struct store_stats *const stats = store ? &store->store->stats : &no_stats;          \
	(void)serve, (void)gauges, (void)core, (void)stats

#define NUMBER(a_name, a_type, a_value, a_help)                                                    \
	static double get_##a_name(struct server *server, const struct server_store *store,        \
				   unsigned i)                                                     \
	{                                                                                          \
		COUNTERS;                                                                          \
		(void)i;                                                                           \
		return (double)(a_value);                                                          \
	}
#define NUMBERS(a_name, a_type, a_n, a_label, a_word, a_value, a_help)                             \
	NUMBER(a_name, a_type, a_value, a_help)
#define STORE NUMBER
#define SECTION(a_name, a_function, a_help)
#define TIME(a_name, a_stats, a_buckets, a_sum, a_help)                                            \
	static void get_##a_name(struct server *server, const struct server_store *store,          \
				 struct stats_histogram *histogram)                                \
	{                                                                                          \
		COUNTERS;                                                                          \
		histogram_add(histogram, (a_stats)->a_buckets,                                     \
			      sizeof((a_stats)->a_buckets) / sizeof(uint64_t), (a_stats)->a_sum);  \
	}
#define STORE_TIME TIME
#include "serve/stats.def"
#undef NUMBER
#undef NUMBERS
#undef STORE
#undef SECTION
#undef TIME
#undef STORE_TIME

#define ROW(a_name, a_type, a_n, a_help, ...)                                                      \
	{.name = #a_name, .type = STATS_##a_type, .help = (a_help), .n = (a_n), __VA_ARGS__},
#define NUMBER(a_name, a_type, a_value, a_help) ROW(a_name, a_type, 1, a_help, .get = get_##a_name)
#define NUMBERS(a_name, a_type, a_n, a_label, a_word, a_value, a_help)                             \
	ROW(a_name, a_type, a_n, a_help, .get = get_##a_name, .label = (a_label), .word = (a_word))
#define STORE(a_name, a_type, a_value, a_help)                                                     \
	ROW(a_name, a_type, 1, a_help, .get = get_##a_name, .of_store = 1)
#define SECTION(a_name, a_function, a_help)                                                        \
	ROW(a_name, GAUGE, 1, a_help, .of_section = (a_function))
#define TIME(a_name, a_stats, a_buckets, a_sum, a_help)                                            \
	ROW(a_name, HISTOGRAM, 1, a_help, .add = get_##a_name)
#define STORE_TIME(a_name, a_stats, a_buckets, a_sum, a_help)                                      \
	ROW(a_name, HISTOGRAM, 1, a_help, .add = get_##a_name, .of_store = 1)

const struct stats_metric stats_metrics[] = {
#include "serve/stats.def"
};
const size_t n_stats_metrics = sizeof(stats_metrics) / sizeof(*stats_metrics);

/* ------------------------------------------------------------------ telling */

/* The longest value of a label. Longer ones are cut, and get a hash so that they still differ. */
enum { WORD_MAX = 400, WORD_SIZE = 2 * WORD_MAX + 16, LABELS_SIZE = WORD_SIZE + 80 };

/* A 32-bit hash (FNV-1a). */
static uint32_t text_hash(const char *text)
{
	uint32_t hash = 2166136261u;

	for (; *text; text++)
		hash = (hash ^ (unsigned char)*text) * 16777619u;
	return hash;
}

/*
 * Formats a label's value for Prometheus. Spaces and unprintable bytes become commas, since STATS
 * separates words by spaces. So several urls become a list with commas.
 * @is_name: the text is a name, which stays as it is: STATS has no metrics of sections
 */
static void word_escape(const char *text, bool is_name, char out[WORD_SIZE])
{
	size_t n = 0;

	for (size_t i = 0; i < WORD_MAX && text[i]; i++) {
		if (text[i] == '"' || text[i] == '\\')
			out[n++] = '\\';
		out[n++] = is_name || (text[i] > ' ' && text[i] < 127) ? text[i] : ',';
	}
	out[n] = '\0';
	if (strlen(text) > WORD_MAX)
		snprintf(out + n, WORD_SIZE - n, "...#%08x", (unsigned)text_hash(text));
}

/* The state of a walk over the numbers of one metric. */
struct teller {
	const struct stats_metric *metric;
	stats_fn *tell;
	void *arg;
	size_t n; /* how many numbers were passed to `tell` */
};

static void tell_number(struct teller *teller, const char *suffix, const char *labels,
			double number)
{
	char name[LABELS_SIZE + 128], value[64];

	snprintf(name, sizeof(name), *labels ? "%s%s{%s}" : "%s%s%s", teller->metric->name, suffix,
		 labels);
	if (number == (double)(int64_t)number)
		snprintf(value, sizeof(value), "%.0f", number);
	else
		snprintf(value, sizeof(value), "%.6f", number);
	teller->tell(teller->arg, name, value);
	teller->n++;
}

/* @label: a label that all numbers of the histogram get; empty: none */
static void tell_histogram(struct teller *teller, const char *label,
			   const struct stats_histogram *histogram)
{
	char labels[LABELS_SIZE];
	uint64_t n = 0;

	for (size_t i = 0; i < histogram->n_buckets; i++) {
		n += histogram->buckets[i];
		if (i + 1 < histogram->n_buckets)
			snprintf(labels, sizeof(labels), "%s%sle=\"%.6f\"", label,
				 *label ? "," : "", SECONDS(histogram_limit_us(i)));
		else
			snprintf(labels, sizeof(labels), "%s%sle=\"+Inf\"", label,
				 *label ? "," : "");
		tell_number(teller, "_bucket", labels, (double)n);
	}
	tell_number(teller, "_sum", label, SECONDS(histogram->sum_us));
	tell_number(teller, "_count", label, (double)n);
}

static bool same_name(const struct server_store *a, const struct server_store *b)
{
	return strcmp(a->store->name, b->store->name) == 0;
}

/*
 * Tells the sum for all stores with the same url, since no two numbers may have the same labels.
 * Does nothing if `first` is not the first of these stores.
 */
static void tell_store(struct teller *teller, struct server *server, struct server_store *first)
{
	const struct stats_metric *metric = teller->metric;
	struct stats_histogram histogram = {0};
	char word[WORD_SIZE], label[LABELS_SIZE];
	struct server_store *store;
	double number = 0;

	LIST_FOREACH (store, &server->stores, entry) {
		if (same_name(store, first))
			break;
	}
	if (store != first)
		return;
	for (; store; store = LIST_NEXT(store, entry)) {
		if (!same_name(store, first))
			continue;
		if (metric->type == STATS_HISTOGRAM)
			metric->add(server, store, &histogram);
		else
			number += metric->get(server, store, 0);
	}
	word_escape(first->store->name, false, word);
	snprintf(label, sizeof(label), "store=\"%s\"", word);
	if (metric->type == STATS_HISTOGRAM)
		tell_histogram(teller, label, &histogram);
	else
		tell_number(teller, "", label, number);
}

static void tell_sections(struct teller *teller, struct server *server)
{
	const struct table *table = server->table;
	char word[WORD_SIZE], label[LABELS_SIZE];

	for (size_t i = 0; i < table_n_sections(table); i++) {
		const struct section *section = table_section_at(table, i);

		word_escape(section->name, true, word);
		snprintf(label, sizeof(label), "mutex=\"%s\"", word);
		tell_number(teller, "", label, teller->metric->of_section(server, section));
	}
}

size_t stats_walk_metric(struct server *server, const struct stats_metric *metric, stats_fn *tell,
			 void *arg)
{
	struct teller teller = {metric, tell, arg, 0};
	char word[WORD_SIZE], label[LABELS_SIZE] = "";
	struct server_store *store;

	if (metric->of_section) {
		tell_sections(&teller, server);
		return teller.n;
	}
	if (metric->of_store) {
		LIST_FOREACH (store, &server->stores, entry)
			tell_store(&teller, server, store);
		return teller.n;
	}
	if (metric->type == STATS_HISTOGRAM) {
		struct stats_histogram histogram = {0};

		metric->add(server, NULL, &histogram);
		tell_histogram(&teller, label, &histogram);
		return teller.n;
	}
	for (unsigned value = 0; value < metric->n; value++) {
		if (metric->label) {
			word_escape(metric->word(value), false, word);
			snprintf(label, sizeof(label), "%s=\"%s\"", metric->label, word);
		}
		tell_number(&teller, "", label, metric->get(server, NULL, value));
	}
	return teller.n;
}

size_t stats_walk(struct server *server, stats_fn *tell, void *arg)
{
	size_t n = 0;

	gauges_update(server);
	for (size_t i = 0; i < n_stats_metrics; i++)
		if (!stats_metrics[i].of_section)
			n += stats_walk_metric(server, &stats_metrics[i], tell, arg);
	return n;
}
