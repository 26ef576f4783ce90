/* SPDX-License-Identifier: MIT */
/* The descendants of a holder may nest in its lock. A process that only has its pid is no holder.
 */
#include "config.h"

#include <unistd.h>

#include "serve/holders/lineage.h"
#include "tests/support/suite.h"

enum { A_PID = 100, GRANTED_S = 50 };

/* Is a client inside the lock, if its parent has the holder's pid and has started at this time? */
static bool is_inside_lock(uint64_t parent_started_s)
{
	struct holder connection = {.kind = HOLDER_CONNECTION};
	const struct lock lock = {
		.owner = &connection,
		.credentials.pid = A_PID,
		.granted_us = GRANTED_S * SECOND_US,
	};
	const struct process parent = {
		.pid = A_PID,
		.start = parent_started_s * (uint64_t)sysconf(_SC_CLK_TCK),
	};
	const struct process client = {.pid = parent.pid + 1, .start = parent.start};
	const struct lineage lineage = {.processes = {client, parent}, .n = 2};

	return lineage_holds(&lineage, &lock);
}

START_TEST(process_that_reuses_the_holders_pid_is_no_holder)
{
	ck_assert(is_inside_lock(GRANTED_S - 1));
	ck_assert(!is_inside_lock(GRANTED_S + 1));
}
END_TEST

int main(void)
{
	Suite *suite = suite_create("serve_lineage");
	TCase *tcase = tcase_create("lineage");

	tcase_add_test(tcase, process_that_reuses_the_holders_pid_is_no_holder);
	suite_add_tcase(suite, tcase);
	return suite_run(suite);
}
