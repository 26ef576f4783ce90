/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_LIB_NESTING_H
#define REDMUTEX_LIB_NESTING_H
/* Tells the daemon which locks a request comes from inside of. The daemon decides the rest. */
#include "client/lib/internal.h"

constexpr int RM_PARENTS_SIZE = PROTO_PARENTS_MAX * (PROTO_TOKEN_LEN + 1);

/* Adds parent=, nest= and job= to a complete request. @parents: room for it */
void rm_nesting_add(const struct rm_call *call, struct request *request,
		    char parents[RM_PARENTS_SIZE]);

/* Names this process in job= if necessary. The request is appended next. */
void rm_nesting_name_job(struct redmutex *rm, struct request *request);

#endif
