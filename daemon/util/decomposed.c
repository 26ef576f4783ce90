/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "util/decomposed.h"

#include <string.h>

#include "proto/basics.h"
#include "proto/name.h"

enum { FIRST_MARK = 0x300 };

/* Each combining mark, and the characters with which Unicode's form NFC joins it. */
static const struct {
	long mark;
	const char *bases;
} accents[] = {
	{0x300, "AEINOUWYaeinouwy¨ÂÊÔÜâêôüĂăĒēŌōƠơƯưΑΕΗΙΟ"
		"ΥΩαεηιουωϊϋЕИеиἀἁἈἉἐἑἘἙἠἡἨἩἰἱἸἹὀὁὈὉὐὑὙὠὡ"
		"ὨὩᾀᾁᾈᾉᾐᾑᾘᾙᾠᾡᾨᾩᾳ᾿ῃῳ῾"},
	{0x301, "ACEGIKLMNOPRSUWYZacegiklmnoprsuwyz¨ÂÅÆÇÊ"
		"ÏÔÕØÜâåæçêïôõøüĂăĒēŌōŨũƠơƯưΑΕΗΙΟΥΩαεηιου"
		"ωϊϋϒГКгкἀἁἈἉἐἑἘἙἠἡἨἩἰἱἸἹὀὁὈὉὐὑὙὠὡὨὩᾀᾁᾈᾉᾐ"
		"ᾑᾘᾙᾠᾡᾨᾩᾳ᾿ῃῳ῾"},
	{0x302, "ACEGHIJOSUWYZaceghijosuwyzẠạẸẹỌọ"},
	{0x303, "AEINOUVYaeinouvyÂÊÔâêôĂăƠơƯư"},
	{0x304, "AEGIOUYaegiouyÄÆÕÖÜäæõöüǪǫȦȧȮȯΑΙΥαιυИУиу"
		"ḶḷṚṛ"},
	{0x306, "AEGIOUaegiouȨȩΑΙΥαιυАЕЖИУаежиуẠạ"},
	{0x307, "ABCDEFGHIMNOPRSTWXYZabcdefghmnoprstwxyzŚ"
		"śŠšſṢṣ"},
	{0x308, "AEHIOUWXYaehiotuwxyÕõŪūΙΥιυϒІАЕЖЗИОУЧЫЭа"
		"ежзиоучыэіӘәӨө"},
	{0x309, "AEIOUYaeiouyÂÊÔâêôĂăƠơƯư"},
	{0x30a, "AUauwy"},
	{0x30b, "OUouУу"},
	{0x30c, "ACDEGHIKLNORSTUZacdeghijklnorstuzÜüƷʒ"},
	{0x30f, "AEIORUaeioruѴѵ"},
	{0x311, "AEIORUaeioru"},
	{0x313, "ΑΕΗΙΟΩαεηιορυωᾳᾼῃῌῳῼ"},
	{0x314, "ΑΕΗΙΟΡΥΩαεηιορυωᾳᾼῃῌῳῼ"},
	{0x31b, "OUouÒÓÕÙÚòóõùúŨũỌọỎỏỤụỦủ"},
	{0x323, "ABDEHIKLMNORSTUVWYZabdehiklmnorstuvwyzÂÊ"
		"ÔâêôĂăƠơƯưṠṡ"},
	{0x324, "Uu"},
	{0x325, "Aa"},
	{0x326, "STst"},
	{0x327, "CDEGHKLNRSTcdeghklnrstĆćĔĕ"},
	{0x328, "AEIOUaeiouŌō"},
	{0x32d, "DELNTUdelntu"},
	{0x32e, "Hh"},
	{0x330, "EIUeiu"},
	{0x331, "BDKLNRTZbdhklnrtz"},
	{0x338, "<=>←→↔⇐⇒⇔∃∈∋∣∥∼≃≅≈≍≡≤≥≲≳≶≷≺≻≼≽⊂⊃⊆⊇⊑⊒⊢⊨⊩⊫"
		"⊲⊳⊴⊵"},
	{0x342, "¨αηιυωϊϋἀἁἈἉἠἡἨἩἰἱἸἹὐὑὙὠὡὨὩᾀᾁᾈᾉᾐᾑᾘᾙᾠᾡᾨᾩᾳ"
		"᾿ῃῳ῾"},
	{0x345, "ΑΗΩάήαηωώἀἁἂἃἄἅἆἇἈἉἊἋἌἍἎἏἠἡἢἣἤἥἦἧἨἩἪἫἬἭἮ"
		"ἯὠὡὢὣὤὥὦὧὨὩὪὫὬὭὮὯὰὴὼᾶῆῶ"},
	{0x3099, "うかきくけこさしすせそたちつてとはひふへ"
		 "ほゝウカキクケコサシスセソタチツテトハヒ"
		 "フヘホワヰヱヲヽ"},
	{0x309a, "はひふへほハヒフヘホ"},
};

/* A Hangul syllable is a consonant and a vowel, and then perhaps a final consonant. */
static bool joins_in_hangul(long first, long second)
{
	enum { FIRST_SYLLABLE = 0xac00, LAST_SYLLABLE = 0xd7a3, N_ENDINGS = 28 };
	const bool is_vowel = second >= 0x1161 && second <= 0x1175;
	const bool is_final = second >= 0x11a8 && second <= 0x11c2;

	if (is_vowel)
		return first >= 0x1100 && first <= 0x1112;
	if (!is_final || first < FIRST_SYLLABLE || first > LAST_SYLLABLE)
		return false;
	return (first - FIRST_SYLLABLE) % N_ENDINGS == 0; /* it has no final consonant yet */
}

static bool joins_as_accent(struct span base, long mark)
{
	for (size_t i = 0; i < ARRAY_SIZE(accents); i++) {
		const char *bases = accents[i].bases;

		if (accents[i].mark == mark)
			return memmem(bases, strlen(bases), base.at, base.len) != NULL;
	}
	return false;
}

bool decomposed_find(const char *name, long pair[2])
{
	struct span previous = {name, 0};
	long first = 0;

	while (*name != '\0') {
		long second = (unsigned char)*name;
		const size_t len = second < 0x80 ? 1 : utf8_read(name, &second);
		const bool may_join = previous.len > 0 && second >= FIRST_MARK;

		if (len == 0)
			return false;
		if (may_join &&
		    (joins_as_accent(previous, second) || joins_in_hangul(first, second))) {
			pair[0] = first;
			pair[1] = second;
			return true;
		}
		previous = (struct span){name, len};
		first = second;
		name += len;
	}
	return false;
}
