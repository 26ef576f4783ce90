/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_PROCESS_BACKGROUND_H
#define REDMUTEXD_PROCESS_BACKGROUND_H
/* Detaches the daemon from its caller, for --background and --private. */

/*
 * background_start - continue in a child that is detached from the caller
 * @path: of this program
 *
 * The child has its own session, a clean environment, and the usual limits and priority. The parent
 * does not return: it exits with 0 when the child calls background_ready(), or with the child's
 * status if the child ends first.
 */
void background_start(const char *path, char *const *argv);
/* After background_start(): redirects the standard streams to /dev/null. */
void background_end_output(void);
/* After background_end_output(): lets the parent exit. */
void background_ready(void);

/*
 * Continues in a child that has its own session, the usual limits, and only the standard streams.
 * The parent exits at once. For a caller that has passed a clean environment.
 */
void background_detach(void);

#endif
