/* SPDX-License-Identifier: MIT */
/* Several daemons on one Redis, with a client at each. */
#include "config.h"

#include "hosts.h"

#include <poll.h>
#include <stdio.h>
#include <string.h>

void hosts_start(struct hosts *hosts, int n, const char *sections)
{
	char conf[4096];
	int len;

	ck_assert_int_le(n, HOSTS_MAX);
	hosts->n = n;
	redis_server_start(&hosts->redis, false, NULL);
	len = snprintf(conf, sizeof(conf), "[defaults]\nurl = %s\n%s", hosts->redis.unix_url,
		       sections);
	ck_assert_int_lt(len, (int)sizeof(conf));
	for (int i = 0; i < n; i++) {
		hosts->daemons[i] = daemon_spawn("", conf);
		hosts->clients[i] = client_connect(hosts->daemons[i]);
	}
}

void hosts_stop(struct hosts *hosts)
{
	const char *keys;

	for (int i = 0; i < hosts->n; i++) {
		client_close(hosts->clients[i]);
		ck_assert_int_eq(daemon_stop(hosts->daemons[i]), 0);
	}
	keys = redis_server_ask(
		&hosts->redis, "EVAL %s 0",
		"local left = {} for _, key in ipairs(redis.call('KEYS', '*')) do "
		"if not key:find(':fence$') and not key:find(':host%-queue$') and "
		"not (key:find(':host%-queue:') and redis.call('PTTL', key) > 0) then"
		" left[#left + 1] = key end end "
		"return table.concat(left, ' ')");
	ck_assert_msg(!*keys, "the daemons have left behind: %s", keys);
	redis_server_stop(&hosts->redis);
}

int hosts_poll(struct hosts *hosts, int timeout_ms)
{
	struct pollfd fds[HOSTS_MAX];

	for (int i = 0; i < hosts->n; i++) {
		const struct client *client = hosts->clients[i];

		fds[i] = (struct pollfd){.fd = client->fd, .events = POLLIN};
		if (memchr(client->bytes + client->at, '\n', client->len))
			return i;
	}
	if (poll(fds, (nfds_t)hosts->n, timeout_ms) <= 0)
		return -1;
	for (int i = 0; i < hosts->n; i++) {
		if (fds[i].revents)
			return i;
	}
	return -1;
}

int hosts_await_any(struct hosts *hosts)
{
	const int i = hosts_poll(hosts, HARNESS_WAIT_MS);

	ck_assert_msg(i >= 0, "timed out waiting for a reply on any host");
	return i;
}
