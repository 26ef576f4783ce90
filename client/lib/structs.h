/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_LIB_STRUCTS_H
#define REDMUTEX_LIB_STRUCTS_H
/* Copies structs from and to the caller, who may have been built with another redmutex.h. */
#include "client/lib/internal.h"

/*
 * Copies a struct of options, which begins with its size, over the defaults in `ours`.
 * @known: the size of the struct in this version; the caller's may be shorter or longer
 * @least: the size that the struct had in the first version
 *
 * Return: false if `given` is shorter than @least, or sets a field that this version does not know.
 */
bool rm_struct_in(void *ours, size_t known, const void *given, size_t least);

/* The size of a struct in the version in which `field` was its last one. */
#define rm_size_upto(type, field) (offsetof(type, field) + sizeof(((type *)0)->field))
/* A copy of the options of an ACQUIRE. Return: as rm_struct_in(). */
bool rm_acquire_options(const struct redmutex_acquire_options *given,
			struct redmutex_acquire_options *options);

/* Copies a struct to the caller, whose version of it may be shorter. */
void rm_struct_out(void *given, const void *ours, size_t known);

#endif
