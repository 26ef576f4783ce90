/* SPDX-License-Identifier: MIT */
/* The names of keys. */
#include "config.h"

#include "core/data/keys.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/basics.h"
#include "util/alloc.h"

static const char *const suffixes[] = {
	[STORE_FENCE] = ":fence",   [STORE_HOLDER] = ":holder", [STORE_CHANNEL] = ":free",
	[STORE_SHARED] = ":shared", [STORE_WRITER] = ":wish",	[STORE_HOST_QUEUE] = ":host-queue",
};

static const char name_mark[] = "{name}";
constexpr int NAME_MARK_LEN = sizeof(name_mark) - 1;

static size_t count_marks(const char *template)
{
	size_t n = 0;

	for (const char *at = template; (at = strstr(at, name_mark)); at += NAME_MARK_LEN)
		n++;
	return n;
}

char *store_key_expand(const char *template, const char *name)
{
	const size_t len = strlen(template);
	/* Allocate as if the template were all {name} marks: that is faster than counting them. */
	char *key = xcalloc(len + len / NAME_MARK_LEN * strlen(name) + 1, 1), *out = key;

	for (const char *next; *template && (next = strstr(template, name_mark));
	     template = next + NAME_MARK_LEN)
		out = stpcpy(mempcpy(out, template, (size_t)(next - template)), name);
	strcpy(out, template);
	return key;
}

char *store_key_name(const char *template, const char *key)
{
	const char *mark = strstr(template, name_mark);
	size_t n, len, fixed;
	char *name, *again;
	bool is_it;

	/* A key may be tried with thousands of templates, and most differ at their beginning. */
	if (!mark || strncmp(key, template, (size_t)(mark - template)) != 0)
		return NULL;
	n = count_marks(mark);
	len = strlen(key);
	fixed = strlen(template) - n * NAME_MARK_LEN;
	if (n == 0 || len <= fixed || (len - fixed) % n != 0)
		return NULL;
	name = xstrndup(key + (mark - template), (len - fixed) / n);
	again = store_key_expand(template, name);
	is_it = strcmp(again, key) == 0;
	free(again);
	if (is_it)
		return name;
	free(name);
	return NULL;
}

bool store_key_has_tag(const char *key)
{
	const char *open = strchr(key, '{');
	const char *close = open ? strchr(open, '}') : NULL;

	return close && close > open + 1;
}

/* Is the suffix `:slot:` or `:holder:` with a slot number from 2 on? */
static bool is_slot_suffix(const char *suffix)
{
	const char *number = strrchr(suffix, ':') + 1;
	const size_t len = (size_t)(number - suffix);
	unsigned long slot_no;
	char *end;

	if ((strncmp(suffix, ":slot:", len) != 0 && strncmp(suffix, ":holder:", len) != 0) ||
	    *number < '1' || *number > '9')
		return false;
	slot_no = strtoul(number, &end, 10);
	return !*end && slot_no >= 2 && slot_no <= STORE_SLOTS_MAX;
}

/* Is the suffix `word`, a colon, and this many hexadecimal digits? */
static bool is_hex_suffix(const char *suffix, const char *word, size_t n_digits)
{
	const char *digits = strrchr(suffix, ':') + 1;

	return (size_t)(digits - suffix) == strlen(word) + 1 &&
	       strncmp(suffix, word, strlen(word)) == 0 && strlen(digits) == n_digits &&
	       strspn(digits, "0123456789abcdef") == n_digits;
}

/* Is this the suffix of a key about one member of a shared lock, one host, a turn or an offer? */
static bool is_detail_suffix(const char *suffix)
{
	constexpr int DIGEST_LEN = 40;
	constexpr int DAEMON_ID_LEN = 32;

	return is_hex_suffix(suffix, suffixes[STORE_SHARED], DIGEST_LEN) ||
	       is_hex_suffix(suffix, suffixes[STORE_HOST_QUEUE], DAEMON_ID_LEN) ||
	       strcmp(suffix, ":host-queue:local") == 0 ||
	       strcmp(suffix, ":host-queue:turn") == 0 || strcmp(suffix, STORE_OFFER_SUFFIX) == 0 ||
	       strcmp(suffix, STORE_SHARED_OFFERS_SUFFIX) == 0;
}

/* The suffix of an auxiliary key, such as `:fence`; NULL: this is no auxiliary key. */
static const char *auxiliary_suffix(const char *key)
{
	const char *at = strrchr(key, ':');

	if (!at)
		return NULL;
	for (unsigned i = 0; i < ARRAY_SIZE(suffixes); i++)
		if (strcmp(at, suffixes[i]) == 0)
			return at;
	at = memrchr(key, ':', (size_t)(at - key));
	return at && (is_slot_suffix(at) || is_detail_suffix(at)) ? at : NULL;
}

bool store_key_is_of_queue(const char *key)
{
	const char *suffix = auxiliary_suffix(key), *queue = suffixes[STORE_HOST_QUEUE];

	return suffix && strncmp(suffix, queue, strlen(queue)) == 0;
}

/* Returns K for the text {K}, if the auxiliary keys of K begin with {K}; NULL otherwise. */
static char *out_of_braces(const char *text, size_t len)
{
	char *inner;

	if (len < 3 || text[0] != '{' || text[len - 1] != '}')
		return NULL;
	inner = xstrndup(text + 1, len - 2);
	if (!store_key_has_tag(inner))
		return inner;
	free(inner);
	return NULL;
}

unsigned store_key_hosts(const char *key, char *hosts[STORE_HOSTS_MAX])
{
	const char *suffix = auxiliary_suffix(key);
	const size_t len = suffix ? (size_t)(suffix - key) : strlen(key);
	unsigned n = 0;
	char *stem;

	hosts[n] = out_of_braces(key, len);
	n += hosts[n] != NULL;
	if (!suffix)
		return n;
	stem = xstrndup(key, len);
	if (store_key_has_tag(stem))
		hosts[n++] = stem;
	else
		free(stem);
	return n;
}

void store_key_init(struct store_key *key, const char *name)
{
	store_key_init_slot(key, name, 1);
}

void store_key_init_slot(struct store_key *key, const char *name, unsigned slot_no)
{
	const bool tagged = store_key_has_tag(name);
	const size_t len = strlen(name), stem_size = len + (tagged ? 1 : sizeof("{}"));
	size_t key_size = len + 1;
	char slot_suffix[sizeof(":slot:64")] = "";

	assert(slot_no >= 1 && slot_no <= STORE_SLOTS_MAX);
	strcpy(key->holder, ":holder");
	if (slot_no > 1) {
		snprintf(key->holder, sizeof(key->holder), ":holder:%u", slot_no);
		snprintf(slot_suffix, sizeof(slot_suffix), ":slot:%u", slot_no);
		key_size = stem_size + strlen(slot_suffix);
	}

	/* One allocation holds the stem, and then the key. */
	key->stem = xcalloc(stem_size + key_size, 1);
	key->key = key->stem + stem_size;
	if (tagged) {
		memcpy(key->stem, name, stem_size);
	} else {
		key->stem[0] = '{';
		memcpy(key->stem + 1, name, len);
		key->stem[len + 1] = '}';
	}

	/* The key of the first slot is the configured one. */
	if (slot_no == 1)
		memcpy(key->key, name, key_size);
	else
		strcpy(stpcpy(key->key, key->stem), slot_suffix);
}

const char *store_key_suffix(const struct store_key *key, enum store_auxiliary auxiliary)
{
	return auxiliary == STORE_HOLDER ? key->holder : suffixes[auxiliary];
}

char *store_key_auxiliary(const struct store_key *key, enum store_auxiliary auxiliary)
{
	return xasprintf("%s%s", key->stem, store_key_suffix(key, auxiliary));
}

void store_key_deinit(struct store_key *key)
{
	free(key->stem);
	*key = (struct store_key){0};
}
