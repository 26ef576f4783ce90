/* SPDX-License-Identifier: MIT */
/* The configuration file: valid files, dumps, and the examples of the documentation. */
#include "config.h"

#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "conf/conf_table.h"
#include "proto/basics.h"
#include "store/url.h"
#include "tests/conf/conf_fixture.h"
#include "tests/support/suite.h"
#include "util/alloc.h"

/* ------------------------------------------------------------------ values */
START_TEST(an_empty_file_gives_the_defaults)
{
	struct conf *conf = load_good("");

	ck_assert_str_eq(conf->path, main_path);
	ck_assert_str_eq(conf->socket_path, "/run/redmutexd/redmutexd.sock");
	ck_assert_uint_eq(conf->socket_mode, 0660);
	ck_assert(!conf->socket_group.is_known);
	ck_assert(!conf->admin_group.is_known);
	ck_assert_int_eq(conf->log_level, LOG_LEVEL_INFO);
	ck_assert_uint_eq(conf->max_clients, 10000);
	ck_assert_uint_eq(conf->max_clients_per_user, 5000);
	ck_assert_uint_eq(conf->max_locks_per_client, 1024);
	ck_assert_uint_eq(conf->max_locks_per_user, 10000);
	ck_assert_uint_eq(conf->max_pending_per_client, 1024);
	ck_assert_uint_eq(conf->max_waiters, 10000);
	ck_assert_uint_eq(conf->max_waiters_per_user, 2000);
	ck_assert_uint_eq(conf->max_output_bytes, 1048576);
	ck_assert_uint_eq(conf->max_output_bytes_per_user, 16777216);
	ck_assert_int_eq(conf->busy_poll_us, 0);
	ck_assert_str_eq(conf->state_file, "/run/redmutexd/redmutexd.sock.held");
	ck_assert_ptr_null(conf->include);
	ck_assert_uint_eq(conf->n_mutexes, 0);
	conf_free(conf);
}
END_TEST

START_TEST(mutex_with_only_a_url_gets_the_defaults)
{
	struct conf *conf = load_good("[mutex backup]\nurl = redis://localhost:6379\n");
	const struct conf_mutex *m = conf->mutexes;

	ck_assert_uint_eq(conf->n_mutexes, 1);
	ck_assert_str_eq(m->name, "backup");
	ck_assert(!m->family);
	ck_assert_str_eq(m->key, "red_mutex_lock");
	ck_assert_int_eq(m->line, 1);
	ck_assert_str_eq(m->file, main_path);
	ck_assert_int_eq(m->settings.ttl_ms, 3600000);
	ck_assert(!m->settings.renew);
	ck_assert(m->settings.fence);
	ck_assert_int_eq(m->settings.handoff, HANDOFF_STORE);
	ck_assert_uint_eq(m->settings.handoff_limit, 100);
	ck_assert_int_eq(m->settings.linger_ms, 0);
	ck_assert_int_eq(m->settings.hold_ms, 0);
	ck_assert_uint_eq(m->settings.n_slots, 1);
	ck_assert_int_eq(m->settings.command_timeout_ms, 1000);
	ck_assert(!m->settings.announce);
	ck_assert_uint_eq(m->settings.max_waiters, 10000);
	ck_assert_str_eq(m->store.url, "redis://localhost:6379");
	ck_assert_uint_eq(m->store.pool_size, 2);
	ck_assert_int_eq(m->store.connect_timeout_ms, 1000);
	ck_assert_int_eq(m->store.command_timeout_ms, 1000);
	ck_assert_ptr_null(m->store.username);
	ck_assert_ptr_null(m->store.password_file);
	ck_assert(!m->access.restricted);
	conf_free(conf);
}
END_TEST

START_TEST(every_key_is_applied)
{
	char text[2048];
	struct conf *conf;
	const struct conf_mutex *m;

	write_text("pass", "secret\n");
	snprintf(text, sizeof(text),
		 "[redmutexd]\nsocket = /tmp/s\nsocket_mode = 600\nsocket_group = root\n"
		 "admin_group = 77\nlog_level = debug\nmax_clients = "
		 "1\nmax_clients_per_user = 2\n"
		 "max_locks_per_client = 3\nmax_locks_per_user = "
		 "33\nmax_pending_per_client = 4\nmax_waiters = 5\n"
		 "max_waiters_per_user = 8\nmax_output_bytes_per_user = 70000\n"
		 "max_output_bytes = 65536\nbusy_poll_us = 7\nstate_file = /tmp/h\n"
		 "metrics_listen = [::1]:9121\n"
		 "[mutex order-*]\nurl = x:\nkey = orders:{name}\nexpiration_in_seconds = "
		 "0.0109\n"
		 "renew = yes\nfence = no\nhandoff = local\nhandoff_limit = 9\nlinger_ms = "
		 "10\n"
		 "allow_users = root, 1234\nallow_groups = root, 5,6\npool_size = 3\n"
		 "connect_timeout_ms = 11\ncommand_timeout_ms = 12\nannounce = yes\n"
		 "username = locker\npassword_file = %s/pass\nwait_replicas = 13\n"
		 "tls_ca = %s/pass\ntls_cert = %s/pass\ntls_key = %s/pass\n"
		 "tls_server_name = redis.test\nslots = 14\n"
		 "[mutex hourly]\nurl = y:\nhold_seconds = 3599.5\n",
		 dir, dir, dir, dir);
	conf = load_good(text);
	ck_assert_str_eq(conf->socket_path, "/tmp/s");
	ck_assert_uint_eq(conf->socket_mode, 0600);
	ck_assert(conf->socket_group.is_known);
	ck_assert_uint_eq(conf->socket_group.id, 0);
	ck_assert(conf->admin_group.is_known);
	ck_assert_uint_eq(conf->admin_group.id, 77);
	ck_assert_int_eq(conf->log_level, LOG_LEVEL_DEBUG);
	ck_assert_uint_eq(conf->max_clients, 1);
	ck_assert_uint_eq(conf->max_clients_per_user, 2);
	ck_assert_uint_eq(conf->max_locks_per_client, 3);
	ck_assert_uint_eq(conf->max_locks_per_user, 33);
	ck_assert_uint_eq(conf->max_pending_per_client, 4);
	ck_assert_uint_eq(conf->max_waiters, 5);
	ck_assert_uint_eq(conf->max_waiters_per_user, 8);
	ck_assert_uint_eq(conf->max_output_bytes_per_user, 70000);
	ck_assert_uint_eq(conf->max_output_bytes, 65536);
	ck_assert_int_eq(conf->busy_poll_us, 7);
	ck_assert_str_eq(conf->state_file, "/tmp/h");
	ck_assert_str_eq(conf->metrics_listen, "[::1]:9121");
	m = conf->mutexes;
	ck_assert(m->family);
	ck_assert_str_eq(m->key, "orders:{name}");
	ck_assert_int_eq(m->settings.ttl_ms, 10);
	ck_assert(m->settings.renew);
	ck_assert(!m->settings.fence);
	ck_assert_int_eq(m->settings.handoff, HANDOFF_LOCAL);
	ck_assert_uint_eq(m->settings.handoff_limit, 9);
	ck_assert_int_eq(m->settings.linger_ms, 10);
	ck_assert_uint_eq(m->settings.n_slots, 14);
	ck_assert_int_eq(m[1].settings.hold_ms, 3599500);
	ck_assert(m->access.restricted);
	ck_assert_uint_eq(m->access.users.n, 2);
	ck_assert_uint_eq(m->access.users.list[1], 1234);
	ck_assert_uint_eq(m->access.groups.n, 3);
	ck_assert_uint_eq(m->access.groups.list[2], 6);
	ck_assert_uint_eq(m->store.pool_size, 3);
	ck_assert_int_eq(m->store.connect_timeout_ms, 11);
	ck_assert_int_eq(m->store.command_timeout_ms, 12);
	ck_assert_int_eq(m->settings.command_timeout_ms, 12);
	ck_assert_uint_eq(m->settings.max_waiters, 5);
	ck_assert(m->settings.announce);
	ck_assert_str_eq(m->store.username, "locker");
	ck_assert_uint_eq(m->store.wait_replicas, 13);
	ck_assert_str_eq(m->store.tls_server_name, "redis.test");
	ck_assert_str_eq(m->store.tls_ca, m->store.password_file);
	ck_assert_str_eq(m->store.tls_cert, m->store.password_file);
	ck_assert_str_eq(m->store.tls_key, m->store.password_file);
	conf_free(conf);
}
END_TEST

START_TEST(a_path_may_begin_with_the_credentials_of_systemd)
{
	static const char text[] = "[mutex a]\nurl = x:\n"
				   "password_file = ${CREDENTIALS_DIRECTORY}/pass\n";
	char path[64];
	struct conf *conf;

	write_text("pass", "secret\n");
	unsetenv("CREDENTIALS_DIRECTORY");
	ck_assert_ptr_null(load_text(text));
	ck_assert_ptr_nonnull(strstr(faults, "no credentials were passed by systemd"));
	setenv("CREDENTIALS_DIRECTORY", dir, 1);
	conf = load_good(text);
	snprintf(path, sizeof(path), "%s/pass", dir);
	ck_assert_str_eq(conf->mutexes[0].store.password_file, path);
	conf_free(conf);
	setenv("CREDENTIALS_DIRECTORY", "/nowhere", 1);
	ck_assert_ptr_null(load_text(text));
	ck_assert_ptr_nonnull(strstr(faults, "/nowhere/pass: No such file"));
}
END_TEST

START_TEST(defaults_apply_wherever_they_appear_and_can_be_overridden)
{
	struct conf *conf = load_good("[mutex a]\nfence = no\n"
				      "[mutex b-*]\nurl = y:\nallow_users = 5\n"
				      "[defaults]\nurl = x:\nkey = k:{name}\nallow_users = 6\n"
				      "allow_groups = 7\nexpiration_in_seconds = 1.5\n"
				      "[redmutexd]\nmax_waiters = 3\n");
	const struct conf_mutex *m = conf->mutexes;

	ck_assert_str_eq(m[0].store.url, "x:");
	ck_assert_str_eq(m[0].key, "k:a");
	ck_assert_int_eq(m[0].settings.ttl_ms, 1500);
	ck_assert(!m[0].settings.fence);
	ck_assert_uint_eq(m[0].settings.max_waiters, 3);
	ck_assert_uint_eq(m[0].access.users.list[0], 6);
	ck_assert_str_eq(m[1].store.url, "y:");
	ck_assert_str_eq(m[1].key, "k:{name}");
	ck_assert(m[1].settings.fence);
	ck_assert_uint_eq(m[1].access.users.n, 1);
	ck_assert_uint_eq(m[1].access.users.list[0], 5);
	ck_assert_uint_eq(m[1].access.groups.list[0], 7);
	conf_free(conf);
}
END_TEST

START_TEST(name_placeholder_in_a_key_is_replaced)
{
	struct conf *conf = load_good("[defaults]\nurl = redis-cluster://h:1\n"
				      "[mutex a]\nkey = {name}/{name}.\n"
				      "[mutex f-*]\nfence = no\n"
				      "[mutex g]\nkey = {tag}}\n"
				      "[mutex h-*]\nkey = {tag}{name}\n");

	ck_assert_str_eq(conf->mutexes[0].key, "a/a.");
	ck_assert_str_eq(conf->mutexes[1].key, "red_mutex_lock:{name}");
	ck_assert_str_eq(conf->mutexes[2].key, "{tag}}");
	ck_assert_str_eq(conf->mutexes[3].key, "{tag}{name}");
	conf_free(conf);
}
END_TEST

START_TEST(comments_byte_order_marks_and_line_ends_are_understood)
{
	struct conf *conf = load_good("\xef\xbb\xbf[mutex a] ; a mutex\r\n"
				      "# a comment\r\n; another\r\n  ; a third\r\n"
				      "url=redis://h:1;x ; the ; store\r\n"
				      "  ; in between\r\n"
				      "\tredis://h:2 ; the second\r\n"
				      "\r\n"
				      " redis://h:3\r\n"
				      "allow_users =\r\n 1,\r\n 2\r\n"
				      "[ mutex\tb ]#\r\nkey : k#1\r\n"
				      "url = x:");
	const struct conf_mutex *m = conf->mutexes;

	ck_assert_str_eq(m[0].store.url, "redis://h:1;x redis://h:2 redis://h:3");
	ck_assert_uint_eq(m[0].access.users.n, 2);
	ck_assert_uint_eq(m[0].access.users.list[1], 2);
	ck_assert_str_eq(m[1].name, "b");
	ck_assert_str_eq(m[1].key, "k#1");
	ck_assert_str_eq(m[1].store.url, "x:");
	conf_free(conf);
}
END_TEST

/* ------------------------------------------------------------------ include */
START_TEST(hashes_and_quotes_inside_a_value_are_part_of_it)
{
	static const char *const keys[] = {"a#b", "#a", "a\"b\"", "it's", "\"a\"b", "a'"};
	char text[128];

	for (size_t i = 0; i < ARRAY_SIZE(keys); i++) {
		struct conf *conf;

		snprintf(text, sizeof(text), "[mutex a]\nurl = local:\nkey = %s ; a note\n",
			 keys[i]);
		conf = load_good(text);
		ck_assert_str_eq(conf->mutexes[0].key, keys[i]);
		conf_free(conf);
	}
}
END_TEST

/* There are users and groups with spaces in their names where Active Directory keeps them. */
START_TEST(comma_separated_users_and_groups_may_contain_spaces)
{
	struct conf *conf;

	conf = load_good("[mutex a]\nurl = local:\nallow_groups = domain users, 7 ,\n"
			 "  root\n\tdomain users,8\n[mutex b]\nurl = x:\n"
			 "allow_groups = 7 8\n  9\n"
			 "[mutex c]\nurl = y:\nallow_groups = domain users,\n");
	ck_assert_uint_eq(conf->mutexes[0].access.groups.n, 5);
	ck_assert_uint_eq(conf->mutexes[0].access.groups.list[0], DOMAIN_USERS);
	ck_assert_uint_eq(conf->mutexes[0].access.groups.list[1], 7);
	ck_assert_uint_eq(conf->mutexes[0].access.groups.list[2], 0);
	ck_assert_uint_eq(conf->mutexes[0].access.groups.list[3], DOMAIN_USERS);
	ck_assert_uint_eq(conf->mutexes[0].access.groups.list[4], 8);
	ck_assert_uint_eq(conf->mutexes[1].access.groups.n, 3);
	ck_assert_uint_eq(conf->mutexes[1].access.groups.list[2], 9);
	ck_assert_uint_eq(conf->mutexes[2].access.groups.n, 1);
	ck_assert_uint_eq(conf->mutexes[2].access.groups.list[0], DOMAIN_USERS);
	conf_free(conf);
}
END_TEST

START_TEST(world_readable_password_gets_one_warning_for_each_file)
{
	static const char with[] = "[mutex a]\nfence = no\nurl = redis://:secret@h\n"
				   "[mutex b]\nurl = redis://i?password=secret\n";
	struct conf *conf;

	write_text("r.ini", with);
	ck_assert_int_eq(chmod(main_path, 0644), 0);
	conf = load_main();
	ck_assert_ptr_nonnull(conf);
	ck_assert_uint_eq(conf->n_warnings, 1);
	ck_assert_str_eq(conf->warnings[0].file, main_path);
	ck_assert_int_eq(conf->warnings[0].line, 3);
	ck_assert_ptr_nonnull(strstr(conf->warnings[0].text, "mode 0600"));
	ck_assert_ptr_null(strstr(conf->warnings[0].text, "secret"));
	conf_free(conf);

	ck_assert_int_eq(chmod(main_path, 0640), 0);
	conf = load_main();
	ck_assert_uint_eq(conf->n_warnings, 0);
	conf_free(conf);

	write_text("r.ini", "[mutex a]\nurl = redis://u@h?db=1\n");
	ck_assert_int_eq(chmod(main_path, 0644), 0);
	conf = load_main();
	ck_assert_uint_eq(conf->n_warnings, 0);
	conf_free(conf);
}
END_TEST

START_TEST(included_files_add_mutexes_in_order)
{
	struct conf *conf;
	char path[128];

	snprintf(path, sizeof(path), "%s/d", dir);
	ck_assert_int_eq(mkdir(path, 0700), 0);
	write_text("d/2.ini", "[mutex two]\nkey = 2\n");
	write_text("d/1.ini", "[mutex one]\nkey = 1\n");
	write_text("d/x.txt", "nonsense");
	/* Overlapping patterns, the file itself, and patterns that match nothing. */
	conf = load_good("[redmutexd]\ninclude = d/*.ini\n\td/2.ini *.ini nothing*\n"
			 "[defaults]\nurl = x:\n[mutex zero]\nkey = 0\n");
	ck_assert_uint_eq(conf->n_files, 3);
	ck_assert_uint_eq(conf->n_mutexes, 3);
	ck_assert_str_eq(conf->mutexes[0].name, "zero");
	ck_assert_str_eq(conf->mutexes[1].name, "one");
	ck_assert_str_eq(conf->mutexes[1].store.url, "x:");
	ck_assert_str_eq(conf->mutexes[2].name, "two");
	ck_assert_str_eq(conf->mutexes[2].file + strlen(dir), "/d/2.ini");
	conf_free(conf);
}
END_TEST

#ifdef __GLIBC__
START_TEST(alternatives_in_braces_are_read_in_their_own_order)
{
	struct conf *conf;

	write_text("1.b", "[mutex last]\nurl = x:\n");
	write_text("2.a", "[mutex first]\nurl = y:\n");
	conf = load_good("[redmutexd]\ninclude = *.{a,b}\n");
	ck_assert_str_eq(conf->mutexes[0].name, "first");
	ck_assert_str_eq(conf->mutexes[1].name, "last");
	conf_free(conf);
}
END_TEST
#endif

START_TEST(quotes_keep_a_pattern_with_spaces_together)
{
	static const char *const lists[] = {
		"\"my files/*.ini\" b.inc",
		"'my files/*.ini', \"b.inc\" \"no files/*.ini\"",
		"\"*/a.ini b.inc\"",
	};
	struct conf *conf;
	char text[256];

	snprintf(text, sizeof(text), "%s/my files", dir);
	ck_assert_int_eq(mkdir(text, 0700), 0);
	write_text("my files/a.ini", "[mutex a]\nurl = x:\n");
	write_text("b.inc", "[mutex b]\nurl = y:\n");
	snprintf(text, sizeof(text), "[redmutexd]\ninclude = %s\n", lists[_i]);
	conf = load_good(text);
	ck_assert_uint_eq(conf->n_mutexes, 2);
	conf_free(conf);
}
END_TEST

START_TEST(errors_in_included_files_name_the_file)
{
	char expected[1024];

	write_text("1.inc", "[redmutexd]\nsocket = /x\n[defaults]\nurl = x:\n[mutex a]\nurl = y:\n"
			    "fence = 2\n");
	write_text("2.inc", "key = 1\n[mutex a]\nurl = z:\n[mutex b]\nurl = z:\n");
	ck_assert_int_eq(mkdir(strcat(strcpy(expected, dir), "/3.inc"), 0700), 0);
	with_directory("r.ini:2: include: {}/3.inc: expected a file, found a directory\n"
		       "r.ini:2: include: no such file: none.inc\n"
		       "1.inc:1: [redmutexd]: an included file may contain only [mutex NAME] "
		       "sections\n"
		       "1.inc:3: [defaults]: an included file may contain only [mutex NAME] "
		       "sections\n"
		       "1.inc:7: fence: expected no or yes, got \"2\"\n"
		       "2.inc:1: key: expected a [section] before the first key\n"
		       "2.inc:2: [mutex a]: duplicate section; move its keys to the one at "
		       "{}/1.inc:5\n",
		       expected);
	expect_faults("[redmutexd]\ninclude = *.inc none.inc\n", expected);
}
END_TEST

START_TEST(wildcards_in_the_directory_are_literal)
{
	char path[128];
	struct conf *conf;

	snprintf(path, sizeof(path), "%s/[a]*", dir);
	ck_assert_int_eq(mkdir(path, 0700), 0);
	write_text("[a]*/m.ini", "[mutex one]\nurl = x:\n");
	write_text("[a]*/main", "[redmutexd]\ninclude = *.ini\n");
	snprintf(path, sizeof(path), "%s/[a]*/main", dir);
	conf = load_path(path);
	ck_assert_str_eq(faults, "");
	ck_assert_uint_eq(conf->n_mutexes, 1);
	conf_free(conf);
}
END_TEST

/* ------------------------------------------------------------------ dump */
START_TEST(dump_loads_to_the_same_configuration)
{
	char text[4096], *first, *second;
	struct conf *conf;

	write_text("pass", "secret");
	write_text("m.ini", "[mutex included]\nurl = y:\nkey =;a\n");
	snprintf(text, sizeof(text),
		 "[redmutexd]\nsocket = /tmp/s\nsocket_group = 5\nlog_level = warning\n"
		 "include = m.ini\n"
		 "[defaults]\nurl = x:\nkey = k:{name}\n"
		 "[mutex a]\nallow_groups = root, 5\npassword_file = %s/pass\nusername = u\n"
		 "[mutex long]\nkey=%0194d\nurl = redis://%0150d\n "
		 "redis://%0188d\n\tredis://%0d\n"
		 "[mutex f-*]\nexpiration_in_seconds = 0.25\nhandoff = local\nlinger_ms = "
		 "5\n",
		 dir, 1, 2, 3, 4);
	conf = load_good(text);
	first = dump(conf);
	conf_free(conf);
	ck_assert_ptr_nonnull(strstr(first, "[mutex included]\n"));
	ck_assert_ptr_nonnull(strstr(first, "\nexpiration_in_seconds = 0.250\n"));
	conf = load_good(first);
	second = dump(conf);
	conf_free(conf);
	/* But for the lines that tell where a mutex comes from. */
	for (char *a = first, *b = second; *a || *b;) {
		size_t n = strcspn(a, "\n") + 1, m = strcspn(b, "\n") + 1;

		if (a[0] != ';' || a[2] != '/')
			ck_assert_msg(n == m && memcmp(a, b, n) == 0, "%.*s%.*s", (int)n, a, (int)m,
				      b);
		a += n;
		b += m;
	}
	free(first);
	free(second);
}
END_TEST

/* A dump has the names of unknown users and groups, and gives each item of a long list a line. */
START_TEST(dump_keeps_the_names_of_a_long_list_whole)
{
	static const char *const keys[] = {"allow_users", "allow_groups"};
	char list[1024] = "not root", text[2048], *dumped;
	const struct conf_ids *ids;
	struct conf *conf;

	for (int i = 0; i < 20; i++)
		sprintf(list + strlen(list), ", team %d  of root", i);
	snprintf(text, sizeof(text), "[mutex a]\nurl = x:\n%s = 7, %s\n", keys[_i], list);
	conf = load_good(text);
	dumped = dump(conf);
	conf_free(conf);
	conf = load_good(dumped);
	ids = _i == 0 ? &conf->mutexes[0].access.users : &conf->mutexes[0].access.groups;
	ck_assert_uint_eq(ids->n, 1);
	ck_assert_uint_eq(ids->list[0], 7);
	ck_assert_str_eq(ids->unknown, list);
	conf_free(conf);
	free(dumped);
}
END_TEST

START_TEST(dump_shows_the_defaults)
{
	struct conf *conf = load_good("[defaults]\nurl = local:\n[mutex a]\nrenew = yes\n"
				      "[mutex f-*]\nrenew = yes\n");
	char *text = dump(conf);

	ck_assert_ptr_nonnull(strstr(text, "\nkey = red_mutex_lock\n"));
	ck_assert_ptr_nonnull(strstr(text, "\nkey = red_mutex_lock:{name}\n"));
	ck_assert_ptr_nonnull(strstr(text, "\nlisten_for_loss = yes\n"));
	ck_assert_ptr_nonnull(strstr(text, "\nhost_timeout_seconds = 0\n"));
	free(text);
	conf_free(conf);
}
END_TEST

static const struct {
	const char *keys;
	bool sets_lease, sets_wait_replicas;
} accepted_risks[] = {
	{"", false, false},
	{"host_timeout_seconds = 0", true, false},
	{"expiration_in_seconds = 3600", true, false},
	{"wait_replicas = 0", false, true},
	{"wait_replicas = auto", false, true},
};

START_TEST(the_text_for_reloading_accepts_no_further_risk)
{
	char *text = xasprintf("[mutex a]\nurl = redis://h\n%s\n", accepted_risks[_i].keys);
	struct conf *conf = load_good(text);

	free(text);
	text = conf_text(conf);
	conf_free(conf);
	conf = load_good(text);
	ck_assert_int_eq(conf->mutexes[0].sets_lease, accepted_risks[_i].sets_lease);
	ck_assert_int_eq(conf->mutexes[0].sets_wait_replicas,
			 accepted_risks[_i].sets_wait_replicas);
	free(text);
	conf_free(conf);
}
END_TEST

START_TEST(a_dump_shows_no_password)
{
	struct conf *conf =
		load_good("[mutex a]\nurl = redis://u:secret@h redis://:secret@[::1]:1\n"
			  "\trediss://u:sec/ret@x@h/1 unix:///run/a:b@c unix:///x\n"
			  "[mutex b]\nurl = redis://u@h:1/2\n");
	char *text = dump(conf);

	ck_assert_ptr_null(strstr(text, "secret"));
	ck_assert_ptr_null(strstr(text, "ret@"));
	ck_assert_ptr_nonnull(strstr(text, "url = redis://u:***@h redis://:***@[::1]:1 "
					   "rediss://u:***@h/1 unix:///run/a:b@c unix:///x\n"));
	ck_assert_ptr_nonnull(strstr(text, "url = redis://u@h:1/2\n"));
	free(text);
	/* But for the program that takes over it is whole. */
	text = conf_text(conf);
	ck_assert_ptr_nonnull(strstr(text, "url = redis://u:secret@h redis://:secret@"));
	free(text);
	conf_free(conf);
}
END_TEST

static const struct {
	const char *url, *shown; /* shown NULL: the same */
} masked[] = {
	{"local:", NULL},
	{"redis://h:1/2", NULL},
	{"redis://u@h", NULL},
	{"redis://u:secret@h", "redis://u:***@h"},
	{"redis://:secret@h?db=3&user=u", "redis://:***@h?db=3&user=u"},
	{"redis://h?password=secret", "redis://h?password=***"},
	{"redis://h?db=1&password=secret&username=u", "redis://h?db=1&password=***&username=u"},
	{"redis://h/1?pass=sec@ret", "redis://h/1?pass=***"},
	{"redis://u:12/secret@h", "redis://***"},
	{"redis://h?p%61ssword=secret;db=1", "redis://h?p%61ssword=***;db=1"},
	{"redis://h?secret", "redis://h?***"},
	{"redis://h#secret", "redis://h#***"},
	{"redis://h?db=1#secret", "redis://h?db=***"},
	{"redis://u:se?cret@h", "redis://u:***@h"},
	{"unix:///run/a@b?db=1", NULL},
	{"unix:///run/a:b@c?password=sec@ret&db=1", "unix:///run/a:b@c?password=***&db=1"},
	{"unix://:secret@/run/redis.sock", "unix://:***@/run/redis.sock"},
	{"unix:///:secret@/run/redis.sock", "unix:///:***@/run/redis.sock"},
	{"unix:///u:secret@/run/redis.sock?db=1", "unix:///u:***@/run/redis.sock?db=1"},
	{"unix:///u:sec/ret@/run/redis.sock", "unix:///u:***@/run/redis.sock"},
	{"unix:///u:secret@run/redis.sock", "unix:///u:***@run/redis.sock"},
	{"redis:///:secret@h", "redis:///:***@h"},
	{"unix:///run/redis@prod/redis.sock", NULL},
	{"redis+socket://u:secret@/run/a?virtual_host=1",
	 "redis+socket://u:***@/run/a?virtual_host=1"},
	{"redis-sentinel://u:secret@a:1,b:2/m/0", "redis-sentinel://u:***@a:1,b:2/m/0"},
	{"redis+sentinel://a/m?password=secret&sentinel_password=secret",
	 "redis+sentinel://a/m?password=***&sentinel_password=***"},
	{"u:secret@h", "u:***@h"},
	{"redis:u:secret@h", "redis:***@h"},
	{"redis://a:secret@h redis://b:secret@i", "redis://a:***@h redis://b:***@i"},
};

START_TEST(no_form_of_a_url_shows_its_password)
{
	const char *shown = masked[_i].shown ? masked[_i].shown : masked[_i].url;
	char *text = url_mask(masked[_i].url), *again = url_mask(text);

	ck_assert_str_eq(text, shown);
	ck_assert_str_eq(again, shown);
	ck_assert(url_has_password(masked[_i].url) == (masked[_i].shown != NULL));
	free(text);
	free(again);
}
END_TEST

/* ------------------------------------------------------------------ the rest */
static const struct {
	const char *a, *b;
	bool same;
} urls[] = {
	{"redis://h", "redis://H:6379/0", true},
	{"redis://u:p@h/", "redis://h", true},
	{"redis://h/1", "redis://h", false},
	{"redis://h:1", "redis://h:2", false},
	{"redis://[::1]", "redis://[::1]:6379", true},
	{"redis://h", "rediss://h", false},
	{"unix:///a?db=0", "unix:///a", true},
	{"unix:///a?db=1", "unix:///a", false},
	{"unix:///a", "unix:///A", false},
	{"redis://a redis://b", "redis://b:6379 redis://A", true},
	{"redis://a redis://b", "redis://a", false},
	{"local:", "local:", true},
	{"redis-cluster://a,b:7", "rediss-cluster://b:7,a", true},
	{"redis-cluster://a", "redis-cluster://a:1", false},
	{"redis-sentinel://a,b:1/m", "redis-sentinel://b:1,A:26379/m/0", true},
	{"redis-sentinel://a/m", "rediss-sentinel://a/m", true},
	{"redis://h:06379/01", "redis://h/1", true},
	{"redis://h/10", "redis://h/1", false},
	{"unix:///a?db=00", "unix:///a", true},
	{"redis-sentinel://a:26379,B/m", "redis-sentinel://b:26379,a/m/0", true},
	{"redis-sentinel://a,b/m", "redis-sentinel://a,b/M", false},
	{"redis-sentinel://a,b/m/1", "redis-sentinel://a,b/m", false},
	{"redis-sentinel://a/0", "redis-sentinel://a/1", false},
	{"redis-sentinel://a,b/m", "redis-sentinel://a,b:6379/m", false},
	{"redis-cluster://a,b:7000", "redis-cluster://B:7000,A:6379/", true},
	{"redis-cluster://a", "redis-cluster://b", false},
	{"redis-cluster://a", "redis://a", false},
	{"unix:///a?db=1", "redis+socket:///a?virtual_host=01", true},
	{"unix:///a", "redis+unix://u:p@/a?db=0", true},
	{"unix:///a%20b", "unix:///a%20B", false},
	{"unix:///%61", "unix:///a", true},
	{"redis://h/1", "redis://h?db=1", true},
	{"redis://h", "redis://h?user=u&pass=p", true},
	{"redis://h", "redis://h?db=1", false},
	{"redis+sentinel://a/m/1", "redis-sentinel://a:26379/m?db=1", true},
};

START_TEST(urls_of_the_same_server_are_equal)
{
	char *a = urls_keyspace(urls[_i].a), *b = urls_keyspace(urls[_i].b);

	ck_assert_msg((strcmp(a, b) == 0) == urls[_i].same, "%s: %s", a, b);
	free(a);
	free(b);
}
END_TEST

START_TEST(access_follows_users_and_groups)
{
	struct conf *conf = load_good("[defaults]\nurl = x:\n[mutex a]\nkey = a\n"
				      "[mutex b]\nkey = b\nallow_users = 5\n"
				      "[mutex c]\nkey = c\nallow_users = 5\nallow_groups = 8, 9\n");
	const struct conf_mutex *m = conf->mutexes;
	static const gid_t groups[] = {7, 9};

	ck_assert(conf_access_allows(&m[0].access, 1000, NULL, 0));
	ck_assert(conf_access_allows(&m[1].access, 0, NULL, 0));
	ck_assert(conf_access_allows(&m[1].access, 5, NULL, 0));
	ck_assert(!conf_access_allows(&m[1].access, 6, groups, 2));
	ck_assert(conf_access_allows(&m[2].access, 6, groups, 2));
	ck_assert(!conf_access_allows(&m[2].access, 6, groups, 1));
	conf_free(conf);
}
END_TEST

static void note_change(void *arg, const char *key)
{
	strcat(strcat(arg, key), " ");
}

START_TEST(changes_that_need_a_restart_are_named)
{
	struct conf *old = load_good("[redmutexd]\nsocket = /a\nlog_level = info\n");
	struct conf *new = load_good("[redmutexd]\nsocket = /b\nsocket_group = 5\n"
				     "log_level = debug\nsocket_mode = 660\n");
	char changes[128] = "";

	conf_frozen_changes(old, new, note_change, changes);
	ck_assert_str_eq(changes, "socket socket_group state_file ");
	changes[0] = '\0';
	conf_frozen_changes(old, old, note_change, changes);
	ck_assert_str_eq(changes, "");
	conf_free(old);
	conf_free(new);
}
END_TEST

/* ------------------------------------------------------------------ documents */
static char *read_source(const char *name)
{
	const char *srcdir = getenv("srcdir");
	char path[512], *text = calloc(1, 1 << 20);
	FILE *file;

	snprintf(path, sizeof(path), "%s/%s", srcdir ? srcdir : ".", name);
	file = fopen(path, "r");
	ck_assert_msg(file != NULL, "%s", path);
	ck_assert_uint_gt(fread(text, 1, (1 << 20) - 1, file), 0);
	fclose(file);
	return text;
}

START_TEST(the_manual_names_every_key_and_its_default)
{
	char *page = read_source("doc/man/redmutexd.ini.5.md");

	for (size_t i = 0; i < conf_n_rows; i++) {
		const struct conf_row *row = &conf_rows[i];
		char item[128], *at, *end;

		snprintf(item, sizeof(item), "\n#### **%s**\n", row->key);
		at = strstr(page, item);
		ck_assert_msg(at != NULL, "%s is not in the manual", row->key);
		end = strstr(at + 1, "\n##");
		*end = '\0';
		for (char *newline = at + 1; (newline = strchr(newline, '\n')) != NULL;)
			*newline = ' ';
		ck_assert_msg(!row->default_text || strstr(at, row->default_text),
			      "the manual does not tell the default of %s", row->key);
		ck_assert_msg(!row->frozen == !strstr(at, "next start"),
			      "is %s read again while the daemon runs?", row->key);
		*end = '\n';
	}
	free(page);
}
END_TEST

START_TEST(the_sample_has_the_settings_of_1_0_1)
{
	char *sample = read_source("etc/redmutexd.ini");
	char *released = read_source("tests/data/conf-1.0.1/installed.ini");
	struct conf *conf = load_good(sample), *released_conf = load_good(released);
	char *settings, *released_settings;

	conf->mutexes[0].line = released_conf->mutexes[0].line; /* a dump shows it */
	settings = dump(conf);
	released_settings = dump(released_conf);
	ck_assert_str_eq(settings, released_settings);
	ck_assert_str_eq(warnings_of(conf), "");
	/* Scripts append this section, and a second one is an error. */
	ck_assert_ptr_null(strstr(sample, "[redmutexd]"));
	free(released_settings);
	free(settings);
	conf_free(released_conf);
	conf_free(conf);
	free(released);
	free(sample);
}
END_TEST

/* Tools such as Ansible's lineinfile replace the last line that matches, even a comment. */
START_TEST(the_sample_shows_no_key_twice)
{
	char *sample = read_source("etc/redmutexd.ini");

	for (size_t i = 0; i < conf_n_rows; i++) {
		const char *key = conf_rows[i].key;
		char setting[128];

		snprintf(setting, sizeof(setting), "%s =", key);
		if (strstr(sample, setting))
			ck_assert_msg(!strstr(strstr(sample, key) + 1, key), "%s is repeated", key);
	}
	free(sample);
}
END_TEST

/* Below a commented-out header, a setting would join the wrong section. */
START_TEST(uncommenting_the_sample_renews_every_lock)
{
	char *sample = read_source("etc/redmutexd.ini");
	char *semicolon = strchr(sample, ';');
	struct conf *conf;

	ck_assert_ptr_nonnull(semicolon);
	memmove(semicolon, semicolon + 1, strlen(semicolon));
	ck_assert_ptr_null(strchr(sample, ';'));
	strcat(sample, "[mutex appended]\n");
	conf = load_good(sample);
	ck_assert_uint_eq(conf->n_mutexes, 2);
	ck_assert(conf->mutexes[0].settings.renew);
	ck_assert(conf->mutexes[1].settings.renew);
	conf_free(conf);
	free(sample);
}
END_TEST

static Suite *conf_suite(void)
{
	Suite *suite = suite_create("conf");
	TCase *tcase = tcase_create("values");

	tcase_add_checked_fixture(tcase, setup, teardown);
	tcase_add_test(tcase, an_empty_file_gives_the_defaults);
	tcase_add_test(tcase, mutex_with_only_a_url_gets_the_defaults);
	tcase_add_test(tcase, every_key_is_applied);
	tcase_add_test(tcase, a_path_may_begin_with_the_credentials_of_systemd);
	tcase_add_test(tcase, defaults_apply_wherever_they_appear_and_can_be_overridden);
	tcase_add_test(tcase, name_placeholder_in_a_key_is_replaced);
	tcase_add_test(tcase, comments_byte_order_marks_and_line_ends_are_understood);
	tcase_add_test(tcase, hashes_and_quotes_inside_a_value_are_part_of_it);
	tcase_add_test(tcase, comma_separated_users_and_groups_may_contain_spaces);
	tcase_add_test(tcase, world_readable_password_gets_one_warning_for_each_file);
	suite_add_tcase(suite, tcase);

	tcase = tcase_create("include");
	tcase_add_checked_fixture(tcase, setup, teardown);
	tcase_add_test(tcase, included_files_add_mutexes_in_order);
#ifdef __GLIBC__
	tcase_add_test(tcase, alternatives_in_braces_are_read_in_their_own_order);
#endif
	tcase_add_loop_test(tcase, quotes_keep_a_pattern_with_spaces_together, 0, 3);
	tcase_add_test(tcase, errors_in_included_files_name_the_file);
	tcase_add_test(tcase, wildcards_in_the_directory_are_literal);
	suite_add_tcase(suite, tcase);

	tcase = tcase_create("dump");
	tcase_add_checked_fixture(tcase, setup, teardown);
	tcase_add_test(tcase, dump_loads_to_the_same_configuration);
	tcase_add_loop_test(tcase, dump_keeps_the_names_of_a_long_list_whole, 0, 2);
	tcase_add_test(tcase, dump_shows_the_defaults);
	tcase_add_test(tcase, a_dump_shows_no_password);
	tcase_add_loop_test(tcase, the_text_for_reloading_accepts_no_further_risk, 0,
			    ARRAY_SIZE(accepted_risks));
	tcase_add_loop_test(tcase, no_form_of_a_url_shows_its_password, 0, ARRAY_SIZE(masked));
	suite_add_tcase(suite, tcase);

	tcase = tcase_create("rest");
	tcase_add_checked_fixture(tcase, setup, teardown);
	tcase_add_loop_test(tcase, urls_of_the_same_server_are_equal, 0, ARRAY_SIZE(urls));
	tcase_add_test(tcase, access_follows_users_and_groups);
	tcase_add_test(tcase, changes_that_need_a_restart_are_named);
	suite_add_tcase(suite, tcase);

	tcase = tcase_create("documents");
	tcase_add_checked_fixture(tcase, setup, teardown);
	tcase_add_test(tcase, the_manual_names_every_key_and_its_default);
	tcase_add_test(tcase, the_sample_has_the_settings_of_1_0_1);
	tcase_add_test(tcase, the_sample_shows_no_key_twice);
	tcase_add_test(tcase, uncommenting_the_sample_renews_every_lock);
	suite_add_tcase(suite, tcase);
	return suite;
}

int main(void)
{
	return suite_run(conf_suite());
}
