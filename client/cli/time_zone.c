/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "client/cli/time_zone.h"

#include <ctype.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "client/cli/text.h"
#include "proto/basics.h"

#define ZONE_MAGIC "TZif"
/* When summer time begins and ends if a rule does not say so: as in the USA. */
#define DEFAULT_DATES ",M3.2.0,M11.1.0"

static struct text original_tz;
static bool has_original_tz;

/* ---- files ---- */

static bool is_zone_file(const char *path)
{
	const int fd = open(path, O_RDONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
	char magic[sizeof(ZONE_MAGIC)] = "";
	ssize_t len;

	if (fd < 0)
		return false;
	len = pread(fd, magic, strlen(ZONE_MAGIC), 0);
	close(fd);
	return len > 0 && strcmp(magic, ZONE_MAGIC) == 0;
}

/* Searches the directories of both C libraries. @path: out */
static bool find_file(const char *name, struct text *path)
{
	const char *const directories[] = {getenv("TZDIR"), "/usr/share/zoneinfo",
					   "/share/zoneinfo", "/etc/zoneinfo"};

	for (size_t i = 0; i < ARRAY_SIZE(directories); i++) {
		char *absolute = directories[i] != NULL ? realpath(directories[i], NULL) : NULL;

		if (absolute == NULL)
			continue;
		*path = text_of("%s/%s", absolute, name);
		free(absolute);
		if (is_zone_file(path->s))
			return true;
	}
	return false;
}

bool time_zone_is_installed(const char *name)
{
	struct text path;

	return find_file(name, &path);
}

/* ---- rules, such as GMT0BST,M3.5.0/1,M10.5.0 or <+00>0 ---- */

/* Return: the text after `GMT` or `<+00>`. */
static const char *skip_abbreviation(const char *rule)
{
	const char *bracket = rule[0] == '<' ? strchr(rule, '>') : NULL;

	if (bracket != NULL)
		return bracket + 1;
	while (isalpha((unsigned char)*rule))
		rule++;
	return rule;
}

static bool is_rule(const char *zone)
{
	const char *offset = skip_abbreviation(zone);

	if (*offset == '+' || *offset == '-')
		offset++;
	return isdigit((unsigned char)*offset);
}

/* True for EST5EDT. With such a rule, musl would have summer time for the whole year. */
static bool lacks_dates(const char *rule)
{
	const char *offset = skip_abbreviation(rule);
	const char *summer = offset + strspn(offset, "+-0123456789:");

	return *summer != '\0' && strchr(summer, ',') == NULL;
}

/* ---- loading ---- */

static bool is_utc(const char *zone)
{
	if (strncmp(zone, "Etc/", strlen("Etc/")) == 0)
		zone += strlen("Etc/");
	return strcmp(zone, "UTC") == 0 || strcmp(zone, "GMT") == 0;
}

static bool load(const char *value)
{
	if (setenv("TZ", value, 1) < 0)
		return false;
	tzset();
	return true;
}

/* The file is given by its path, since musl would take a name such as GB-Eire for a rule. */
static bool load_named(const char *name)
{
	struct text path;

	if (is_utc(name))
		return load("UTC0");
	return find_file(name, &path) && load(text_of(":%s", path.s).s);
}

static bool load_variable(const char *zone)
{
	if (zone[0] == ':')
		zone++;
	if (zone[0] == '\0')
		return load_named("UTC");
	if (zone[0] == '/' && is_zone_file(zone))
		return load(text_of(":%s", zone).s);
	if (strcmp(zone, "/etc/localtime") == 0) /* a system without this file is in UTC */
		return load_named("UTC");
	if (load_named(zone))
		return true;
	if (is_rule(zone))
		return load(text_of("%s%s", zone, lacks_dates(zone) ? DEFAULT_DATES : "").s);
	/* The C library may have been built with another directory. */
	return load(text_of(":%s", zone).s) && (timezone != 0 || daylight != 0);
}

bool time_zone_enter(const char *name)
{
	const char *tz = getenv("TZ");

	has_original_tz = tz != NULL;
	original_tz = text_of("%s", has_original_tz ? tz : "");
	if (name != NULL)
		return load_named(name);
	if (has_original_tz)
		return load_variable(original_tz.s);
	tzset();
	return true;
}

void time_zone_leave(void)
{
	if (has_original_tz)
		setenv("TZ", original_tz.s, 1);
	else
		unsetenv("TZ");
}
