/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_LIB_ENCODE_H
#define REDMUTEX_LIB_ENCODE_H
/* Writes requests to the output. */
#include "client/lib/internal.h"

/* The tags of requests that have no call. */
#define RM_HELLO_TAG "hello"
#define RM_OUTLAST_TAG "outlast" /* its reply is ignored */
#define RM_PROOF_TAG "proof" /* of HELLO resume=yes */
#define RM_JOB_TAG "job"     /* its replies are ignored */

/* Appends a request to the output. Return: 0 or an error. */
int rm_append(struct redmutex *rm, const struct request *request);

/* Appends rm->job_line to the output, if there is one and a connection. */
int rm_send_job(struct redmutex *rm);
/* The same for rm->job_background. */
int rm_send_job_background(struct redmutex *rm);
/* The same for rm->job_pid and rm->job_stopped. */
int rm_send_job_state(struct redmutex *rm);

/* Appends HELLO to the output, in front of the first request. */
int rm_hello(struct redmutex *rm);

/* Appends HELLO resume=yes, if this connection still needs it. */
int rm_ask_for_proof(struct redmutex *rm);

/*
 * Writes the request of a call to the output.
 * @send: false: only validate the request, and leave the output unchanged
 */
int rm_call_write(struct redmutex *rm, struct rm_call *call, bool send);

#endif
