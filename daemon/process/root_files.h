/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_PROCESS_ROOT_FILES_H
#define REDMUTEXD_PROCESS_ROOT_FILES_H
/*
 * A daemon that root has run by hand leaves files that the service can neither read nor write.
 * systemd does not change their owner, since their directory already belongs to the service.
 */

/*
 * root_files_set_aside - free the names of the lock file, the state file, its history and its
 * proofs
 *
 * Only affects root's private files, in directories of this daemon's user. They are renamed, since
 * the service cannot check their content, or empty root's directory of proofs.
 *
 * The service cannot test their file locks either, so the caller must know that no other daemon
 * serves the socket.
 */
void root_files_set_aside(const char *socket_path, const char *state_file);

#endif
