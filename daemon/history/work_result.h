/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_HISTORY_WORK_RESULT_H
#define REDMUTEXD_HISTORY_WORK_RESULT_H
/*
 * Whether the work under a lock has succeeded, judging by how the lock ended. history.lua repeats
 * the rule for failures, and tests/store/check_work_result.c tests both with one table.
 */
#include <stdint.h>

#include "proto/reply.h"

enum work_result {
	WORK_UNKNOWN, /* no end was recorded, or the holder released the lock without a result */
	WORK_SUCCEEDED,
	WORK_FAILED,
};

/* The arguments are the members result=, status= and failed= of an entry. @status: -1: none */
enum work_result work_result(struct span result, int64_t status, bool has_failed);
enum work_result work_result_of_item(const struct reply *item);

#endif
