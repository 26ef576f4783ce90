/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "history/work_result.h"

enum work_result work_result(struct span result, int64_t status, bool has_failed)
{
	const bool is_released = span_equals(result, "released");
	const bool has_owner_ended = span_equals(result, "owner_ended");

	if (span_equals(result, "unknown"))
		return WORK_UNKNOWN;
	if (!is_released && !has_owner_ended)
		return WORK_FAILED; /* the lock was lost */
	if (has_failed)
		return WORK_FAILED;
	if (status >= 0)
		return status == 0 ? WORK_SUCCEEDED : WORK_FAILED;
	return is_released ? WORK_UNKNOWN : WORK_FAILED;
}

enum work_result work_result_of_item(const struct reply *item)
{
	const struct span result = reply_find(item, MEMBER_RESULT);
	int64_t status = -1;

	if (result.len == 0)
		return WORK_UNKNOWN;
	reply_find_number(item, MEMBER_STATUS, &status);
	return work_result(result, status, reply_find(item, MEMBER_FAILED).len > 0);
}
