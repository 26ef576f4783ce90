/* SPDX-License-Identifier: MIT */
/* Is a state file the one of this machine, or a copy from another one? */
#include "config.h"

#include <check.h>
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#include "journal/journal_origin.h"
#include "proto/basics.h"
#include "tests/support/suite.h"

/* What the file says. Its host has two network cards. */
#define BOOT .boot = {1}
#define DISK .device = 2, .inode = 3
#define PATH .path = 4
#define MACHINE .machine_id = 5
#define CARDS .cards = {7, 8}

static const struct {
	const char *what;
	struct journal_origin here;
	bool is_elsewhere;
} situations[] = {
	{"a restart of the daemon", {BOOT, DISK, PATH, MACHINE, .host_name = 6, CARDS}, false},
	{"the host has a new name", {BOOT, DISK, PATH, MACHINE, .host_name = 9, CARDS}, false},
	{"a new container with the old one's volume", {BOOT, DISK, PATH, .host_name = 9}, false},
	{"a reboot", {.boot = {2}, DISK, PATH, MACHINE, .host_name = 6, CARDS}, false},
	{"a reboot with a new name", {.boot = {2}, DISK, PATH, MACHINE, CARDS}, false},
	{"a new name of the file", {.boot = {2}, DISK, .path = 9, MACHINE, CARDS}, false},
	{"a new disk", {.boot = {2}, PATH, MACHINE, .host_name = 6, CARDS}, false},
	{"a new network card", {.boot = {2}, PATH, MACHINE, .cards = {9, 8}}, false},
	{"the drivers of the cards come later",
	 {.boot = {2}, PATH, MACHINE, .host_name = 6},
	 false},
	{"a disk image on another machine", {.boot = {2}, DISK, PATH, .cards = {9}}, true},
	{"a clone with the same machine id",
	 {.boot = {2}, DISK, PATH, MACHINE, .host_name = 6, .cards = {9}},
	 true},
	{"a clone without cards", {.boot = {2}, DISK, PATH, MACHINE, .host_name = 9}, true},
	{"a cloned container under the same kernel", {BOOT, PATH, .host_name = 9}, true},
	{"a copy for a second daemon", {BOOT, MACHINE, .host_name = 6, CARDS}, true},
};

START_TEST(copied_file_is_distinguished_from_this_machines_file)
{
	struct journal_origin file = {BOOT, DISK, PATH, MACHINE, .host_name = 6, CARDS};

	file.commit = origin_sum(&file);
	ck_assert_msg(origin_is_elsewhere(&file, &situations[_i].here) ==
			      situations[_i].is_elsewhere,
		      "%s", situations[_i].what);
	/* Files of releases before 0.4.0 do not say it, and files can be damaged. */
	file.commit = 0;
	ck_assert(!origin_is_elsewhere(&file, &situations[_i].here));
	ck_assert(!origin_is_earlier_boot(&file, &situations[_i].here));
}
END_TEST

START_TEST(processes_of_another_pid_namespace_may_still_run)
{
	struct journal_origin file = {BOOT, .pid_namespace = 1, .net_namespace = 2};
	struct journal_origin here = file;

	file.commit = origin_sum(&file);
	ck_assert(!origin_hides_processes(&file, &here));
	here.pid_namespace = 3;
	ck_assert(origin_hides_processes(&file, &here));
	here.net_namespace = 4;
	ck_assert(origin_hides_processes(&file, &here));
	here.boot[0]++;
	ck_assert(!origin_hides_processes(&file, &here));
}
END_TEST

START_TEST(this_machine_knows_itself)
{
	static const unsigned char boots[2][JOURNAL_BOOT_SIZE] = {{1}, {2}};
	const int file = open("/dev/null", O_RDONLY), other = open("/dev/zero", O_RDONLY);
	struct journal_origin before, here;

	origin_find(&before, "/a", file, boots[0]);
	origin_find(&here, "/a", other, boots[1]);
	ck_assert(!origin_is_elsewhere(&before, &here));
	ck_assert(origin_is_earlier_boot(&before, &here));
	origin_find(&here, "/b", other, boots[1]);
	ck_assert(origin_is_elsewhere(&before, &here));
	close(file);
	close(other);
}
END_TEST

int main(void)
{
	Suite *suite = suite_create("serve/origin");
	TCase *tcase = tcase_create("situations");

	tcase_add_loop_test(tcase, copied_file_is_distinguished_from_this_machines_file, 0,
			    ARRAY_SIZE(situations));
	tcase_add_test(tcase, processes_of_another_pid_namespace_may_still_run);
	tcase_add_test(tcase, this_machine_knows_itself);
	suite_add_tcase(suite, tcase);
	return suite_run(suite);
}
