/* SPDX-License-Identifier: MIT */
/* Copies structs from and to the caller, who may have been built with another redmutex.h. */
#include "config.h"

#include "client/lib/structs.h"

#include <string.h>

bool rm_struct_in(void *ours, size_t known, const void *given, size_t least)
{
	size_t size;

	memcpy(&size, given, sizeof(size));
	if (size < least)
		return false;
	for (size_t i = known; i < size; i++)
		if (((const char *)given)[i] != 0)
			return false;
	memcpy(ours, given, size < known ? size : known);
	memcpy(ours, &known, sizeof(known));
	return true;
}

bool rm_acquire_options(const struct redmutex_acquire_options *given,
			struct redmutex_acquire_options *options)
{
	return rm_struct_in(options, sizeof(*options), given,
			    rm_size_upto(struct redmutex_acquire_options, note));
}

void rm_struct_out(void *given, const void *ours, size_t known)
{
	size_t size;

	memcpy(&size, given, sizeof(size));
	memcpy(given, ours, size < known ? size : known);
	memcpy(given, &size, sizeof(size));
}
