/* SPDX-License-Identifier: MIT */
/* The hash function for names that clients choose. */
#include "config.h"

#include <check.h>
#include <string.h>

#include "proto/basics.h"
#include "tests/support/suite.h"
#include "util/keyed_hash.h"

/* Known results of SipHash-1-3. */
START_TEST(hash_matches_its_test_vectors)
{
	static const struct {
		const char *text;
		uint64_t hash;
	} with_zeros[] = {
		{"a", UINT64_C(0x407448d2b89b1813)},
		{"order-1", UINT64_C(0x0ff06e4ff914f1b3)},
		{"12345678", UINT64_C(0x3489982430560a87)},
		{"red_mutex_lock:nightly", UINT64_C(0xa1b38a0e955e5079)},
	};
	unsigned char key[KEYED_HASH_KEY];

	for (size_t i = 0; i < ARRAY_SIZE(with_zeros); i++)
		ck_assert_uint_eq(keyed_hash(with_zeros[i].text, strlen(with_zeros[i].text)),
				  with_zeros[i].hash);
	for (size_t i = 0; i < sizeof(key); i++)
		key[i] = (unsigned char)i;
	keyed_hash_seed(key);
	ck_assert_uint_eq(keyed_hash("", 0), UINT64_C(0xabac0158050fc4dc));
}
END_TEST

struct entry {
	int number;
	UT_hash_handle hh;
};

START_TEST(tables_use_the_hash)
{
	static const unsigned char key[KEYED_HASH_KEY + 1] = "another key here";
	struct entry *table = NULL, entry = {.number = 7};
	unsigned before;

	HASH_ADD_INT(table, number, &entry);
	before = entry.hh.hashv;
	ck_assert_uint_eq(before, (unsigned)keyed_hash(&entry.number, sizeof(entry.number)));
	HASH_DEL(table, &entry);
	keyed_hash_seed(key);
	HASH_ADD_INT(table, number, &entry);
	ck_assert_uint_ne(entry.hh.hashv, before);
	HASH_DEL(table, &entry);
}
END_TEST

int main(void)
{
	Suite *suite = suite_create("util_hash");
	TCase *tcase = tcase_create("hash");

	tcase_add_test(tcase, hash_matches_its_test_vectors);
	tcase_add_test(tcase, tables_use_the_hash);
	suite_add_tcase(suite, tcase);
	return suite_run(suite);
}
