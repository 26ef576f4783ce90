/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_TESTS_REDIS_SERVER_H
#define REDMUTEXD_TESTS_REDIS_SERVER_H
/*
 * Starts real redis-servers in temporary directories. They end with the test's process. Any failure
 * of these functions fails the test.
 */
#include <stdint.h>
#include <sys/types.h>

struct redisContext;

enum { REDIS_SERVER_ARGS = 32 };

struct redis_server {
	pid_t pid;	   /* 0: it does not run */
	char dir[40];	   /* the temporary directory */
	char path[64];	   /* the Unix socket */
	char unix_url[80]; /* unix:///... */
	int port;	   /* on 127.0.0.1; 0: none */
	char tcp_url[40];  /* redis://127.0.0.1:PORT; "": no port */
	bool tls;	   /* the port uses TLS */
	char config[64];   /* the configuration file; "": none */
	char *args[REDIS_SERVER_ARGS];
	struct redisContext *context; /* the connection of redis_server_ask() */
};

/*
 * Programs that the tests can use, up to NULL. The tests use the one that was chosen, else
 * $REDIS_SERVER, else the first of these that is installed.
 */
extern const char *const redis_server_programs[];
/* Chooses the program for all further servers. Return: whether it is installed. */
bool redis_server_choose(const char *program);
/* Is REDIS_SERVER set in the environment? */
bool redis_server_is_given(void);

/* Is any program installed? If not, tests that need one are skipped. */
bool redis_server_installed(void);

/*
 * redis_server_start - start a server, and wait until it answers
 * @tcp: listen on a free port of 127.0.0.1 too
 * @args: further arguments, such as {"--requirepass", "secret", NULL}; NULL: none
 */
void redis_server_start(struct redis_server *server, bool tcp, const char *const *args);
/* Starts a sentinel, on a free port of 127.0.0.1. It does not watch any server yet. */
void redis_server_start_sentinel(struct redis_server *server, bool tls, const char *const *args);
/* Starts a server whose port uses TLS, with the certificates in @args. Its Unix socket does not. */
void redis_server_start_tls(struct redis_server *server, const char *const *args);
/* Ends the server, if it runs, and removes its directory. */
void redis_server_stop(struct redis_server *server);

/* Kills the server with SIGKILL. Its data are lost. */
void redis_server_kill(struct redis_server *server);
/* Starts the server again, on the same socket and port. If it still runs, it is killed first. */
void redis_server_restart(struct redis_server *server);
/*
 * Stops the process with SIGSTOP. Clients can still connect and send commands, but get no answers
 * until redis_server_resume().
 */
void redis_server_pause(struct redis_server *server);
void redis_server_resume(struct redis_server *server);

/*
 * redis_server_ask - send a command, as redisCommand(3) does
 *
 * Return: the answer as text, valid until the next call. Strings are unchanged, integers become
 * digits, nil "(nil)", and errors "(error) ...". The members of an array are separated by spaces.
 */
const char *redis_server_ask(struct redis_server *server, const char *format, ...);
/* Like redis_server_ask(), but returns NULL if the connection is closed meanwhile. */
const char *redis_server_try(struct redis_server *server, const char *format, ...);
/* Closes the connection of redis_server_ask(). The next command opens another one. */
void redis_server_hang_up(struct redis_server *server);
/* Like redis_server_ask(), but the answer has to be an integer. */
int64_t redis_server_ask_integer(struct redis_server *server, const char *format, ...);

#endif
