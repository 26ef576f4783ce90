/* SPDX-License-Identifier: MIT */
/* Decimal numbers. */
#include "config.h"

#include "proto/number.h"

#include <stdckdint.h>
#include <string.h>

bool number_parse(struct span word, int64_t min, int64_t max, int64_t *out)
{
	int64_t number = 0;

	if (word.len == 0)
		return false;
	for (size_t i = 0; i < word.len; i++) {
		int digit = word.at[i] - '0';

		if (digit < 0 || digit > 9 || ckd_mul(&number, number, 10) ||
		    ckd_add(&number, number, digit))
			return false;
	}
	if (number < min || number > max)
		return false;
	*out = number;
	return true;
}

/* Two digits at a time: an upgrade writes millions of numbers while its clients wait. */
size_t number_print(int64_t number, char out[NUMBER_LEN_MAX])
{
	static const char pairs[] = "00010203040506070809"
				    "10111213141516171819"
				    "20212223242526272829"
				    "30313233343536373839"
				    "40414243444546474849"
				    "50515253545556575859"
				    "60616263646566676869"
				    "70717273747576777879"
				    "80818283848586878889"
				    "90919293949596979899";
	uint64_t rest = number < 0 ? -(uint64_t)number : (uint64_t)number;
	char text[NUMBER_LEN_MAX], *const end = text + sizeof(text), *at = end;

	/* Most numbers have one or two digits: they are the lengths of words in Redis commands. */
	if (number >= 0 && number < 100) {
		const size_t len = number < 10 ? 1 : 2;

		memcpy(out, &pairs[2 * number] + 2 - len, len);
		return len;
	}
	for (; rest >= 10; rest /= 100) {
		at -= 2;
		memcpy(at, &pairs[2 * (rest % 100)], 2);
	}
	if (rest > 0 || at == end)
		*--at = (char)('0' + rest);
	if (number < 0)
		*--at = '-';
	memcpy(out, at, (size_t)(end - at));
	return (size_t)(end - at);
}
