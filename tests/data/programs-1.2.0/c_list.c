/* SPDX-License-Identifier: MIT */
/* redmutex.h: redmutex_list_with() among many cooldowns, across an upgrade. */
#include <stdio.h>
#include <stdlib.h>

#include <redmutex.h>

static void shell(const char *command)
{
	if (system(command) != 0)
		exit(1);
}

static int do_nothing(redmutex_t *rm, const struct redmutex_lock *lock, void *arg)
{
	return 0;
}

static void count(redmutex_t *rm, const struct redmutex_info *info, void *n_listed)
{
	++*(int *)n_listed;
}

static void list(redmutex_t *rm, const char *label, unsigned flags)
{
	int64_t n_omitted = -1;
	int n_listed = 0;
	const int error = redmutex_list_with(rm, "job-*", flags, count, &n_listed, &n_omitted);

	printf("%s: %d, %d in all, some omitted %d\n", label, error, n_listed + (int)n_omitted,
	       n_omitted > 0);
}

int main(void)
{
	struct redmutex_acquire_options options = REDMUTEX_ACQUIRE_OPTIONS_INIT;
	redmutex_t *rm;
	char name[16];
	int result, n_listed = 0;

	if (redmutex_connect(&rm, NULL, NULL) != 0)
		return 1;
	options.hold_ms = 600 * 1000;
	for (int i = 0; i < 150; i++) {
		snprintf(name, sizeof(name), "job-%d", i);
		if (redmutex_synchronize(rm, name, &options, do_nothing, NULL, &result) != 0)
			return 1;
	}
	shell("redmutex run job-149 -- true &");
	shell("bash -c '. ./lib.sh; await has_waiters 1 job-149'");
	shell("machine upgrade");

	list(rm, "no flag", 0);
	list(rm, "all hosts", REDMUTEX_LIST_ALL_HOSTS);
	list(rm, "contended", REDMUTEX_LIST_CONTENDED);
	list(rm, "counted", REDMUTEX_LIST_COUNT_COOLDOWNS);
	result = redmutex_list_with(rm, NULL, REDMUTEX_LIST_CONTENDED, count, &n_listed, NULL);
	printf("no pattern: %d, %d listed\n", result, n_listed);
	return 0;
}
