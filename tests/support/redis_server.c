/* SPDX-License-Identifier: MIT */
/* Real redis-servers for tests. */
#include "config.h"

#include "tests/support/redis_server.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <hiredis/hiredis.h>
#include <netinet/in.h>
#include <poll.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/process.h"
#include "tests/support/directory.h"
#include "tests/support/failure.h"

enum {
	START_ATTEMPTS = 20,
	START_TIMEOUT_MS = 20000,
	ASK_TIMEOUT_S = 10,
	/* A cluster node has a second port for other nodes: this much above the first. */
	CLUSTER_BUS = 10000,
};

/* Other servers speak the protocol too, but have no package where the tests run. */
const char *const redis_server_programs[] = {"redis-server", "valkey-server", NULL};

static const char *chosen;

static bool is_installed(const char *program)
{
	const char *path = getenv("PATH");
	char *copy = strdup(path ? path : "/usr/bin:/bin"), *rest = copy, *dir;
	bool found = strchr(program, '/') && access(program, X_OK) == 0;

	while (!found && (dir = strsep(&rest, ":"))) {
		char file[4096];

		snprintf(file, sizeof(file), "%s/%s", dir, program);
		found = access(file, X_OK) == 0;
	}
	free(copy);
	return found;
}

bool redis_server_choose(const char *program)
{
	chosen = is_installed(program) ? program : NULL;
	return chosen;
}

bool redis_server_is_given(void)
{
	return getenv("REDIS_SERVER");
}

bool redis_server_installed(void)
{
	if (!chosen && redis_server_is_given())
		return redis_server_choose(getenv("REDIS_SERVER"));
	for (size_t i = 0; !chosen && redis_server_programs[i]; i++)
		redis_server_choose(redis_server_programs[i]);
	return chosen;
}

/*
 * Return: `port` if it is free on 127.0.0.1, and otherwise 0. If `port` is 0, any free port is
 * returned.
 */
static int free_port(int port)
{
	struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons((uint16_t)port)};
	socklen_t len = sizeof(address);
	int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
	bool is_free;

	address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
	ck_assert_int_ge(fd, 0);
	is_free = bind(fd, (struct sockaddr *)&address, len) == 0;
	ck_assert_int_eq(getsockname(fd, (struct sockaddr *)&address, &len), 0);
	close(fd);
	return is_free ? ntohs(address.sin_port) : 0;
}

/* A cluster node needs a free second port too, or redis-server ends at once. */
static int free_port_for(const struct redis_server *server)
{
	bool is_node = false;
	int port;

	for (size_t i = 0; i < REDIS_SERVER_ARGS && server->args[i]; i++)
		is_node |= strcmp(server->args[i], "--cluster-enabled") == 0;
	do
		port = free_port(0);
	while (port == 0 || (is_node && (port + CLUSTER_BUS > UINT16_MAX ||
					 free_port(port + CLUSTER_BUS) == 0)));
	return port;
}

static void server_exec(const struct redis_server *server, pid_t parent)
{
	char port[8];
	const char *argv[REDIS_SERVER_ARGS + 32];
	size_t n = 0;
	int null;

	/* Check the parent after prctl(2): a parent that ended before that causes no signal. */
	if (prctl(PR_SET_PDEATHSIG, SIGKILL) != 0 || getppid() != parent)
		_exit(127);
	snprintf(port, sizeof(port), "%d", server->port);
	argv[n++] = chosen;
	if (*server->config) {
		argv[n++] = server->config;
		argv[n++] = "--sentinel";
	}
	if (server->tls) {
		argv[n++] = "--port";
		argv[n++] = "0";
		argv[n++] = "--tls-port";
	} else {
		argv[n++] = "--port";
	}
	argv[n++] = port;
	argv[n++] = "--bind";
	argv[n++] = "127.0.0.1";
	argv[n++] = "--unixsocket";
	argv[n++] = server->path;
	argv[n++] = "--dir";
	argv[n++] = server->dir;
	argv[n++] = "--save";
	argv[n++] = "";
	for (size_t i = 0; i < REDIS_SERVER_ARGS && server->args[i]; i++)
		argv[n++] = server->args[i];
	argv[n] = NULL;
	null = open("/dev/null", O_RDWR);
	dup2(null, STDIN_FILENO);
	dup2(null, STDOUT_FILENO);
	execvp(argv[0], (char **)argv);
	_exit(127);
}

static bool server_has_ended(const struct redis_server *server)
{
	struct process process;

	return !process_read(server->pid, &process) || process.ended;
}

static bool server_is_stopped(const struct redis_server *server)
{
	struct process process;

	return process_read(server->pid, &process) && process.state == 'T';
}

/* Return: whether the process has ended. */
static bool server_reap(struct redis_server *server, bool wait_for_it)
{
	pid_t pid = waitpid(server->pid, NULL, wait_for_it ? 0 : WNOHANG);

	if (pid == 0)
		return false;
	/* The server is no child if the parent of this process started it. The parent reaps it. */
	while (pid < 0 && !server_has_ended(server)) {
		if (!wait_for_it)
			return false;
		poll(NULL, 0, 1);
	}
	server->pid = 0;
	return true;
}

/* Return: true if the server answers, or false if it has ended because its port was taken. */
static bool server_await(struct redis_server *server)
{
	for (int waited_ms = 0; waited_ms < START_TIMEOUT_MS; waited_ms += 5) {
		redisContext *context = redisConnectUnix(server->path);
		redisReply *reply = NULL;
		bool loading = false;

		if (context && !context->err)
			reply = redisCommand(context, "PING");
		if (reply)
			loading = reply->type == REDIS_REPLY_ERROR &&
				  strncmp(reply->str, "LOADING", 7) == 0;
		if (context)
			redisFree(context);
		if (reply) {
			freeReplyObject(reply);
			if (!loading)
				return true;
		}
		if (server_reap(server, false))
			return false;
		poll(NULL, 0, 5);
	}
	ck_abort_msg("redis-server does not answer");
	return false;
}

static bool server_run(struct redis_server *server)
{
	pid_t parent = getpid();

	server->pid = fork();
	ck_assert_int_ge(server->pid, 0);
	if (server->pid == 0)
		server_exec(server, parent);
	return server_await(server);
}

static void server_make_directory(struct redis_server *server)
{
	ck_assert_msg(redis_server_installed(), "there is no redis-server");
	*server = (struct redis_server){.dir = "/tmp/redmutexd-redis-XXXXXX"};
	ck_assert_ptr_nonnull(mkdtemp(server->dir));
	snprintf(server->path, sizeof(server->path), "%s/sock", server->dir);
	snprintf(server->unix_url, sizeof(server->unix_url), "unix://%s", server->path);
}

static void server_start(struct redis_server *server, bool tcp)
{
	/* Another process may take the free port first. Then try another one. */
	for (int attempt = 0; attempt < START_ATTEMPTS; attempt++) {
		server->port = tcp ? free_port_for(server) : 0;
		if (server_run(server)) {
			if (tcp)
				snprintf(server->tcp_url, sizeof(server->tcp_url),
					 "redis://127.0.0.1:%d", server->port);
			return;
		}
	}
	ck_abort_msg("redis-server does not start");
}

static void server_start_with(struct redis_server *server, bool tcp, const char *const *args)
{
	for (size_t i = 0; args && args[i]; i++) {
		ck_assert_uint_lt(i, REDIS_SERVER_ARGS);
		server->args[i] = strdup(args[i]);
	}
	server_start(server, tcp);
}

void redis_server_start(struct redis_server *server, bool tcp, const char *const *args)
{
	server_make_directory(server);
	server_start_with(server, tcp, args);
}

void redis_server_start_tls(struct redis_server *server, const char *const *args)
{
	server_make_directory(server);
	server->tls = true;
	server_start_with(server, true, args);
}

void redis_server_start_sentinel(struct redis_server *server, bool tls, const char *const *args)
{
	int fd;

	server_make_directory(server);
	server->tls = tls;
	/* A sentinel needs a file for its state. */
	snprintf(server->config, sizeof(server->config), "%s/sentinel.conf", server->dir);
	fd = open(server->config, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
	ck_assert_int_ge(fd, 0);
	close(fd);
	server_start_with(server, true, args);
}

void redis_server_hang_up(struct redis_server *server)
{
	if (server->context)
		redisFree(server->context);
	server->context = NULL;
}

void redis_server_kill(struct redis_server *server)
{
	redis_server_hang_up(server);
	if (server->pid) {
		kill(server->pid, SIGKILL);
		server_reap(server, true);
	}
}

void redis_server_stop(struct redis_server *server)
{
	redis_server_kill(server);
	directory_remove(server->dir);
	for (size_t i = 0; i < REDIS_SERVER_ARGS; i++)
		free(server->args[i]);
	*server = (struct redis_server){0};
}

void redis_server_restart(struct redis_server *server)
{
	redis_server_kill(server);
	unlink(server->path);
	ck_assert_msg(server_run(server), "redis-server does not start again");
}

void redis_server_pause(struct redis_server *server)
{
	ck_assert_int_eq(kill(server->pid, SIGSTOP), 0);
	/* Wait until the signal has stopped the process. */
	while (!server_is_stopped(server)) {
		ck_assert(!server_has_ended(server));
		poll(NULL, 0, 1);
	}
}

void redis_server_resume(struct redis_server *server)
{
	ck_assert_int_eq(kill(server->pid, SIGCONT), 0);
}

/* ------------------------------------------------------------------ commands */

/* Return: NULL if the connection was closed, or after a timeout. */
static redisReply *server_command(struct redis_server *server, const char *format, va_list ap)
{
	if (!server->context || server->context->err) {
		struct timeval timeout = {.tv_sec = ASK_TIMEOUT_S};

		redis_server_hang_up(server);
		server->context = redisConnectUnix(server->path);
		ck_assert(server->context && !server->context->err);
		redisSetTimeout(server->context, timeout);
	}
	return redisvCommand(server->context, format, ap);
}

static void print_reply(FILE *out, const redisReply *reply)
{
	switch (reply->type) {
	case REDIS_REPLY_NIL:
		fputs("(nil)", out);
		break;
	case REDIS_REPLY_INTEGER:
		fprintf(out, "%lld", reply->integer);
		break;
	case REDIS_REPLY_ARRAY:
		for (size_t i = 0; i < reply->elements; i++) {
			if (i > 0)
				fputc(' ', out);
			print_reply(out, reply->element[i]);
		}
		break;
	case REDIS_REPLY_ERROR:
		fputs("(error) ", out);
		[[fallthrough]];
	default:
		fwrite(reply->str, 1, (size_t)reply->len, out);
		break;
	}
}

/* Frees the reply. Return: its text, valid until the next call. */
static const char *reply_text(redisReply *reply)
{
	static char *text;
	size_t size;
	FILE *out;

	free(text);
	out = open_memstream(&text, &size);
	print_reply(out, reply);
	fclose(out);
	freeReplyObject(reply);
	return text;
}

const char *redis_server_ask(struct redis_server *server, const char *format, ...)
{
	redisReply *reply = NULL;

	/* A sentinel that changes the role of a server closes all connections to it: try again. */
	for (int i = 0; i < 2 && reply == NULL; i++) {
		va_list ap;

		va_start(ap, format);
		reply = server_command(server, format, ap);
		va_end(ap);
	}
	ck_assert_msg(reply != NULL, "redis-server did not answer '%s'", format);
	return reply_text(reply);
}

const char *redis_server_try(struct redis_server *server, const char *format, ...)
{
	va_list ap;
	redisReply *reply;

	va_start(ap, format);
	reply = server_command(server, format, ap);
	va_end(ap);
	return reply ? reply_text(reply) : NULL;
}

int64_t redis_server_ask_integer(struct redis_server *server, const char *format, ...)
{
	va_list ap;
	redisReply *reply;
	int64_t integer;

	va_start(ap, format);
	reply = server_command(server, format, ap);
	va_end(ap);
	if (reply == NULL) {
		/* A sentinel that changes the role of a server closes all connections to it. */
		va_start(ap, format);
		reply = server_command(server, format, ap);
		va_end(ap);
	}
	ck_assert_msg(reply != NULL, "redis-server did not answer '%s'", format);
	ck_assert_msg(reply->type == REDIS_REPLY_INTEGER, "'%s' did not answer an integer: %s",
		      format, reply->str ? reply->str : "");
	integer = reply->integer;
	freeReplyObject(reply);
	return integer;
}
