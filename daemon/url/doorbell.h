/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_URL_DOORBELL_H
#define REDMUTEXD_URL_DOORBELL_H
/* Restores the daemon's sockets when a job misses them: see url_doorbell_address(). */
#include "url/control.h"

struct doorbell {
	struct control *control;
	int fd; /* -1: a sandbox forbids abstract sockets */
	struct event event;
};

/* @control: after control_start() */
void doorbell_open(struct doorbell *doorbell, struct control *control);
void doorbell_close(struct doorbell *doorbell);

#endif
