/* SPDX-License-Identifier: MIT */
/* The metrics over HTTP: their format, their values, and who may read them. */
#include "config.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include "proto/basics.h"
#include "tests/support/harness.h"
#include "tests/support/suite.h"
#include "tests/support/test_clock.h"

enum { PAGE_SIZE = 1 << 18, NAMES_MAX = 64, SAMPLES_MAX = 2048 };

static const char sections[] =
	"[mutex a]\nkey = a\n[mutex b]\nkey = b\nleader = yes\n[mutex fam-*]\nurl = local:\n";

static char place[64];	     /* the path of the metrics socket */
static char settings[128];   /* with metrics_listen */
static char page[PAGE_SIZE]; /* the last answer with its header */
static char *body;	     /* the part of `page` behind the header */
static struct daemon *service;
static struct client *client;

static void setup(void)
{
	snprintf(place, sizeof(place), "/tmp/redmutexd-metrics-%d", (int)getpid());
	snprintf(settings, sizeof(settings), "metrics_listen = %s", place);
	unlink(place);
	service = daemon_spawn(settings, sections);
	daemon_expect_log(service, "serving metrics at");
	client = client_connect(service);
}

static void teardown(void)
{
	client_close(client);
	ck_assert_int_eq(daemon_stop(service), 0);
	ck_assert_int_lt(access(place, F_OK), 0);
}

/* ------------------------------------------------------------------ requests */

static int visit_path(const char *path)
{
	struct sockaddr_un address = {.sun_family = AF_UNIX};
	int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);

	strcpy(address.sun_path, path);
	ck_assert_int_eq(connect(fd, (struct sockaddr *)&address, sizeof(address)), 0);
	return fd;
}

/* Reads until the connection is closed, which has to happen in time. */
static void read_page(int fd, int wait_ms)
{
	struct pollfd poll_fd = {.fd = fd, .events = POLLIN};
	long long until_ms = now_ms() + wait_ms;
	size_t len = 0;
	ssize_t n = 1;

	while (n > 0) {
		long long left_ms = until_ms - now_ms();

		ck_assert_msg(left_ms > 0 && poll(&poll_fd, 1, (int)left_ms) == 1,
			      "no end comes after %zu bytes", len);
		n = read(fd, page + len, sizeof(page) - 1 - len);
		len += n > 0 ? (size_t)n : 0;
	}
	close(fd);
	page[len] = '\0';
	body = strstr(page, "\r\n\r\n");
	body = body ? body + 4 : page + len;
}

/* Return: the HTTP status. */
static int ask(int fd, const char *request)
{
	int status = 0;

	ck_assert_int_eq(send(fd, request, strlen(request), MSG_NOSIGNAL), (int)strlen(request));
	read_page(fd, HARNESS_WAIT_MS);
	sscanf(page, "HTTP/1.%*d %d", &status);
	return status;
}

static void scrape(void)
{
	ck_assert_int_eq(ask(visit_path(place), "GET /metrics HTTP/1.1\r\nHost: x\r\n\r\n"), 200);
}

/* ------------------------------------------------------------------ the format */

/* A metric in text format 0.0.4, with the naming rules of promtool. */
struct metric {
	char name[80], type[16];
	int n_samples;
};

static struct metric metrics[NAMES_MAX];
static int n_metrics;
static char samples[SAMPLES_MAX][512]; /* names with labels */
static int n_samples;

static bool ends_in(const char *text, const char *end)
{
	size_t len = strlen(text), end_len = strlen(end);

	return len >= end_len && strcmp(text + len - end_len, end) == 0;
}

static void check_name(const char *name, const char *type)
{
	static const char *const units[] = {"_ms",  "_milliseconds", "_us",	 "_minutes",
					    "_kb",  "_megabytes",    "_percent", "_bucket",
					    "_sum", "_count"};

	ck_assert_msg(strspn(name, "abcdefghijklmnopqrstuvwxyz_") == strlen(name), "%s", name);
	ck_assert_msg(strncmp(name, "redmutexd_", 10) == 0 || strncmp(name, "process_", 8) == 0,
		      "%s has no prefix", name);
	ck_assert_msg(ends_in(name, "_total") == (strcmp(type, "counter") == 0),
		      "%s is a %s: counters, and nothing else, end in _total", name, type);
	for (size_t i = 0; i < ARRAY_SIZE(units); i++)
		ck_assert_msg(!ends_in(name, units[i]), "%s ends in %s", name, units[i]);
	if (strcmp(type, "histogram") == 0)
		ck_assert_msg(ends_in(name, "_seconds") || ends_in(name, "_bytes"),
			      "%s has no base unit", name);
}

/*
 * Checks the labels: name="value" with commas between, and escaped `"`, `\` and line ends.
 * Return: the text behind them.
 */
static const char *check_labels(const char *at)
{
	for (;;) {
		size_t len = strspn(at, "abcdefghijklmnopqrstuvwxyz_");

		ck_assert_msg(len > 0 && strncmp(at + len, "=\"", 2) == 0, "bad label: %s", at);
		for (at += len + 2; *at != '"'; at++) {
			ck_assert_msg(*at >= ' ' && *at < 127, "bad value: %s", at);
			if (*at == '\\') {
				at++;
				ck_assert(*at == '\\' || *at == '"' || *at == 'n');
			}
		}
		at++;
		if (*at == '}')
			return at + 1;
		ck_assert_msg(*at == ',', "bad labels: %s", at);
		at++;
	}
}

static void check_sample(const char *line)
{
	struct metric *metric = &metrics[n_metrics - 1];
	size_t len = strcspn(line, "{ "), own = strlen(metric->name);
	const char *at = line + len;
	char *end;

	ck_assert_msg(n_metrics > 0 && strncmp(line, metric->name, own) == 0, "%s stands under %s",
		      line, metric->name);
	if (strcmp(metric->type, "histogram") == 0)
		ck_assert_msg(strncmp(line + own, "_bucket", len - own) == 0 ||
				      strncmp(line + own, "_sum", len - own) == 0 ||
				      strncmp(line + own, "_count", len - own) == 0,
			      "%s is no sample of a histogram", line);
	else
		ck_assert_msg(len == own, "%s stands under %s", line, metric->name);
	if (*at == '{')
		at = check_labels(at + 1);
	ck_assert_msg(*at == ' ', "no space after the name: %s", line);
	len = (size_t)(at - line);
	ck_assert_uint_lt(len, sizeof(samples[0]));
	ck_assert_int_lt(n_samples, SAMPLES_MAX);
	snprintf(samples[n_samples], sizeof(samples[0]), "%.*s", (int)len, line);
	for (int i = 0; i < n_samples; i++)
		ck_assert_msg(strcmp(samples[i], samples[n_samples]) != 0, "%s comes twice",
			      samples[i]);
	n_samples++;
	metric->n_samples++;
	errno = 0;
	strtod(at + 1, &end);
	ck_assert_msg(errno == 0 && end > at + 1 && *end == '\0', "no number: %s", line);
}

/* Checks the whole body: HELP, TYPE and samples of each metric, and each metric once. */
static void check_form(void)
{
	char *copy = strdup(body), *rest, *line, name[80], type[16];
	size_t len = strlen(body);

	n_metrics = n_samples = 0;
	ck_assert(len > 0 && body[len - 1] == '\n');
	for (line = strtok_r(copy, "\n", &rest); line; line = strtok_r(NULL, "\n", &rest)) {
		if (line[0] != '#') {
			check_sample(line);
			continue;
		}
		ck_assert_msg(sscanf(line, "# HELP %79s %*s", name) == 1 &&
				      strlen(line) > strlen(name) + 8,
			      "expected HELP: %s", line);
		ck_assert_ptr_null(strchr(line, '\\'));
		line = strtok_r(NULL, "\n", &rest);
		ck_assert_int_lt(n_metrics, NAMES_MAX);
		ck_assert_msg(line && sscanf(line, "# TYPE %79s %15s", metrics[n_metrics].name,
					     type) == 2,
			      "expected TYPE: %s", line);
		ck_assert_str_eq(metrics[n_metrics].name, name);
		ck_assert(!strcmp(type, "counter") || !strcmp(type, "gauge") ||
			  !strcmp(type, "histogram"));
		for (int i = 0; i < n_metrics; i++)
			ck_assert_str_ne(metrics[i].name, name);
		strcpy(metrics[n_metrics].type, type);
		metrics[n_metrics++].n_samples = 0;
		check_name(name, type);
	}
	for (int i = 0; i < n_metrics; i++)
		ck_assert_msg(metrics[i].n_samples > 0, "%s has no samples", metrics[i].name);
	free(copy);
}

/* The value of a sample in the last page. */
static double value_of(const char *sample)
{
	size_t len = strlen(sample);
	const char *at = body;

	while ((at = strstr(at, sample))) {
		if (at[len] == ' ' && (at == body || at[-1] == '\n'))
			return strtod(at + len, NULL);
		at += len;
	}
	ck_abort_msg("there is no %s", sample);
}

static bool is_installed(const char *program)
{
	char command[128];

	snprintf(command, sizeof(command), "command -v %s >/dev/null", program);
	return system(command) == 0;
}

/* Checks the last page with promtool. */
static void check_promtool(void)
{
	FILE *promtool;

	if (!is_installed("promtool")) {
		suite_skip("promtool check metrics", "promtool is not installed");
		return;
	}
	promtool = popen("promtool check metrics", "we");
	ck_assert_ptr_nonnull(promtool);
	fputs(body, promtool);
	ck_assert_int_eq(pclose(promtool), 0);
}

START_TEST(metrics_are_in_the_form_that_prometheus_reads)
{
	char *lock = acquire(client, "a");

	say(client, "RELEASE a %s", lock);
	expect(client, "OK");
	free(lock);
	lock = acquire(client, "b note=private");
	say(client, "ACQUIRE b");
	expect(client, "ERR already_locked *");
	scrape();
	check_form();
	check_promtool();
	ck_assert_ptr_nonnull(strstr(page, "\nContent-Type: text/plain; version=0.0.4"));
	ck_assert(value_of("redmutexd_build_info{version=\"" PACKAGE_VERSION "\"}") == 1);
	ck_assert(value_of("redmutexd_grants_total") == 2);
	ck_assert(value_of("redmutexd_held") == 1);
	ck_assert(value_of("redmutexd_waiters") == 0);
	ck_assert(value_of("redmutexd_refused_total{reason=\"already_locked\"}") == 1);
	ck_assert(value_of("redmutexd_wait_seconds_count") == 2);
	ck_assert(value_of("redmutexd_wait_seconds_bucket{le=\"+Inf\"}") == 2);
	ck_assert(value_of("redmutexd_hold_seconds_count") == 1);
	ck_assert(value_of("redmutexd_loop_lag_seconds_count") > 0);
	ck_assert(value_of("redmutexd_clients") == 1);
	ck_assert(value_of("process_resident_memory_bytes") > 1e5);
	ck_assert_ptr_null(strstr(page, lock));
	ck_assert_ptr_null(strstr(page, "private"));
	ck_assert_ptr_null(strstr(page, "reason=\"ok\""));
	free(lock);
}
END_TEST

START_TEST(buckets_of_a_histogram_are_cumulative)
{
	double last = 0, bound = 0;
	const char *at;
	int n = 0;

	for (int i = 0; i < 50; i++) {
		char *lock = acquire(client, "a");

		say(client, "RELEASE a %s", lock);
		expect(client, "OK");
		free(lock);
	}
	free(acquire(client, "a"));
	say(client, "ACQUIRE a wait=20");
	expect(client, "ERR already_locked *");
	scrape();
	for (at = body; (at = strstr(at, "\nredmutexd_hold_seconds_bucket{le=\"")); n++) {
		double le, value;

		at += strlen("\nredmutexd_hold_seconds_bucket{le=\"");
		le = strncmp(at, "+Inf", 4) == 0 ? 1e300 : strtod(at, NULL);
		value = strtod(strchr(at, ' '), NULL);
		ck_assert(le > bound);
		ck_assert(value >= last);
		bound = le;
		last = value;
	}
	ck_assert_int_eq(n, 24);
	ck_assert(bound > 1e299);
	ck_assert(last == 50);
	ck_assert(value_of("redmutexd_hold_seconds_sum") > 0);
}
END_TEST

START_TEST(queue_length_is_reported)
{
	free(acquire(client, "a"));
	free(acquire(client, "b"));
	say(client, "@1 ACQUIRE a wait=forever");
	say(client, "@2 ACQUIRE a wait=forever");
	say(client, "@3 ACQUIRE b wait=forever");
	say(client, "@p PING");
	expect(client, "@p OK");
	scrape();
	ck_assert(value_of("redmutexd_waiters") == 3);
	ck_assert(value_of("redmutexd_longest_queue") == 2);
	ck_assert(value_of("redmutexd_held") == 2);
}
END_TEST

/* Does it continue by itself, or by being asked? */
static bool moves(const char *sample)
{
	static const char *const moving[] = {
		"process_",
		"redmutexd_uptime_",
		"redmutexd_loop_lag_",
		"redmutexd_turns_",
		"redmutexd_requests_total{verb=\"STATS\"}",
	};

	for (size_t i = 0; i < ARRAY_SIZE(moving); i++) {
		if (strncmp(sample, moving[i], strlen(moving[i])) == 0)
			return true;
	}
	return false;
}

static double age_of(const char *metric, const char *mutex)
{
	char name[128];

	snprintf(name, sizeof(name), "redmutexd_longest_%s_seconds{mutex=\"%s\"}", metric, mutex);
	return value_of(name);
}

START_TEST(each_section_reports_its_longest_lock_and_wait)
{
	struct client *other = client_connect(service);
	char *first, *second;
	double held, waited;

	scrape();
	ck_assert(age_of("held", "a") == 0);
	ck_assert(age_of("held", "fam-*") == 0);
	ck_assert(age_of("wait", "fam-*") == 0);
	first = acquire(client, "fam-1");
	say(other, "@1 ACQUIRE fam-1 wait=forever");
	say(other, "@2 PING");
	expect(other, "@2 OK");
	test_clock_stop();
	test_clock_advance_ms(service, 100);
	second = acquire(client, "fam-2");
	test_clock_resume();
	/* The one that began first counts, whichever member it is of. */
	scrape();
	held = age_of("held", "fam-*");
	waited = age_of("wait", "fam-*");
	ck_assert(held > 0.05 && held < 60);
	ck_assert(waited > 0.05 && waited <= held + 0.001);
	ck_assert(age_of("held", "a") == 0);
	say(client, "RELEASE fam-1 %s", first);
	expect(client, "OK");
	expect(other, "@1 OK *");
	scrape();
	ck_assert(age_of("wait", "fam-*") == 0);
	ck_assert(age_of("held", "fam-*") > 0);
	client_close(other);
	free(first);
	free(second);
}
END_TEST

/* Asks until the gauge has that value. */
static void expect_soon(const char *gauge, double value)
{
	AWAIT(HARNESS_WAIT_MS, (scrape(), value_of(gauge) == value), nap_ms(10), "%s is %f", gauge,
	      value_of(gauge));
}

START_TEST(thousands_of_locks_are_counted_within_a_moment)
{
	enum { N_EACH = 800 };
	struct client *other = client_connect(service);

	for (int i = 0; i < N_EACH; i++) {
		free(acquire(client, "fam-%d", i));
		free(acquire(other, "fam-%d", N_EACH + i));
	}
	expect_soon("redmutexd_held", 2 * N_EACH);
	ck_assert(value_of("redmutexd_mutexes") >= 2 * N_EACH);
	ck_assert(age_of("held", "fam-*") > 0);
	say(client, "LIST");
	while (!strstr(hear(client), "family=yes"))
		;
	ck_assert_ptr_nonnull(strstr(client->line, " members=1600"));
	expect(client, "OK *");
	daemon_reload(service, settings, sections, "reloaded");
	client_close(other);
	expect_soon("redmutexd_held", N_EACH);
	ck_assert(age_of("held", "fam-*") > 0);
}
END_TEST

static bool is_about_section(const char *sample)
{
	return strstr(sample, "{mutex=") && !strstr(sample, ",scope=");
}

START_TEST(stats_report_the_same_numbers)
{
	char *lock = acquire(client, "a");
	const char *line;
	int n = 0, n_told = 0;

	say(client, "RELEASE a %s", lock);
	expect(client, "OK");
	free(lock);
	free(acquire(client, "b"));
	say(client, "ACQUIRE b");
	expect(client, "ERR already_locked *");
	scrape();
	check_form();
	say(client, "STATS jobs=yes");
	while (strncmp(line = hear(client), "ITEM ", 5) == 0) {
		size_t len = strcspn(line + 5, " ");

		/* Not every user may know of all sections. */
		while (n < n_samples && is_about_section(samples[n]))
			n++;
		ck_assert_int_lt(n, n_samples);
		ck_assert_msg(strlen(samples[n]) == len && strncmp(samples[n], line + 5, len) == 0,
			      "STATS has %s where metrics have %s", line, samples[n]);
		if (!moves(samples[n])) {
			double told = strtod(line + 5 + len, NULL);

			ck_assert_msg(told == value_of(samples[n]),
				      "STATS has %s, and metrics have %f", line,
				      value_of(samples[n]));
			n_told += told != 0;
		}
		n++;
	}
	while (n < n_samples && is_about_section(samples[n]))
		n++;
	ck_assert_int_eq(n, n_samples);
	ck_assert_int_gt(n_told, 20);
}
END_TEST

START_TEST(urls_are_escaped_and_have_no_passwords)
{
	daemon_reload(service, settings,
		      "[mutex q]\nurl = unix:///nowhere/a\"b\\c\n"
		      "[mutex p]\nurl = redis://me:hunter2@127.0.0.1:1\n"
		      "[mutex one]\nkey = 1\n[mutex two]\nkey = 2\npool_size = 3\n",
		      "reloaded");
	scrape();
	check_form(); /* the last two come out at one url: no sample comes twice */
	check_promtool();
	ck_assert_ptr_null(strstr(page, "hunter2"));
	ck_assert_ptr_nonnull(strstr(page, "{store=\"unix:///nowhere/a\\\"b\\\\c\"}"));
	ck_assert(value_of("redmutexd_store_commands_total{store=\"local:\"}") == 0);
	ck_assert(value_of("redmutexd_reloads_total") == 1);
	daemon_reload(service, settings, sections, "reloaded");
}
END_TEST

/* ------------------------------------------------------------------ who asks, and how */

static const struct {
	const char *request;
	int status;
} requests[] = {
	{"GET /metrics HTTP/1.1\r\nHost: x\r\n\r\n", 200},
	{"GET /metrics?x=y HTTP/1.0\r\n\r\n", 200},
	{"GET / HTTP/1.1\r\nHost: x\r\n\r\n", 404},
	{"GET /metrics/ HTTP/1.1\r\nHost: x\r\n\r\n", 404},
	{"GET /../metrics HTTP/1.1\r\nHost: x\r\n\r\n", 404},
	{"POST / HTTP/1.1\r\nHost: x\r\nContent-Length: 0\r\n\r\n", 404},
	{"POST /metrics HTTP/1.1\r\nHost: x\r\nContent-Length: 0\r\n\r\n", 405},
	{"DELETE /metrics HTTP/1.1\r\nHost: x\r\n\r\n", 405},
	{"OPTIONS /metrics HTTP/1.1\r\nHost: x\r\n\r\n", 405},
	{"POST /metrics HTTP/1.1\r\nHost: x\r\nContent-Length: 9999\r\n\r\n", 405},
	{"GET http://localhost:9121/metrics HTTP/1.1\r\nHost: x\r\n\r\n", 200},
	{"GET /metrics HTTP/1.0\n\n", 200},
	{"GET /metrics\r\n\r\n", 400},
	{"nonsense\r\n\r\n", 400},
};

START_TEST(only_get_of_metrics_is_answered)
{
	int status = ask(visit_path(place), requests[_i].request);

	ck_assert_msg(status == requests[_i].status, "%s: %d", requests[_i].request, status);
	if (status == 405)
		ck_assert_ptr_nonnull(strstr(page, "\nAllow: GET, HEAD\r\n"));
}
END_TEST

/* As load balancers and `curl -I` ask. */
START_TEST(head_is_answered_without_the_page)
{
	const int fd = visit_path(place);
	const char request[] = "HEAD /metrics HTTP/1.1\r\nHost: x\r\n\r\n";
	ssize_t len;

	ck_assert_int_eq(send(fd, request, strlen(request), MSG_NOSIGNAL), strlen(request));
	len = recv(fd, page, sizeof(page) - 1, MSG_WAITALL);
	ck_assert_int_gt(len, 0);
	page[len] = '\0';
	ck_assert_ptr_eq(strstr(page, "HTTP/1.1 200 OK\r\n"), page);
	ck_assert_ptr_null(strstr(page, "Content-Length: 0"));
	ck_assert_str_eq(strstr(page, "\r\n\r\n"), "\r\n\r\n");
	close(fd);
}
END_TEST

/* The daemon uses the struct of the HEAD request again, a quarter of a second after its end. */
START_TEST(an_earlier_head_request_does_not_cut_off_a_refusal)
{
	static char request[8192 + 1];

	ck_assert_int_eq(ask(visit_path(place), "HEAD /metrics HTTP/1.0\r\n\r\n"), 200);
	test_clock_stop();
	for (int i = 0; i < 3; i++)
		test_clock_advance_ms(service, 250);
	memset(request, 'x', sizeof(request) - 1);
	ck_assert_int_eq(ask(visit_path(place), request), 431);
	ck_assert_str_eq(body, "The request header is too long.\n");
}
END_TEST

/* As `nc -N` does. */
START_TEST(a_half_closed_request_is_answered)
{
	int fd = visit_path(place);

	ck_assert_int_eq(send(fd, "GET /metrics HTTP/1.0\r\n\r\n", 25, MSG_NOSIGNAL), 25);
	ck_assert_int_eq(shutdown(fd, SHUT_WR), 0);
	read_page(fd, HARNESS_WAIT_MS);
	check_form();
}
END_TEST

/* The HTTP server of libevent 2.1.12 ends the process then. */
START_TEST(a_client_whose_socket_has_a_long_name_is_answered)
{
	struct sockaddr_un address = {.sun_family = AF_UNIX}, mine = address;
	int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);

	memset(mine.sun_path, 'x', sizeof(mine.sun_path));
	snprintf(mine.sun_path + 1, 16, "%d", (int)getpid());
	mine.sun_path[0] = '\0';
	ck_assert_int_eq(bind(fd, (struct sockaddr *)&mine, sizeof(mine)), 0);
	strcpy(address.sun_path, place);
	ck_assert_int_eq(connect(fd, (struct sockaddr *)&address, sizeof(address)), 0);
	ck_assert_int_eq(ask(fd, "GET /metrics HTTP/1.1\r\nHost: x\r\n\r\n"), 200);
}
END_TEST

START_TEST(endless_request_header_is_refused)
{
	int fd = visit_path(place);
	char line[1024];

	memset(line, 'x', sizeof(line));
	memcpy(line, "GET /metrics?", 13);
	for (int i = 0; i < 64; i++) {
		if (send(fd, line, sizeof(line), MSG_NOSIGNAL) < 0)
			break;
	}
	read_page(fd, HARNESS_WAIT_MS);
	ck_assert_ptr_null(strstr(page, " 200 "));
	scrape();
}
END_TEST

START_TEST(silent_clients_delay_nobody)
{
	enum { VISITORS = 64 };
	int fds[VISITORS];

	test_clock_stop();
	/* More than are let in: the rest waits in the kernel. */
	for (int i = 0; i < VISITORS / 2; i++) {
		fds[i] = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
		struct sockaddr_un address = {.sun_family = AF_UNIX};

		strcpy(address.sun_path, place);
		if (connect(fds[i], (struct sockaddr *)&address, sizeof(address)) < 0)
			ck_assert_int_eq(errno, EAGAIN);
	}
	for (int i = 0; i < 100; i++) {
		char *lock = acquire(client, "a");

		say(client, "RELEASE a %s", lock);
		expect(client, "OK");
		free(lock);
	}
	test_clock_resume();
	scrape(); /* they have to make room */
	for (int i = 0; i < VISITORS / 2; i++)
		close(fds[i]);
}
END_TEST

/* Whether they say nothing, half of it, or a byte a while. */
START_TEST(a_silent_connection_is_closed)
{
	const long long began = now_ms();
	struct pollfd fds[] = {
		{.fd = visit_path(place), .events = POLLHUP},
		{.fd = visit_path(place), .events = POLLHUP},
		{.fd = visit_path(place), .events = POLLHUP},
	};
	unsigned n_left = 3;

	ck_assert_int_eq(send(fds[1].fd, "GET /metrics HT", 15, MSG_NOSIGNAL), 15);
	while (n_left > 0) {
		ck_assert_int_lt(now_ms() - began, 5000);
		if (fds[2].fd >= 0)
			send(fds[2].fd, "G", 1, MSG_NOSIGNAL);
		poll(fds, 3, 100);
		for (int i = 0; i < 3; i++) {
			if (!(fds[i].revents & POLLHUP))
				continue;
			close(fds[i].fd);
			fds[i].fd = -1; /* which poll() leaves alone */
			n_left--;
		}
	}
	ck_assert_int_gt(now_ms() - began, 1500);
}
END_TEST

/* Says nothing on many connections, and connects again whenever one is closed. */
static void visit_idly(int n)
{
	struct pollfd *fds = calloc((size_t)n, sizeof(*fds));

	prctl(PR_SET_PDEATHSIG, SIGKILL);
	for (int i = 0; i < n; i++)
		fds[i] = (struct pollfd){.fd = visit_path(place), .events = POLLIN};
	for (;;) {
		poll(fds, (nfds_t)n, -1);
		for (int i = 0; i < n; i++) {
			if (!fds[i].revents)
				continue;
			close(fds[i].fd);
			fds[i].fd = visit_path(place);
		}
	}
}

START_TEST(returning_idle_clients_delay_a_scrape_by_seconds_at_most)
{
	const pid_t visitors = fork();
	long long began;

	if (visitors == 0)
		visit_idly(40);
	for (int i = 0; i < 3; i++) {
		began = now_ms();
		scrape();
		ck_assert_int_lt(now_ms() - began, 5000);
	}
	kill(visitors, SIGKILL);
	waitpid(visitors, NULL, 0);
}
END_TEST

/* ------------------------------------------------------------------ where it listens */

/* A port of that family that is free, or 0. */
static int free_port(int family)
{
	union {
		struct sockaddr any;
		struct sockaddr_in in;
		struct sockaddr_in6 in6;
	} address = {.any.sa_family = (sa_family_t)family};
	socklen_t len = family == AF_INET ? sizeof(address.in) : sizeof(address.in6);
	int fd = socket(family, SOCK_STREAM | SOCK_CLOEXEC, 0), port = 0;

	if (family == AF_INET)
		address.in.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
	else
		address.in6.sin6_addr = in6addr_loopback;
	if (fd >= 0 && bind(fd, &address.any, len) == 0 && getsockname(fd, &address.any, &len) == 0)
		port = ntohs(family == AF_INET ? address.in.sin_port : address.in6.sin6_port);
	close(fd);
	return port;
}

static int visit_port(int family, int port)
{
	struct sockaddr_in in = {.sin_family = AF_INET, .sin_port = htons((uint16_t)port)};
	struct sockaddr_in6 in6 = {.sin6_family = AF_INET6, .sin6_port = htons((uint16_t)port)};
	int fd = socket(family, SOCK_STREAM | SOCK_CLOEXEC, 0), error;

	in.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
	in6.sin6_addr = in6addr_loopback;
	error = family == AF_INET ? connect(fd, (struct sockaddr *)&in, sizeof(in))
				  : connect(fd, (struct sockaddr *)&in6, sizeof(in6));
	ck_assert_int_eq(error, 0);
	return fd;
}

START_TEST(metrics_can_listen_on_a_tcp_address)
{
	int family = _i ? AF_INET6 : AF_INET, port = free_port(family);
	char line[64];

	if (port == 0)
		test_skip("this machine has no address of this family");
	snprintf(line, sizeof(line), "metrics_listen = %s:%d", _i ? "[::1]" : "127.0.0.1", port);
	daemon_reload(service, line, sections, "reloaded");
	ck_assert_int_lt(access(place, F_OK), 0);
	ck_assert_int_eq(ask(visit_port(family, port), "GET /metrics HTTP/1.1\r\nHost: x\r\n\r\n"),
			 200);
	daemon_reload(service, settings, sections, "reloaded");
	scrape();
}
END_TEST

START_TEST(reload_turns_metrics_off_and_on)
{
	daemon_reload(service, "metrics_listen = off", sections, "reloaded");
	ck_assert_int_lt(access(place, F_OK), 0);
	daemon_reload(service, "", sections, "reloaded");
	ck_assert_int_lt(access(place, F_OK), 0);
	daemon_reload(service, settings, sections, "reloaded");
	scrape();
}
END_TEST

static bool status_warns_of_metrics(void)
{
	const char *line = REPLY_TO(client, "DAEMON status");
	bool warns = false;

	for (; strncmp(line, "ITEM ", strlen("ITEM ")) == 0; line = hear(client))
		warns |= strstr(line, "warning cannot%20serve%20metrics") != NULL;
	ck_assert_str_eq(line, "OK");
	return warns;
}

START_TEST(failed_listener_does_not_stop_the_daemon)
{
	char file[80], line[128];
	int fd;

	snprintf(file, sizeof(file), "%s.file", place);
	snprintf(line, sizeof(line), "metrics_listen = %s", file);
	fd = open(file, O_CREAT | O_WRONLY | O_CLOEXEC, 0600);
	ck_assert_int_ge(fd, 0);
	close(fd);
	daemon_reload(service, line, sections, "continuing at the previous address");
	scrape();
	ck_assert_int_eq(access(file, F_OK), 0);
	/* At the start too. */
	daemon_kill(service);
	daemon_start(service);
	daemon_expect_log(service, "continuing without metrics");
	client_close(client);
	client = client_connect(service);
	free(acquire(client, "a"));
	ck_assert(status_warns_of_metrics());
	/* The one that was killed left its socket behind. */
	ck_assert_int_eq(access(place, F_OK), 0);
	daemon_reload(service, settings, sections, "reloaded");
	scrape();
	ck_assert(!status_warns_of_metrics());
	ck_assert_int_eq(unlink(file), 0);
}
END_TEST

/* A port that somebody has, and a directory that is not there. */
START_TEST(a_listener_that_becomes_available_is_served)
{
	const struct sockaddr_in any = {.sin_family = AF_INET,
					.sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
	struct sockaddr_in address = any;
	socklen_t len = sizeof(address);
	int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
	char directory[80], file[96], line[128];

	ck_assert_int_eq(bind(fd, (const struct sockaddr *)&any, sizeof(any)), 0);
	ck_assert_int_eq(listen(fd, 1), 0);
	ck_assert_int_eq(getsockname(fd, (struct sockaddr *)&address, &len), 0);
	snprintf(line, sizeof(line), "metrics_listen = 127.0.0.1:%d", ntohs(address.sin_port));
	daemon_reload(service, line, sections,
		      "Address already in use; continuing at the previous address");
	ck_assert(status_warns_of_metrics());
	close(fd);
	daemon_expect_log(service, "serving metrics at 127.0.0.1:");
	ck_assert(!status_warns_of_metrics());
	ck_assert_int_eq(ask(visit_port(AF_INET, ntohs(address.sin_port)),
			     "GET /metrics HTTP/1.1\r\nHost: x\r\n\r\n"),
			 200);

	snprintf(directory, sizeof(directory), "%s.directory", place);
	snprintf(file, sizeof(file), "%s/socket", directory);
	snprintf(line, sizeof(line), "metrics_listen = %s", file);
	daemon_reload(service, line, sections, "No such file or directory");
	ck_assert_int_eq(mkdir(directory, 0755), 0);
	snprintf(line, sizeof(line), "serving metrics at %s", file);
	daemon_expect_log(service, line);
	ck_assert_int_eq(ask(visit_path(file), "GET /metrics HTTP/1.1\r\nHost: x\r\n\r\n"), 200);
	daemon_reload(service, settings, sections, "reloaded");
	ck_assert_int_eq(rmdir(directory), 0);
}
END_TEST

START_TEST(metrics_are_still_served_after_an_upgrade)
{
	free(acquire(client, "a"));
	ck_assert_int_eq(kill(service->pid, SIGUSR2), 0);
	daemon_expect_log(service, "took over from");
	say(client, "PING");
	expect(client, "OK");
	scrape();
	check_form();
	ck_assert(value_of("redmutexd_held") == 1);
}
END_TEST

START_TEST(address_in_use_is_left_alone)
{
	struct daemon *other = daemon_spawn(settings, sections);

	daemon_expect_log(other, "Address already in use");
	scrape();
	ck_assert_int_eq(daemon_stop(other), 0);
	scrape();
}
END_TEST

/* ------------------------------------------------------------------ what goes with it */

static char *read_source(const char *name)
{
	const char *srcdir = getenv("srcdir");
	char path[512], *text = calloc(1, PAGE_SIZE);
	FILE *file;

	snprintf(path, sizeof(path), "%s/%s", srcdir ? srcdir : ".", name);
	file = fopen(path, "re");
	ck_assert_msg(file != NULL, "%s: %s", path, strerror(errno));
	ck_assert_uint_gt(fread(text, 1, PAGE_SIZE - 1, file), 0);
	fclose(file);
	return text;
}

static bool is_metric(const char *name, size_t len)
{
	static const char *const suffixes[] = {"", "_bucket", "_sum", "_count"};
	char whole[128];

	for (int i = 0; i < n_metrics; i++) {
		for (size_t k = 0; k < ARRAY_SIZE(suffixes); k++) {
			snprintf(whole, sizeof(whole), "%s%s", metrics[i].name, suffixes[k]);
			if (strlen(whole) == len && strncmp(whole, name, len) == 0)
				return true;
		}
	}
	return false;
}

/* A scheduled job and a forgotten one have all metrics between them. */
static void add_job(void)
{
	say(client, "SCHEDULE a 1000,2000,3000");
	expect(client, "OK");
	say(client, "FORGET a");
	expect(client, "OK");
	say(client, "SCHEDULE fam-1 1000,2000,3000");
	expect(client, "OK");
}

START_TEST(alerts_and_dashboard_use_existing_metrics)
{
	static const char *const files[] = {"etc/redmutexd-alerts.yml",
					    "etc/redmutexd-dashboard.json"};
	char *text = read_source(files[_i]);
	int n = 0;

	add_job();
	scrape();
	check_form();
	for (const char *at = text; (at = strstr(at, "redmutexd_")); n++) {
		size_t len = strspn(at, "abcdefghijklmnopqrstuvwxyz_");

		ck_assert_msg(is_metric(at, len), "%s: there is no %.*s", files[_i], (int)len, at);
		at += len;
	}
	ck_assert_int_gt(n, 5);
	free(text);
}
END_TEST

START_TEST(promtool_accepts_the_alerts)
{
	const char *srcdir = getenv("srcdir");
	char command[512];

	if (!is_installed("promtool"))
		test_skip("promtool is not installed");
	snprintf(command, sizeof(command), "promtool check rules %s/etc/redmutexd-alerts.yml",
		 srcdir ? srcdir : ".");
	ck_assert_int_eq(system(command), 0);
}
END_TEST

START_TEST(the_metrics_that_the_page_names_exist)
{
	char *text = read_source("doc/monitoring.md");
	int count = 0;

	add_job();
	scrape();
	check_form();
	for (char *at = text; (at = strstr(at, "`redmutexd_")) != NULL; count++) {
		const char *name = ++at;
		int i = 0;

		strsep(&at, "`");
		while (i < n_metrics && strcmp(metrics[i].name, name) != 0)
			i++;
		ck_assert_msg(i < n_metrics, "there is no metric %s", name);
	}
	ck_assert_int_gt(count, 0);
	free(text);
}
END_TEST

static Suite *metrics_suite(void)
{
	Suite *suite = suite_create("serve/metrics");
	TCase *form = tcase_create("form"), *visitors = tcase_create("visitors");
	TCase *places = tcase_create("places"), *files = tcase_create("files");

	tcase_add_checked_fixture(form, setup, teardown);
	tcase_add_test(form, metrics_are_in_the_form_that_prometheus_reads);
	tcase_add_test(form, buckets_of_a_histogram_are_cumulative);
	tcase_add_test(form, queue_length_is_reported);
	tcase_add_test(form, each_section_reports_its_longest_lock_and_wait);
	tcase_add_test(form, thousands_of_locks_are_counted_within_a_moment);
	tcase_add_test(form, stats_report_the_same_numbers);
	tcase_add_test(form, urls_are_escaped_and_have_no_passwords);
	suite_add_tcase(suite, form);

	tcase_add_checked_fixture(visitors, setup, teardown);
	tcase_add_loop_test(visitors, only_get_of_metrics_is_answered, 0, ARRAY_SIZE(requests));
	tcase_add_test(visitors, a_half_closed_request_is_answered);
	tcase_add_test(visitors, a_client_whose_socket_has_a_long_name_is_answered);
	tcase_add_test(visitors, head_is_answered_without_the_page);
	tcase_add_test(visitors, an_earlier_head_request_does_not_cut_off_a_refusal);
	tcase_add_test(visitors, endless_request_header_is_refused);
	tcase_add_test(visitors, silent_clients_delay_nobody);
	tcase_add_test(visitors, a_silent_connection_is_closed);
	tcase_add_test(visitors, returning_idle_clients_delay_a_scrape_by_seconds_at_most);
	suite_add_tcase(suite, visitors);

	tcase_add_checked_fixture(places, setup, teardown);
	tcase_add_loop_test(places, metrics_can_listen_on_a_tcp_address, 0, 2);
	tcase_add_test(places, reload_turns_metrics_off_and_on);
	tcase_add_test(places, failed_listener_does_not_stop_the_daemon);
	tcase_add_test(places, a_listener_that_becomes_available_is_served);
	tcase_add_test(places, metrics_are_still_served_after_an_upgrade);
	tcase_add_test(places, address_in_use_is_left_alone);
	suite_add_tcase(suite, places);

	tcase_add_checked_fixture(files, setup, teardown);
	tcase_add_loop_test(files, alerts_and_dashboard_use_existing_metrics, 0, 2);
	tcase_add_test(files, promtool_accepts_the_alerts);
	tcase_add_test(files, the_metrics_that_the_page_names_exist);
	suite_add_tcase(suite, files);
	return suite;
}

int main(void)
{
	test_clock_enable();
	return suite_run(metrics_suite());
}
