/* SPDX-License-Identifier: MIT */
/*
 * Runs a fuzzing target without libFuzzer: with all inputs of a directory, and with random
 * mutations of them. The same seed makes the same mutations.
 *
 *	fuzz_x SEED RUNS DIRECTORY
 */
#include "config.h"

#ifndef WITH_LIBFUZZER
#include "fuzz.h"

#include <dirent.h>
#include <err.h>
#include <limits.h>
#include <string.h>

#include "tests/support/splitmix.h"

enum { INPUT_MAX = 4096, INPUTS_MAX = 1024, MUTATIONS_MAX = 6 };

struct input {
	uint8_t *bytes;
	size_t len;
};

static struct input inputs[INPUTS_MAX];
static size_t n_inputs;
static uint64_t state;

static size_t below(size_t n)
{
	return (size_t)(splitmix_next(&state) % n);
}

/* Copies the input to a block of its size, so that a sanitizer notices reads behind it. */
static void run(const uint8_t *bytes, size_t len)
{
	uint8_t *exact = malloc(len > 0 ? len : 1);

	if (exact == NULL)
		err(EXIT_FAILURE, "malloc");
	memcpy(exact, bytes, len);
	LLVMFuzzerTestOneInput(exact, len);
	free(exact);
}

static void read_inputs(const char *directory)
{
	struct dirent **entries;
	int n = scandir(directory, &entries, NULL, alphasort); /* sorted, so that a seed repeats */

	if (n < 0)
		err(EXIT_FAILURE, "%s", directory);
	for (int i = 0; i < n; i++) {
		struct input *input = &inputs[n_inputs];
		char path[PATH_MAX];
		FILE *file;

		snprintf(path, sizeof(path), "%s/%s", directory, entries[i]->d_name);
		if (entries[i]->d_name[0] != '.' && n_inputs < INPUTS_MAX) {
			file = fopen(path, "rb");
			input->bytes = malloc(INPUT_MAX);
			if (file == NULL || input->bytes == NULL)
				err(EXIT_FAILURE, "%s", path);
			input->len = fread(input->bytes, 1, INPUT_MAX, file);
			fclose(file);
			n_inputs++;
		}
		free(entries[i]);
	}
	free(entries);
}

/* Inserts a part of `from` at a random position. Return: the new length. */
static size_t splice(uint8_t *to, size_t len, const struct input *from)
{
	size_t at = below(len + 1);
	size_t start = from->len > 0 ? below(from->len) : 0;
	size_t n = from->len > start ? 1 + below(from->len - start) : 0;

	if (n > INPUT_MAX - len)
		n = INPUT_MAX - len;
	memmove(to + at + n, to + at, len - at);
	memcpy(to + at, from->bytes + start, n);
	return len + n;
}

static size_t mutate(uint8_t *bytes, size_t len)
{
	static const char special[] = " \r\n@=%\0\x7f\xff*:/0";
	size_t at, n;

	switch (below(6)) {
	case 0: /* change a bit */
		if (len > 0)
			bytes[below(len)] ^= (uint8_t)(1u << below(8));
		return len;
	case 1: /* set a byte that has a meaning */
		if (len > 0)
			bytes[below(len)] = (uint8_t)special[below(sizeof(special))];
		return len;
	case 2: /* remove some bytes */
		if (len == 0)
			return 0;
		at = below(len);
		n = 1 + below(len - at);
		memmove(bytes + at, bytes + at + n, len - at - n);
		return len - n;
	case 3: /* repeat a byte, perhaps beyond a limit */
		if (len == 0 || len == INPUT_MAX)
			return len;
		at = below(len);
		n = 1 + below(len < 64 ? 300 : INPUT_MAX - len);
		if (n > INPUT_MAX - len)
			n = INPUT_MAX - len;
		memmove(bytes + at + n, bytes + at, len - at);
		memset(bytes + at, bytes[at + n], n);
		return len + n;
	default:
		return splice(bytes, len, &inputs[below(n_inputs)]);
	}
}

int main(int argc, char **argv)
{
	uint8_t bytes[INPUT_MAX];
	unsigned long runs;

	if (argc != 4)
		errx(EXIT_FAILURE, "usage: %s SEED RUNS DIRECTORY", argv[0]);
	state = strtoull(argv[1], NULL, 10);
	runs = strtoul(argv[2], NULL, 10);
	read_inputs(argv[3]);
	if (n_inputs == 0)
		errx(EXIT_FAILURE, "%s holds no inputs", argv[3]);

	for (size_t i = 0; i < n_inputs; i++)
		run(inputs[i].bytes, inputs[i].len);
	for (unsigned long i = 0; i < runs; i++) {
		const struct input *input = &inputs[below(n_inputs)];
		size_t len = input->len;

		memcpy(bytes, input->bytes, len);
		for (size_t n = 1 + below(MUTATIONS_MAX); n > 0; n--)
			len = mutate(bytes, len);
		run(bytes, len);
	}
	for (size_t i = 0; i < n_inputs; i++)
		free(inputs[i].bytes);
	printf("%zu inputs and %lu mutations of them\n", n_inputs, runs);
	return EXIT_SUCCESS;
}
#endif
