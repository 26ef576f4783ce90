/* SPDX-License-Identifier: MIT */
/* The file of `redmutex --user slots`. Each line has a number, a space and the name of a mutex. */
#include "config.h"

#include "user/slots.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/input.h"
#include "core/data/keys.h"
#include "core/data/sections.h"
#include "proto/error_texts.h"
#include "proto/name.h"
#include "proto/proto.h"
#include "user/state.h"
#include "util/alloc.h"
#include "util/text.h"

constexpr int NUMBERS_MAX = 1000;

/* Reads the next valid line. @in: may be NULL. Return: false if there is none. */
static bool read_line(FILE *in, unsigned *n_slots, char name[PROTO_LINE_MAX])
{
	char line[PROTO_LINE_MAX], *end;

	while (in && fgets(line, sizeof(line), in)) {
		const unsigned long n = strtoul(line, &end, 10);

		if (n < 2 || n > PROTO_SLOTS_MAX || *end != ' ')
			continue;
		snprintf(name, PROTO_LINE_MAX, "%.*s", (int)strcspn(end + 1, "\n"), end + 1);
		*n_slots = (unsigned)n;
		if (name_valid(span_of(name)))
			return true;
	}
	return false;
}

/* The section of the user's configuration file that covers the name; NULL: none. */
static const struct conf_mutex *covering(const struct conf *conf, const char *name)
{
	struct section *all = xcalloc(conf->n_mutexes, sizeof(*all));
	struct section **list = xcalloc(conf->n_mutexes, sizeof(*list));
	const struct conf_mutex *at = conf->mutexes;
	const struct section *found;
	struct sections *sections;
	size_t n;

	for (n = 0; n < conf->n_mutexes && at[n].file; n++) {
		all[n] = (struct section){at[n].name, at[n].family, at[n].key, .n_refs = 1};
		list[n] = &all[n];
	}
	sections = sections_new(list, n);
	found = sections_cover(sections, name, strlen(name));
	at = found ? &at[found - all] : NULL;
	sections_free(sections);
	free(list);
	free(all);
	return at;
}

/* True if `redmutex slots` may change a mutex of this section. If not, @why has the remedy. */
static bool is_open(const struct conf_mutex *section, char *why, size_t size)
{
	if (!section)
		snprintf(why, size, "no such lock is configured");
	else if (!section->family || section->settings.n_slots > 1)
		snprintf(
			why, size,
			"the slot count is fixed because [mutex %s] sets slots = %u" PROTO_TEXT_HINT
			"change it in %s:%d",
			section->name, section->settings.n_slots, section->file, section->line);
	else if (!conf_mutex_is_local(section))
		snprintf(why, size,
			 "cannot change the slots of a lock that is shared with other "
			 "hosts" PROTO_TEXT_HINT
			 "add a section with 'slots = N' and the lock's url and key to %s "
			 "on every host",
			 section->file);
	else
		return true;
	return false;
}

/* Adds a section for one mutex of a family. Its `file` is NULL, unlike in configured sections. */
static void add_section(struct conf *conf, const struct conf_mutex *family, const char *name,
			unsigned n_slots)
{
	/* The daemon serves its own user only, so the section needs no `access`. */
	struct conf_mutex section = {
		.name = xstrdup(name),
		.name_text = xstrdup(name), /* for dumps: a header allows simple names only */
		.label = xstrdup("slots"),
		.key_text = xstrdup(family->key_text),
		.sets_lease = family->sets_lease,
		.sets_wait_replicas = family->sets_wait_replicas,
		.shared_history = family->shared_history,
		.key = store_key_expand(family->key, name),
		.settings = family->settings,
		.keyspace = xstrdup(family->keyspace),
	};

	section.settings.n_slots = n_slots;
	store_settings_copy(&section.store, &family->store);
	conf->mutexes = xrealloc(conf->mutexes, conf->n_mutexes + 1, sizeof(*conf->mutexes));
	conf->mutexes[conf->n_mutexes++] = section;
}

/* True if add_section() has added this name. */
static bool is_added(const struct conf *conf, const char *name)
{
	for (size_t i = conf->n_mutexes; i > 0 && !conf->mutexes[i - 1].file; i--)
		if (strcmp(conf->mutexes[i - 1].name, name) == 0)
			return true;
	return false;
}

/* True if the section has moved a name with saved slots to Redis, where it has only one. */
static bool drops_slots(const struct conf_mutex *section)
{
	return section && !conf_mutex_is_local(section) && section->settings.n_slots <= 1;
}

static void warn_of_dropped_slots(struct conf *conf, const struct conf_mutex *section,
				  const char *name, unsigned n_slots)
{
	char shown[4 * PROTO_NAME_MAX];

	conf_advise(
		conf, section->file, section->line,
		xasprintf("'%s' is now in Redis, so it has 1 slot instead of the %u that you "
			  "saved" PROTO_TEXT_HINT
			  "set 'slots = %u' in a section with its url and key on every host, or "
			  "accept this with 'redmutex --user slots NAME 1'",
			  text_visible(name, shown, sizeof(shown)), n_slots, n_slots));
}

void user_slots_apply(struct conf *conf)
{
	char *path = user_state_slots_file(conf), name[PROTO_LINE_MAX], why[PROTO_LINE_MAX];
	FILE *in = fopen(path, "re");
	unsigned n_slots;

	for (int i = 0; i < NUMBERS_MAX && read_line(in, &n_slots, name); i++) {
		const struct conf_mutex *family = covering(conf, name);

		if (is_open(family, why, sizeof(why)) && !is_added(conf, name))
			add_section(conf, family, name, n_slots);
		else if (drops_slots(family))
			warn_of_dropped_slots(conf, family, name, n_slots);
	}
	if (in)
		fclose(in);
	free(path);
}

/* Copies the file @path to @out, with @n_slots as the number for @name. Return: 0 or an errno. */
static int copy_changed(const char *path, FILE *out, const char *name, unsigned n_slots)
{
	FILE *in = fopen(path, "re");
	char other[PROTO_LINE_MAX];
	unsigned n, n_lines = 0;

	if (!in && errno != ENOENT)
		return errno;
	while (read_line(in, &n, other))
		if (strcmp(other, name) != 0)
			n_lines += fprintf(out, "%u %s\n", n, other) > 0;
	if (in)
		fclose(in);
	if (n_slots > 1 && n_lines >= NUMBERS_MAX)
		return E2BIG;
	if (n_slots > 1)
		fprintf(out, "%u %s\n", n_slots, name);
	return fflush(out) == 0 && fsync(fileno(out)) == 0 ? 0 : errno;
}

bool user_slots_set(const struct conf *conf, const char *name, unsigned n_slots, char *why,
		    size_t size)
{
	const struct conf_mutex *section = covering(conf, name);
	char *old, *path, *next;
	FILE *out;
	int error;

	if (strchr(name, '*') || strstr(name, "{name}"))
		return refuse(
			why, size,
			"cannot set slots for a name that contains * or {name}" PROTO_TEXT_HINT
			"add a section for it to the configuration");
	if (!(n_slots == 1 && drops_slots(section)) && !is_open(section, why, size))
		return false;
	old = user_state_slots_file(conf);
	path = user_state_prepare_slots_file(conf);
	next = xasprintf("%s.new", path);
	out = fopen(next, "we");
	error = out ? copy_changed(old, out, name, n_slots) : errno;
	if (out)
		fclose(out);
	if (error == 0 && rename(next, path) < 0)
		error = errno;
	if (error == E2BIG)
		snprintf(why, size,
			 "too many locks with a custom slot count (limit %d)" PROTO_TEXT_HINT
			 "reset unused locks to 1 slot",
			 NUMBERS_MAX);
	else if (error != 0)
		snprintf(why, size, "%s: %s", path, strerror(error));
	unlink(next);
	free(next);
	free(path);
	free(old);
	return error == 0;
}
