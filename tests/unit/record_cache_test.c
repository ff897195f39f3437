/* links: worker/kv/record_cache.c worker/kv/hash.c worker/kv/record.c worker/kv/op.c common/wire.c common/random.c common/buf.c common/mem.c -lxxhash */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "common/random.h"
#include "worker/kv/hash.h"
#include "worker/kv/record_cache.h"

#define RING_BYTES 20000

static uint8_t noise[4096];

/* Each number has a record of its own, of 1 to 2,500 bytes. */
static struct bytes record_of(uint64_t number)
{
	return bytes_of(noise + number % 1000, 1 + number * 37 % 2500);
}

static void a_cache_without_memory_keeps_nothing(void **state)
{
	struct record_cache c = { 0 };
	struct bytes found;

	(void)state;
	record_cache_add(&c, hash_bytes(record_of(1)), record_of(1));
	assert_false(record_cache_find(&c, hash_bytes(record_of(1)), &found));
	record_cache_resize(&c, 100);
	record_cache_add(&c, hash_bytes(record_of(1)), record_of(1));
	assert_false(record_cache_find(&c, hash_bytes(record_of(1)), &found));
}

static void a_record_is_found_whole_or_not_at_all(void **state)
{
	struct record_cache c = { 0 };
	struct random dice = { 1 };
	struct bytes found;
	size_t hits = 0;

	(void)state;
	for (size_t i = 0; i < sizeof(noise); i++)
		noise[i] = (uint8_t)random_next(&dice);
	record_cache_resize(&c, RING_BYTES);
	for (uint64_t n = 40; n < 3000; n++) {
		record_cache_add(&c, hash_bytes(record_of(n)), record_of(n));
		assert_int_equal(
		    record_cache_find(&c, hash_bytes(record_of(n)), &found), record_of(n).size <= 2048);
		for (uint64_t older = n - 40; older <= n; older++) {
			if (!record_cache_find(&c, hash_bytes(record_of(older)), &found))
				continue;
			assert_true(bytes_equal(found, record_of(older)));
			hits++;
		}
	}
	assert_true(hits > 30000);
	record_cache_fini(&c);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_cache_without_memory_keeps_nothing),
		cmocka_unit_test(a_record_is_found_whole_or_not_at_all),
	};

	return cmocka_run_group_tests_name("record_cache", tests, NULL, NULL);
}
