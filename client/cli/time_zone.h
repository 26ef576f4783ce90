/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_CLI_TIME_ZONE_H
#define REDMUTEX_CLI_TIME_ZONE_H
/*
 * Loads a time zone in the same way with glibc and musl, and notices one that is not installed. The
 * C library would silently use UTC, and --once-per would have other periods than on other hosts.
 */

/*
 * time_zone_enter - make localtime_r(3) use a zone, by changing TZ
 * @name: such as Europe/Berlin; NULL: the zone of TZ, which may also be a path or a rule
 *
 * Return: false if the zone is unknown. For TZ, times are then in UTC.
 */
bool time_zone_enter(const char *name);

/* time_zone_leave - give TZ its original value again, for the programs that this one starts */
void time_zone_leave(void);

/* time_zone_is_installed - true if the system has the file of a zone with this name */
bool time_zone_is_installed(const char *name);

#endif
