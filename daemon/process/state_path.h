/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_PROCESS_STATE_PATH_H
#define REDMUTEXD_PROCESS_STATE_PATH_H
/* The default location of the service's state file. */
#include "conf/conf.h"
#include "journal/journal.h"

/*
 * state_path_choose - the path of the state file that a starting service uses
 *
 * A file beside the socket is lost in a reboot, and the host's locks would stay until they expire.
 * So without `state_file`, the daemon of the default socket uses /var/lib/redmutexd, if it owns
 * that directory. A file beside the socket takes precedence while it lists locks; otherwise it is
 * removed. Another user's file there is ignored.
 *
 * Return: a constant, or conf->state_file.
 */
const char *state_path_choose(const struct conf *conf, const struct journal_now *now);

/* Moves the history from beside the socket, if the service's state file is somewhere else now. */
void state_path_move_history(const struct conf *conf, const struct journal_file *journal);

#endif
