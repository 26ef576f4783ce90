/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "client/cli/run/time_zone.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "client/cli/message.h"
#include "client/cli/text.h"

static bool is_utc(const char *zone)
{
	if (strncmp(zone, "Etc/", strlen("Etc/")) == 0)
		zone += strlen("Etc/");
	return strcmp(zone, "UTC") == 0 || strcmp(zone, "GMT") == 0;
}

/* True for a rule such as GMT0BST,M3.5.0/1,M10.5.0 or <+00>0, which needs no file. */
static bool is_rule(const char *zone)
{
	if (*zone == '<')
		return true;
	while (isalpha((unsigned char)*zone))
		zone++;
	if (*zone == '+' || *zone == '-')
		zone++;
	return isdigit((unsigned char)*zone);
}

static bool has_file(const char *directory, const char *zone)
{
	const struct text path = text_of("%s/%s", zone[0] == '/' ? "" : directory, zone);
	struct stat st;

	return access(path.s, R_OK) == 0 && stat(path.s, &st) == 0 && S_ISREG(st.st_mode);
}

/* Searches where the C library does. musl ignores TZDIR. */
static bool is_installed(const char *zone)
{
#ifdef __GLIBC__
	const char *directory = getenv("TZDIR");

	if (directory != NULL && directory[0] != '\0')
		return has_file(directory, zone);
#else
	if (has_file("/share/zoneinfo", zone) || has_file("/etc/zoneinfo", zone))
		return true;
#endif
	return has_file("/usr/share/zoneinfo", zone);
}

void time_zone_load(void)
{
	const char *zone = getenv("TZ");
	bool has_loaded;

	tzset();
	has_loaded = timezone != 0 || daylight != 0;
	if (zone == NULL || has_loaded)
		return;
	if (zone[0] == ':')
		zone++;
	if (zone[0] == '\0' || strcmp(zone, "/etc/localtime") == 0)
		return;
	if (is_utc(zone) || is_rule(zone) || is_installed(zone))
		return;
	die(EXIT_USAGE, "unknown time zone '%s' in TZ" HINT "check its spelling, or install tzdata",
	    zone);
}
