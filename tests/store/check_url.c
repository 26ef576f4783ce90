/* SPDX-License-Identifier: MIT */
/* Urls: how they are understood, which are refused, and that no password is shown. */
#include "config.h"

#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "proto/basics.h"
#include "store/open.h"
#include "store/url.h"
#include "tests/support/suite.h"
#include "util/alloc.h"

static const struct {
	const char *text, *name, *host;
	int port;
	const char *path;
	int db;
	const char *user, *password;
} good[] = {
	{"local:", "local:", NULL, 0, NULL, 0, NULL, NULL},
	{"redis://localhost", "redis://localhost", "localhost", 6379, NULL, 0, NULL, NULL},
	{"redis://localhost/", "redis://localhost/", "localhost", 6379, NULL, 0, NULL, NULL},
	{"redis://h:1/15", "redis://h:1/15", "h", 1, NULL, 15, NULL, NULL},
	{"redis://[::1]", "redis://[::1]", "::1", 6379, NULL, 0, NULL, NULL},
	{"redis://u:p@[fe80::1]:65535/2", "redis://[fe80::1]:65535/2", "fe80::1", 65535, NULL, 2,
	 "u", "p"},
	{"redis://[::1]:6379/3", "redis://[::1]:6379/3", "::1", 6379, NULL, 3, NULL, NULL},
	{"redis://:secret@h", "redis://h", "h", 6379, NULL, 0, NULL, "secret"},
	{"redis://u@h", "redis://h", "h", 6379, NULL, 0, "u", NULL},
	{"redis://a%40b:p%3Aq%2f%25%20@h", "redis://h", "h", 6379, NULL, 0, "a@b", "p:q/% "},
	{"redis://u:p@ss@h", "redis://h", "h", 6379, NULL, 0, "u", "p@ss"},
	{"unix:///run/redis.sock", "unix:///run/redis.sock", NULL, 0, "/run/redis.sock", 0, NULL,
	 NULL},
	{"unix:///a%20b?db=3", "unix:///a%20b?db=3", NULL, 0, "/a b", 3, NULL, NULL},
	/* Forms that other programs use. */
	{"redis+socket:///p", "unix:///p", NULL, 0, "/p", 0, NULL, NULL},
	{"redis+socket:///p?virtual_host=2", "unix:///p?db=2", NULL, 0, "/p", 2, NULL, NULL},
	{"redis+unix:///p@q", "unix:///p@q", NULL, 0, "/p@q", 0, NULL, NULL},
	{"unix://u:p%40@/run/r.sock?db=1", "unix:///run/r.sock?db=1", NULL, 0, "/run/r.sock", 1,
	 "u", "p@"},
	{"unix://:secret@/p", "unix:///p", NULL, 0, "/p", 0, NULL, "secret"},
	{"unix:///p?password=secret&username=u", "unix:///p", NULL, 0, "/p", 0, "u", "secret"},
	{"unix:///p?pass=se%63ret&db=%31&us%65r=u", "unix:///p?db=1", NULL, 0, "/p", 1, "u",
	 "secret"},
	/* A login behind the third slash, where the path of a socket begins. */
	{"unix:///:secret@/p", "unix:///p", NULL, 0, "/p", 0, NULL, "secret"},
	{"unix:///u:p@/run/r.sock?db=1", "unix:///run/r.sock?db=1", NULL, 0, "/run/r.sock", 1, "u",
	 "p"},
	{"unix:///run/redis@prod/r.sock", "unix:///run/redis@prod/r.sock", NULL, 0,
	 "/run/redis@prod/r.sock", 0, NULL, NULL},
	{"redis://h?db=3&password=a+b", "redis://h?db=3", "h", 6379, NULL, 3, NULL, "a+b"},
	{"redis://h:1/4?user=u&password=secret", "redis://h:1/4", "h", 1, NULL, 4, "u", "secret"},
	{"redis://:s/e?c#r:e@t@h:2/1", "redis://h:2/1", "h", 2, NULL, 1, NULL, "s/e?c#r:e@t"},
	{"redis://[fe80::1%25eth0]:7", "redis://[fe80::1%25eth0]:7", "fe80::1%eth0", 7, NULL, 0,
	 NULL, NULL},
	{"redis://h:1/2/", "redis://h:1/2/", "h", 1, NULL, 2, NULL, NULL},
	{"redis://h:1//", "redis://h:1//", "h", 1, NULL, 0, NULL, NULL},
	{"REDIS://H", "redis://H", "H", 6379, NULL, 0, NULL, NULL},
	{"LOCAL:", "local:", NULL, 0, NULL, 0, NULL, NULL},
	{"valkey://h", "redis://h", "h", 6379, NULL, 0, NULL, NULL},
	{"redis://h?", "redis://h", "h", 6379, NULL, 0, NULL, NULL},
	{"redis://default:p@h:1?family=0", "redis://h:1", "h", 1, NULL, 0, "default", "p"},
	{"redis://h/2?protocol=3&socket_timeout=5", "redis://h/2", "h", 6379, NULL, 2, NULL, NULL},
	/* The host ends at the first / ? or #. */
	{"redis://h/0?password=p@ss", "redis://h/0", "h", 6379, NULL, 0, NULL, "p@ss"},
	{"redis://h:1?password=p@s/s", "redis://h:1", "h", 1, NULL, 0, NULL, "p@s/s"},
	{"redis://u@h/0?password=p@ss", "redis://h/0", "h", 6379, NULL, 0, "u", "p@ss"},
	{"redis://[::1]/0?password=p@ss", "redis://[::1]/0", "::1", 6379, NULL, 0, NULL, "p@ss"},
	{"unix://u@/p?password=p@ss", "unix:///p", NULL, 0, "/p", 0, "u", "p@ss"},
	/* If the text before the @ has them, they are part of the password. */
	{"redis://u:p/w@h", "redis://h", "h", 6379, NULL, 0, "u", "p/w"},
	{"redis://u:p#w@h:1/2", "redis://h:1/2", "h", 1, NULL, 2, "u", "p#w"},
	{"redis://:/w@h", "redis://h", "h", 6379, NULL, 0, NULL, "/w"},
	{"unix://u:p/w@/p", "unix:///p", NULL, 0, "/p", 0, "u", "p/w"},
};

static void assert_text(const char *text, const char *expected)
{
	if (expected)
		ck_assert_str_eq(text, expected);
	else
		ck_assert_ptr_null(text);
}

START_TEST(valid_url_is_parsed)
{
	struct url url;
	char why[256] = "";

	ck_assert_msg(url_parse(&url, good[_i].text, why, sizeof(why)), "%s", why);
	assert_text(url.name, good[_i].name);
	assert_text(url.host, good[_i].host);
	assert_text(url.path, good[_i].path);
	assert_text(url.user, good[_i].user);
	assert_text(url.password, good[_i].password);
	ck_assert_int_eq(url.port, good[_i].port);
	ck_assert_int_eq(url.db, good[_i].db);
	url_deinit(&url);
	ck_assert_ptr_null(url.name);
}
END_TEST

static const struct {
	const char *text, *why; /* a part of it */
} bad[] = {
	{"", "missing"},
	{"http://h", "expected redis://"},
	{"local:x", "expected local:"},
	{"\"redis://h", "expected redis://"},
	{"redis:localhost", "expected"},
	{"redis://", "missing host"},
	{"redis://secret:secret@", "missing host"},
	{"redis://secret:secret@:6379", "missing host"},
	{"unix:///:secret@p", "absolute"},
	{"redis://h:0", "port"},
	{"redis://h:65536", "port"},
	{"redis://h:", "port"},
	{"redis://h:x", "port"},
	{"redis://fe80::1", "[ ]"},
	{"redis://secret:secret@a,b:1", "separate urls with spaces"},
	{"redis://a, redis://b", "separate urls with spaces"},
	{"redis://[::1", "]"},
	{"redis://[::1]x", "port"},
	{"redis://h/x", "database"},
	{"redis://h/1/2", "database"},
	{"redis://h/-1", "database"},
	{"redis://h?db=x", "database"},
	{"redis://h#1", "fragment"},
	{"redis://u:12/secret@h", "ambiguous url"},
	{"redis://u:12#secret@h", "ambiguous url"},
	{"redis://:secret@secret/secret@h", "ambiguous url"},
	{"redis://h:6379?secret=secret@secret", "parameter"},
	{"unix://u:secret@/secret@/p", "ambiguous url"},
	{"redis://h/1?db=1", "the database is specified twice"},
	{"redis://h?db=1&virtual_host=1", "the database is specified twice"},
	{"redis://u:secret@h?password=secret", "the password is specified twice"},
	{"redis://u:secret@h?user=u", "the user is specified twice"},
	{"redis://h?password=", "empty password"},
	{"redis://h?secret", "name=value"},
	{"redis://h?timeout=secret", "unknown parameter 'timeout'"},
	{"redis://h?password=a&secret=b", "unknown parameter in"},
	{"redis://h?secret%0A=b", "unknown parameter in"},
	{"rediss://h?ssl_password=secret", "'ssl_password'"},
	{"rediss://h?ssl=false", "turns it off"},
	{"redis://h?ssl=secret", "expected yes or no"},
	{"rediss://h?ssl_cert_reqs=", "expected required or none"},
	{"rediss://h?ssl_cert_reqs=required&tls_verify=no", "twice"},
	{"rediss://h?ssl_keyfile=/k", "no certificate"},
	{"redis://h?ssl_cert_reqs=required", "does not use TLS"},
	{"redis://h?ssl_ca_certs=/ca", "does not use TLS"},
	{"unix:///p?ssl=true", "cannot use TLS"},
	{"h:6379", "write redis://h:6379,"},
	{"[::1]:6379/2", "write redis://[::1]:6379,"},
	{":secret@h:6379", "write redis://:PASSWORD@h:6379,"},
	{"u:secret", "expected redis:"},
	{"h:6380,password=secret/secret@secret=,ssl=True,abortConnect=False",
	 "write rediss://:PASSWORD@h:6380"},
	{"h:6379,abortConnect=False,password=secret", "write redis://:PASSWORD@h:6379,"},
	{"redis://h?password=secret%", "percent"},
	{"redis://h?password=secret&", "name=value"},
	{"redis://[fe80::1%eth0]", "percent"},
	{"redis://h%", "percent"},
	{"redis://u:secret%zz@h", "percent"},
	{"redis://u:secret%00@h", "percent"},
	{"redis://u:secret%4", "port"},
	{"unix://u:secret@path", "absolute"},
	{"unix://u:secret@", "absolute"},
	{"unix:///secret?password=secret&x=secret", "parameter"},
	{"redis-sentinel://h:1/0", "missing master name"},
	{"redis-sentinel://h:1/0/m", "missing master name"},
	{"redis://h\x01", "ASCII"},
	{"redis://h\xc3\xa9", "ASCII"},
	{"unix://path", "absolute"},
	{"unix:///p?x=1", "parameter"},
	{"unix:///p?db=", "database"},
	{"unix:///p%", "%25"},
	{"rediss://u:secret@h:x", "port"},
	{"redis-sentinel://h:1", "missing master name"},
	{"redis-sentinel://h:1/", "missing master name"},
	{"redis-sentinel:///m", "missing host"},
	{"redis-sentinel://h:1,/m", "missing host"},
	{"redis-sentinel://h:1,g:x/m", "port"},
	{"redis-sentinel://h:1/m/x", "database"},
	{"redis://a redis-sentinel://b:1/m", "cannot be combined with other urls"},
	{"redis-cluster://h:1/x", "database"},
	{"redis-cluster://", "missing host"},
	{"rediss-sentinel://h:1", "missing master name"},
	{"redisss://u:secret@h", "expected redis:"},
	{"rediss-unix://u:secret@h", "expected redis:"},
	{"redis://u:secret@a redis://b:x", "port"},
	{"redis://:my secret@h:1", "%20"},
	{"redis://:my secret", "%20"},
	{"redis://h?password=my secret", "%20"},
	{"redis://a password=secret", "item 2 is not a url"},
	{"redis://u:secret@a redis://b redis://u:secret@A:6379/1", "same server"},
	{"unix:///p unix:///q unix:///p?db=1", "same server"},
	{"redis://u:secret@a redis://b local:", "cannot be combined with other urls"},
	{"redis://a redis-cluster://b:1", "cannot be combined with other urls"},
	{"redis://a1 redis://a2 redis://a3 redis://a4 redis://a5 redis://a6 redis://a7 redis://a8 "
	 "redis://a9 redis://b1 redis://b2 redis://b3 redis://b4 redis://b5 redis://b6 redis://b7",
	 "at most 15"},
};

START_TEST(sentinel_urls_are_parsed)
{
	struct url url;
	char why[256] = "";

	ck_assert_msg(
		url_parse(&url, "redis-sentinel://a:1,[::1],b/my%20master/3", why, sizeof(why)),
		"%s", why);
	ck_assert_uint_eq(url.n_hosts, 3);
	ck_assert_str_eq(url.hosts[0].host, "a");
	ck_assert_int_eq(url.hosts[0].port, 1);
	ck_assert_str_eq(url.hosts[1].host, "::1");
	ck_assert_int_eq(url.hosts[1].port, URL_SENTINEL_PORT);
	ck_assert_str_eq(url.hosts[2].host, "b");
	ck_assert_str_eq(url.master, "my master");
	ck_assert_int_eq(url.db, 3);
	url_deinit(&url);
	ck_assert(url_parse(&url, "redis+sentinel://u:secret@a/m?db=2", why, sizeof(why)));
	ck_assert_int_eq(url.scheme, URL_SENTINEL);
	ck_assert_str_eq(url.name, "redis-sentinel://a/m?db=2");
	ck_assert_str_eq(url.user, "u");
	ck_assert_str_eq(url.password, "secret");
	ck_assert_int_eq(url.db, 2);
	url_deinit(&url);
}
END_TEST

static const struct {
	const char *text, *name;
	enum url_scheme scheme;
	bool tls, sentinel_tls;
} ways[] = {
	{"redis://h", "redis://h", URL_REDIS, false, false},
	{"rediss://u:p@h/1", "rediss://h/1", URL_REDIS, true, false},
	{"redis-sentinel://h/m", "redis-sentinel://h/m", URL_SENTINEL, false, false},
	{"rediss-sentinel://h/m", "rediss-sentinel://h/m", URL_SENTINEL, true, true},
	{"redis-cluster://h", "redis-cluster://h", URL_CLUSTER, false, false},
	{"redis-cluster://h/0", "redis-cluster://h/0", URL_CLUSTER, false, false},
	{"rediss-cluster://h,[::1]:1", "rediss-cluster://h,[::1]:1", URL_CLUSTER, true, false},
	{"valkeys://u:p@h", "rediss://h", URL_REDIS, true, false},
	{"redis://h?ssl=True", "rediss://h", URL_REDIS, true, false},
	{"redis://h?ssl=false", "redis://h", URL_REDIS, false, false},
	{"redis-cluster://h?tls=1", "rediss-cluster://h", URL_CLUSTER, true, false},
	{"unix:///rediss", "unix:///rediss", URL_UNIX, false, false},
};

START_TEST(the_scheme_or_a_parameter_turns_tls_on)
{
	struct url url;
	char why[256] = "";

	ck_assert_msg(url_parse(&url, ways[_i].text, why, sizeof(why)), "%s", why);
	ck_assert_str_eq(url.name, ways[_i].name);
	ck_assert_int_eq(url.scheme, ways[_i].scheme);
	ck_assert_int_eq(url.tls, ways[_i].tls);
	ck_assert_int_eq(url.sentinel_tls, ways[_i].sentinel_tls);
	url_deinit(&url);
}
END_TEST

START_TEST(tls_parameters_of_redis_py_match_the_keys)
{
	struct url a, b;
	char why[256];

	ck_assert(url_parse(&a,
			    "rediss://h?ssl_ca_certs=%2Fca&ssl_certfile=/c&ssl_keyfile=/k&"
			    "ssl_cert_reqs=CERT_NONE",
			    why, sizeof(why)));
	ck_assert_str_eq(a.tls_parameters.ca, "/ca");
	ck_assert_str_eq(a.tls_parameters.cert, "/c");
	ck_assert_str_eq(a.tls_parameters.key, "/k");
	ck_assert(!url_verifies(&a, false));
	ck_assert(url_parse(&b, "rediss://h?tls_ca=/ca&tls_cert=/c&tls_key=/k&tls_verify=no", why,
			    sizeof(why)));
	ck_assert(url_same_tls_parameters(&a, &b));
	url_deinit(&b);
	ck_assert(url_parse(&b, "rediss://h?ssl_cert_reqs=optional", why, sizeof(why)));
	ck_assert(!url_same_tls_parameters(&a, &b));
	ck_assert(url_verifies(&b, true));
	url_deinit(&a);
	url_deinit(&b);
}
END_TEST

START_TEST(a_mask_hides_passwords_but_no_known_parameter)
{
	char *masked = url_mask("h:6380,password=a/b@c=,ssl=True");

	ck_assert_str_eq(masked, "h:6380,password=***");
	free(masked);
	ck_assert(!url_has_password("rediss://h?ssl_cert_reqs=none&tls_ca=/ca&family=0"));
	ck_assert(url_has_password("rediss://h?ssl_password=a"));
}
END_TEST

START_TEST(several_servers_are_accepted)
{
	struct store_settings settings = {
		.url = xstrdup("redis://u:p@a  redis://a:6380/1\n\tunix:///a redis://b")};
	char why[256] = "";

	ck_assert_msg(store_settings_check(&settings, why, sizeof(why)), "%s", why);
	store_settings_deinit(&settings);
}
END_TEST

START_TEST(invalid_url_is_refused_with_a_reason_and_no_password)
{
	struct store_settings settings = {.url = xstrdup(bad[_i].text)};
	char why[256] = "";

	ck_assert(!store_settings_check(&settings, why, sizeof(why)));
	ck_assert_msg(strstr(why, bad[_i].why) != NULL, "'%s': %s", bad[_i].text, why);
	ck_assert_msg(strstr(why, "secret") == NULL, "%s", why);
	store_settings_deinit(&settings);
}
END_TEST

START_TEST(a_path_that_no_socket_can_have_is_refused)
{
	char text[256] = "unix:///", why[256];
	struct url url;

	memset(text + 8, 'x', URL_PATH_MAX);
	ck_assert(!url_parse(&url, text, why, sizeof(why)));
	text[7 + URL_PATH_MAX] = '\0';
	ck_assert(url_parse(&url, text, why, sizeof(why)));
	url_deinit(&url);
}
END_TEST

static bool check(const char *url, const char *username, const char *password_file)
{
	struct store_settings settings = {
		.url = xstrdup(url),
		.username = username ? xstrdup(username) : NULL,
		.password_file = password_file ? xstrdup(password_file) : NULL,
	};
	char why[256];
	bool is_good = store_settings_check(&settings, why, sizeof(why));

	store_settings_deinit(&settings);
	return is_good;
}

START_TEST(the_login_is_given_in_one_place)
{
	ck_assert(check("redis://h", NULL, NULL));
	ck_assert(check("redis://h", NULL, "/f"));
	ck_assert(check("redis://h", "u", "/f"));
	ck_assert(check("redis://u@h", NULL, "/f"));
	ck_assert(!check("redis://u:p@h", NULL, "/f"));
	ck_assert(!check("redis://u:p@h", "v", NULL));
	ck_assert(!check("redis://u@h", NULL, NULL));
	ck_assert(!check("redis://h", "u", NULL));
	ck_assert(check("local:", "u", "/f"));
}
END_TEST

START_TEST(sentinel_user_needs_a_password)
{
	struct store_settings settings = {
		.url = xstrdup("redis-sentinel://h/m"),
		.sentinel_username = xstrdup("watcher"),
	};
	char why[256] = "";

	ck_assert(!store_settings_check(&settings, why, sizeof(why)));
	ck_assert_msg(strstr(why, "requires sentinel_password_file") != NULL, "%s", why);
	settings.sentinel_password_file = xstrdup("/f");
	ck_assert(store_settings_check(&settings, why, sizeof(why)));
	store_settings_deinit(&settings);
	/* Where there are none it may come from what is common to all. */
	settings.url = xstrdup("redis://h");
	settings.sentinel_username = xstrdup("watcher");
	ck_assert(store_settings_check(&settings, why, sizeof(why)));
	store_settings_deinit(&settings);
}
END_TEST

START_TEST(settings_are_equal_only_if_every_field_is_equal)
{
	struct store_settings a = {.url = xstrdup("redis://h"), .pool_size = 2}, b;

	store_settings_copy(&b, &a);
	ck_assert(store_settings_equal(&a, &b));
	b.password_file = xstrdup("/f");
	ck_assert(!store_settings_equal(&a, &b));
	store_settings_deinit(&b);
	store_settings_copy(&b, &a);
	b.pool_size++;
	ck_assert(!store_settings_equal(&a, &b));
	store_settings_deinit(&b);
	store_settings_deinit(&a);
}
END_TEST

START_TEST(an_invalid_host_is_accepted_and_recognised)
{
	static const char *const urls[] = {"redis://h;", "redis://<h>:1", "redis://a redis://$HOST",
					   "redis-sentinel://a,b'/m"};
	struct store_settings settings = {0};
	char why[256];

	for (size_t i = 0; i < ARRAY_SIZE(urls); i++) {
		settings.url = (char *)urls[i];
		ck_assert_msg(store_settings_check(&settings, why, sizeof(why)), "%s", why);
		ck_assert(urls_have_invalid_host(urls[i]));
	}
	ck_assert(!urls_have_invalid_host("redis://:p$w@a_b-c.d redis://[fe80::1%25eth0]"));
	ck_assert(!urls_have_invalid_host("unix:///run/$x"));
	ck_assert(urls_are_unusable("redis://${HOST}:6379"));
	ck_assert(urls_are_unusable("redis://a redis://$B redis://$C"));
	ck_assert(urls_are_unusable("redis-sentinel://$A,$B/m"));
	ck_assert(!urls_are_unusable("redis://a redis://b redis://$C"));
	ck_assert(!urls_are_unusable("redis-sentinel://a,$B/m"));
	ck_assert(!urls_are_unusable("local:"));
}
END_TEST

int main(void)
{
	Suite *suite = suite_create("store_url");
	TCase *tcase = tcase_create("url");

	tcase_add_loop_test(tcase, valid_url_is_parsed, 0, ARRAY_SIZE(good));
	tcase_add_test(tcase, sentinel_urls_are_parsed);
	tcase_add_loop_test(tcase, the_scheme_or_a_parameter_turns_tls_on, 0, ARRAY_SIZE(ways));
	tcase_add_test(tcase, tls_parameters_of_redis_py_match_the_keys);
	tcase_add_test(tcase, a_mask_hides_passwords_but_no_known_parameter);
	tcase_add_test(tcase, several_servers_are_accepted);
	tcase_add_loop_test(tcase, invalid_url_is_refused_with_a_reason_and_no_password, 0,
			    ARRAY_SIZE(bad));
	tcase_add_test(tcase, a_path_that_no_socket_can_have_is_refused);
	tcase_add_test(tcase, an_invalid_host_is_accepted_and_recognised);
	tcase_add_test(tcase, the_login_is_given_in_one_place);
	tcase_add_test(tcase, sentinel_user_needs_a_password);
	tcase_add_test(tcase, settings_are_equal_only_if_every_field_is_equal);
	suite_add_tcase(suite, tcase);
	return suite_run(suite);
}
