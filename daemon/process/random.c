/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "process/random.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "util/alloc.h"
#include "util/keyed_hash.h"
#include "util/log.h"

constexpr int BLOCK_SIZE = 256; /* getrandom(2) fills up to this many bytes despite signals */

/* Random bytes, taken from the kernel in blocks. */
struct random {
	struct entropy entropy;
	unsigned char block[BLOCK_SIZE];
	size_t left;
};

/* Since glibc 2.41, getrandom() keeps its next bytes in memory, which a snapshot would copy. */
static void read_kernel(void *buf, size_t size)
{
	if (syscall(SYS_getrandom, buf, size, 0) != (long)size) {
		log_error("getrandom: %s", strerror(errno));
		abort();
	}
}

static void random_fill(struct entropy *entropy, void *buf, size_t size)
{
	struct random *random = container_of(entropy, struct random, entropy);
	unsigned char *out = buf;

	while (size > 0) {
		size_t n;

		if (random->left == 0) {
			read_kernel(random->block, sizeof(random->block));
			random->left = sizeof(random->block);
		}
		n = size < random->left ? size : random->left;
		memcpy(out, random->block + sizeof(random->block) - random->left, n);
		memset(random->block + sizeof(random->block) - random->left, 0, n);
		random->left -= n;
		out += n;
		size -= n;
	}
}

struct entropy *kernel_entropy(void)
{
	static struct random random = {.entropy = {.fill = random_fill}};

	return &random.entropy;
}

static void fresh_fill(struct entropy *, void *buf, size_t size)
{
	for (size_t at = 0; at < size; at += BLOCK_SIZE)
		read_kernel((char *)buf + at, size - at < BLOCK_SIZE ? size - at : BLOCK_SIZE);
}

struct entropy *fresh_entropy(void)
{
	static struct entropy entropy = {.fill = fresh_fill};

	return &entropy;
}

void seed_hashes(void)
{
	unsigned char key[KEYED_HASH_KEY];

	random_fill(kernel_entropy(), key, sizeof(key));
	keyed_hash_seed(key);
	explicit_bzero(key, sizeof(key));
}
