/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_COMMON_LISTEN_BACKLOG_H
#define REDMUTEX_COMMON_LISTEN_BACKLOG_H

/*
 * For each listen(2), like Backlog= in the socket units. The kernel cuts it to net.core.somaxconn.
 * SOMAXCONN is too small, since it is 128 in musl and in glibc before 2.31.
 */
constexpr int LISTEN_BACKLOG = 4096;

#endif
