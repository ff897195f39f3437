#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "worker/peer/hello.h"

#define MINE 111
#define MY_BOOT 11

static const struct row {
	const char *what;
	uint16_t least, most; /* theirs; this node speaks 3 to 5 */
	uint64_t my_cluster, cluster;
	uint64_t incarnation, start, boot;
	struct hello_known known;
	enum hello_verdict verdict;
} rows[] = {
	{ "never heard before", 3, 5, 7, 7, 222, 1, 22, { .start = 0 }, HELLO_WELCOME },
	{ "the same life again", 3, 5, 7, 7, 222, 4, 22, { .start = 4, .boot = 22 }, HELLO_WELCOME },
	{ "started anew", 3, 5, 7, 7, 222, 5, 23, { .start = 4, .boot = 22 }, HELLO_WELCOME },

	{ "just touching from below", 1, 3, 7, 7, 222, 1, 22, { .start = 0 }, HELLO_WELCOME },
	{ "just touching from above", 5, 9, 7, 7, 222, 1, 22, { .start = 0 }, HELLO_WELCOME },
	{ "too old", 1, 2, 7, 7, 222, 1, 22, { .start = 0 }, HELLO_VERSION },
	{ "too new", 6, 9, 7, 7, 222, 1, 22, { .start = 0 }, HELLO_VERSION },
	{ "versions reversed", 5, 3, 7, 7, 222, 1, 22, { .start = 0 }, HELLO_MALFORMED },

	{ "m12: another cluster", 3, 5, 7, 8, 222, 1, 22, { .start = 0 }, HELLO_FOREIGN },
	{ "an unformed node", 3, 5, 7, 0, 222, 1, 22, { .start = 0 }, HELLO_WELCOME },
	{ "to an unformed node", 3, 5, 0, 8, 222, 1, 22, { .start = 0 }, HELLO_WELCOME },
	{ "both unformed", 3, 5, 0, 0, 222, 1, 22, { .start = 0 }, HELLO_WELCOME },

	{ "oneself", 3, 5, 7, 7, MINE, 9, MY_BOOT, { .start = 0 }, HELLO_SELF },
	{ "no incarnation", 3, 5, 7, 7, 0, 1, 22, { .start = 0 }, HELLO_MALFORMED },

	{ "d13: a copy of this node", 3, 5, 7, 7, MINE, 9, 22, { .start = 0 }, HELLO_COPY },
	{ "d13: same start, other boot", 3, 5, 7, 7, 222, 4, 23, { .start = 4, .boot = 22 }, HELLO_COPY },
	{ "d13: lower start", 3, 5, 7, 7, 222, 3, 22, { .start = 4, .boot = 22 }, HELLO_OLD },
	{ "a later start while the one before is connected", 3, 5, 7, 7, 222, 99, 23,
	    { 4, 22, 0, 0, true, false }, HELLO_RIVAL },
	{ "a later start when it is not", 3, 5, 7, 7, 222, 99, 23, { 4, 22, 0, 0, false, true },
	    HELLO_WELCOME },
	{ "the one before, back", 3, 5, 7, 7, 222, 4, 22, { 99, 23, 4, 22, false, false }, HELLO_WELCOME },
	{ "it is not, while the later one is connected", 3, 5, 7, 7, 222, 4, 22,
	    { 99, 23, 4, 22, false, true }, HELLO_OLD },
	{ "d13: a copy of the one before", 3, 5, 7, 7, 222, 4, 24, { 99, 23, 4, 22, false, false },
	    HELLO_OLD },
	{ "d13: an older copy of it", 3, 5, 7, 7, 222, 3, 22, { 99, 23, 4, 22, false, false }, HELLO_OLD },
	{ "d13: lower start, other boot", 3, 5, 7, 7, 222, 3, 23, { .start = 4, .boot = 22 }, HELLO_OLD },
};

static void only_the_previous_release_is_welcome_and_any_probe(void **state)
{
	const struct peer_hello mine = { 1, 2, .cluster = 7, .incarnation = MINE };
	struct peer_hello theirs = { 1, 1, .cluster = 7, .incarnation = 222, .start = 1,
		.id = bytes_text("n2") };
	const struct hello_known unknown = { 0 };

	(void)state;
	assert_int_equal(hello_check(&mine, &theirs, unknown), HELLO_WELCOME);
	theirs.peer = bytes_text("n2:1");
	for (theirs.level = 0; theirs.level <= FEATURE_LEVEL_MOST + 1; theirs.level++)
		assert_int_equal(hello_check(&mine, &theirs, unknown),
		    theirs.level < FEATURE_LEVEL_PREVIOUS ? HELLO_TOO_OLD : HELLO_WELCOME);
	assert_true(hello_verdict_shared(HELLO_TOO_OLD));
	/* A lone founder must still hear the late call of its old cluster. */
	theirs.level = 0;
	theirs.cluster = 8;
	assert_int_equal(hello_check(&mine, &theirs, unknown), HELLO_FOREIGN);
}

static void d13_m12_who_is_welcome(void **state)
{
	(void)state;
	for (const struct row *r = rows; r < rows + countof(rows); r++) {
		struct peer_hello mine = {
			.version_least = 3,
			.version_most = 5,
			.cluster = r->my_cluster,
			.incarnation = MINE,
			.start = 9,
			.boot = MY_BOOT,
			.id = bytes_text("n1"),
		};
		struct peer_hello theirs = {
			.version_least = r->least,
			.version_most = r->most,
			.cluster = r->cluster,
			.incarnation = r->incarnation,
			.start = r->start,
			.boot = r->boot,
			.id = bytes_text("n2"),
		};
		enum hello_verdict v = hello_check(&mine, &theirs, r->known);

		if (v != r->verdict)
			fail_msg("%s: it %s", r->what, hello_verdict_text(v));
		theirs.id = (struct bytes){ 0 };
		assert_int_equal(hello_check(&mine, &theirs, r->known), HELLO_MALFORMED);
	}
}

/* The bytes are a promise to nodes of other builds. */
static void golden_bytes(void **state)
{
	static const uint8_t golden[] = {
		1, 0, 2, 0, /* versions */
		3, 0, 0, 0, 0, 0, 0, 0, 4, 0, 0, 0, 0, 0, 0, 0, /* cluster, incarnation */
		5, 0, 0, 0, 0, 0, 0, 0, 6, 0, 0, 0, 0, 0, 0, 0, /* start, boot */
		7, 0, 0, 0, 0, 0, 0, 0, 8, 0, 0, 0, 0, 0, 0, 0, /* last position */
		2, 0, 0, 0, 'n', '1', 3, 0, 0, 0, 'h', ':', '1', 4, 0, 0, 0, 'h', 't', 't', 'p', 3, 0, 0, 0,
		'1', '.', '0', /* texts */
		6, 0, 0, 0, 'n', '1', '=', 'h', ':', '1', /* list */
		9, 0, 0, 0, 0, 0, 0, 0, 1, /* visits, removed */
		10, 0, /* level */
		3, 0, 0, 0, 'g', ':', '2', /* dialed */
		11, 0, 0, 0, 0, 0, 0, 0, 12, 0, 0, 0, 0, 0, 0, 0, /* opened at */
		13, 0, 0, 0, 0, 0, 0, 0, 14, 0, 0, 0, 0, 0, 0, 0, 15, 0, 0, 0, 0, 0, 0, 0, /* forgot */
		16, 0, 0, 0, 0, 0, 0, 0, /* copied */
		1, 0, 0, 0, 'p', 1, 0, 0, 0, 'c', /* URLs */
		17, 0, 0, 0, 0, 0, 0, 0, /* founds */
		1, 1, /* damaged, tells_spare */
		1, 0, /* reverses, reversed */
		18, 0, 0, 0, 0, 0, 0, 0, /* listed_cluster */
		1, /* keeps_disputes */
		4, 0, 0, 0, 'r', 'o', 'l', 'l', /* roll */
		1, /* takes_vitals */
		19, 0, 0, 0, 0, 0, 0, 0, /* stands_for */
		20, 0, 0, 0, 0, 0, 0, 0, 21, 0, 0, 0, 0, 0, 0, 0, /* base */
		22, 0, 0, 0, 0, 0, 0, 0, /* parent */
		1, /* refuses_unvouched */
		8, /* priority_plus_one */
		1, 0, 0, 0, 'z' /* zone */
	};
	struct peer_hello h = { 1, 2, 3, 4, 5, 6, 7, 8, bytes_text("n1"), bytes_text("h:1"),
		bytes_text("http"), bytes_text("1.0"), bytes_text("n1=h:1"), 9, 1, 10, bytes_text("g:2"), 11,
		12, 13, 14, 15, 16, bytes_text("p"), bytes_text("c"), 17, 1, 1, 1, 0, 18, 1,
		bytes_text("roll"), 1, 19, 20, 21, 22, 1, 8, bytes_text("z") };
	struct buf b = { 0 };

	(void)state;
	peer_hello_put(&b, &h);
	assert_int_equal(b.size, sizeof(golden));
	assert_memory_equal(b.data, golden, sizeof(golden));
	buf_free(&b);
}

static void texts_and_counters_have_limits(void **state)
{
	const struct peer_hello mine = { .incarnation = MINE };
	const struct peer_hello good = {
		.incarnation = 222, .start = 1, .id = bytes_text("n2"), .level = FEATURE_LEVEL_MOST
	};
	const struct hello_known unknown = { .start = 0 };
	struct peer_hello h;
	struct bytes *texts[] = { &h.id, &h.peer, &h.http, &h.build, &h.dialed, &h.peer_urls, &h.client_urls,
		&h.zone };
	uint64_t *counters[] = { &h.start, &h.last_term, &h.last_index, &h.opened_term, &h.opened_index,
		&h.forgot_term, &h.forgot_index };
	char text[PEER_TEXT_BYTES_MAX + 1];

	(void)state;
	memset(text, 'x', sizeof(text));
	for (size_t i = 0; i < countof(texts); i++) {
		h = good;
		*texts[i] = bytes_of(text, PEER_TEXT_BYTES_MAX);
		assert_int_equal(hello_check(&mine, &h, unknown), HELLO_WELCOME);
		texts[i]->size++;
		assert_int_equal(hello_check(&mine, &h, unknown), HELLO_MALFORMED);
		*texts[i] = bytes_of("n2\0x", 4);
		assert_int_equal(hello_check(&mine, &h, unknown), HELLO_MALFORMED);
	}
	h = good;
	for (h.roll = bytes_of(text, 0); h.roll.size <= 8; h.roll.size++)
		assert_int_equal(
		    hello_check(&mine, &h, unknown), h.roll.size % 4 == 0 ? HELLO_WELCOME : HELLO_MALFORMED);
	h.roll.size = PEER_TEXT_BYTES_MAX + 4;
	assert_int_equal(hello_check(&mine, &h, unknown), HELLO_MALFORMED);
	for (size_t i = 0; i < countof(counters); i++) {
		h = good;
		*counters[i] = UINT64_MAX - 1;
		assert_int_equal(hello_check(&mine, &h, unknown), HELLO_MALFORMED);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(d13_m12_who_is_welcome),
		cmocka_unit_test(only_the_previous_release_is_welcome_and_any_probe),
		cmocka_unit_test(golden_bytes),
		cmocka_unit_test(texts_and_counters_have_limits),
	};

	return cmocka_run_group_tests_name("hello", tests, NULL, NULL);
}
