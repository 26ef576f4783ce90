/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_CLI_RUN_TIME_ZONE_H
#define REDMUTEX_CLI_RUN_TIME_ZONE_H

/*
 * time_zone_load - tzset(3), but exit if TZ names a zone that is not installed
 *
 * The C library would silently use UTC, and this host's periods would differ from the others'.
 */
void time_zone_load(void);

#endif
