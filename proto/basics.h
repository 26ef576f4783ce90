/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_PROTO_BASICS_H
#define REDMUTEX_PROTO_BASICS_H
/* Small helpers. They are in the lowest layer so that the whole tree can use them. */

#define ARRAY_SIZE(array) (sizeof(array) / sizeof(*(array)))

#endif
