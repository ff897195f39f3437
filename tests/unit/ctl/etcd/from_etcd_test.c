/* A copy of etcd is its state at one revision, whatever happens meanwhile. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "ctl/etcd/pieces.h"
#include "ctl/etcd/transfer.h"
#include "tests/common/mem_table.h"
#include "tests/unit/ctl/etcd/fake_etcd.h"
#include "worker/kv/image/image.h"
#include "worker/kv/lease/leases.h"

#define SEEDS 300
#define MANY_KEYS 100000

enum key_shape { SHAPE_DECIMAL, SHAPE_RANDOM, SHAPE_PATHS, SHAPE_EDGES, SHAPES };

static void start_etcd(uint64_t seed, enum key_shape shape, size_t count)
{
	struct buf *keys = xcalloc(count, sizeof(*keys));
	struct random r = { seed };

	for (size_t i = 0; i < count; i++) {
		if (shape == SHAPE_DECIMAL)
			buf_printf(&keys[i], "a/long/way/to/the/key-%08zu", i);
		else if (shape == SHAPE_RANDOM)
			wire_put_u64(&keys[i], random_next(&r));
		else if (shape == SHAPE_PATHS)
			buf_printf(&keys[i], "/registry/%s/team-%zu/web-%zx", i % 5 ? "pods" : "secrets",
			    i % 700, i);
		for (size_t n = i + 2; shape == SHAPE_EDGES && n > 1; n /= 2)
			wire_put_u8(&keys[i], n % 2 ? 0xff : 0);
	}
	fake_etcd_start(seed, keys, count);
}

/* --- the transfer --- */

static void on_image_piece(void *load, struct bytes piece)
{
	assert_int_equal(image_load_frames(load, piece), ERR_OK);
}

static bool has_row(struct table *t, struct row row, struct buf *record)
{
	struct buf key = { 0 };
	enum err e;

	row_put_key(&key, row);
	buf_clear(record);
	e = table_get(t, TABLE_LEASES, buf_bytes(&key), record);
	buf_free(&key);
	return e == ERR_OK;
}

static void check_key(struct table *t, struct bytes key, const struct fake_record *wanted)
{
	struct buf row = { 0 };
	struct record r;

	assert_int_equal(table_get(t, TABLE_KEYS, key, &row), wanted->version > 0 ? ERR_OK : ERR_NOT_FOUND);
	if (wanted->version > 0) {
		assert_int_equal(record_get(buf_bytes(&row), &r), ERR_OK);
		assert_int_equal(r.create, wanted->create);
		assert_int_equal(r.modify, wanted->modify);
		assert_int_equal(r.version, wanted->version);
		assert_int_equal(r.lease, wanted->lease);
		assert_true(bytes_equal(r.value, fake_etcd_value(wanted)));
		assert_true(r.lease == 0 || has_row(t, lease_row(r.lease), &row));
	}
	for (uint64_t id = 1; id <= FAKE_LEASES; id++)
		assert_int_equal(
		    has_row(t, (struct row){ ROW_ATTACHED, id, key }, &row), (uint64_t)wanted->lease == id);
	buf_free(&row);
}

static void check_image(struct builder *b, int64_t revision)
{
	struct table *t = mem_table_new();
	struct image_load *load = image_load_begin(t, FEATURE_LEVEL_MOST);
	struct fake_record *state = fake_etcd_at(revision);
	struct lease_record lease;
	struct image_head head;
	struct buf row = { 0 };

	assert_int_equal(builder_write(b, 77, (uint64_t)revision, on_image_piece, load), ERR_OK);
	assert_int_equal(image_load_end(load), ERR_OK);
	assert_true(image_load_head(load, &head));
	assert_true(head.revision == (uint64_t)revision && head.cluster == 77 &&
		    head.level == FEATURE_LEVEL_SHORT_REVISIONS);
	for (size_t key = 0; key < fake.key_count; key++)
		check_key(t, buf_bytes(&fake.keys[key]), &state[key]);
	assert_true(has_row(t, lease_row(FAKE_LEASES), &row));
	assert_int_equal(lease_record_get(buf_bytes(&row), &lease), ERR_OK);
	assert_int_equal(lease.ttl_ms, 1000 * fake_etcd_ttl_s(FAKE_LEASES));
	assert_true(lease.until_ms != 0 && lease.written != 0);
	free(state);
	buf_free(&row);
	image_load_free(load);
	mem_table_free(t);
}

static bool transfer_once(void)
{
	struct etcd_client *calls = etcd_client_new(), *watches = etcd_client_new();
	struct table *table = mem_table_new();
	struct builder *b = builder_new(table);
	struct transfer t = transfer_begin(calls, watches, b);
	enum transfer_result result;
	int64_t stopped_at;

	while ((result = transfer_scan(&t)) == TRANSFER_MORE)
		;
	for (uint64_t turns = random_below(&fake.random, 4); turns > 0 && result != TRANSFER_LOST; turns--)
		result = transfer_follow(&t, span_ms(0));
	stopped_at = fake.revision;
	if (result != TRANSFER_LOST && (result = transfer_finish(&t)) == TRANSFER_DONE) {
		assert_true(t.copy.revision >= stopped_at);
		check_image(b, t.copy.revision);
	}
	transfer_end(&t);
	builder_free(b);
	mem_table_free(table);
	etcd_client_free(calls);
	etcd_client_free(watches);
	return result == TRANSFER_DONE;
}

static unsigned count_transfers(unsigned compactions)
{
	unsigned done = 0;

	for (uint64_t seed = 1; seed <= SEEDS; seed++) {
		start_etcd(seed, (enum key_shape)(seed % SHAPES), 30);
		fake.writes = 35;
		fake.failures = 10;
		fake.compactions = compactions;
		done += transfer_once();
		fake_etcd_stop();
	}
	return done;
}

static void writes_and_failures_do_not_change_the_copy(void **state)
{
	(void)state;
	assert_int_equal(count_transfers(0), SEEDS);
}

static void a_compaction_gives_a_right_copy_or_none(void **state)
{
	(void)state;
	assert_in_range(count_transfers(4), SEEDS / 10, SEEDS - SEEDS / 10);
}

/* --- pages --- */

static bool on_scanned(void *arg, const Etcd__KeyValue *record)
{
	size_t *next = arg;

	assert_true(*next < fake.key_count);
	assert_true(
	    bytes_equal(bytes_of(record->key.data, record->key.len), buf_bytes(&fake.keys[(*next)++])));
	return true;
}

static void scan_all(void)
{
	struct etcd_client *s = etcd_client_new();
	struct key_scan scan = key_scan_begin(s, 0);
	size_t next = 0;

	while (key_scan_page(&scan, on_scanned, &next) == SCAN_MORE)
		;
	assert_int_equal(next, fake.key_count);
	key_scan_end(&scan);
	etcd_client_free(s);
}

/* Pages without an end would have it count each key 25 times. */
static void etcd_counts_each_key_a_few_times(void **state)
{
	(void)state;
	for (enum key_shape shape = 0; shape < SHAPES; shape++) {
		start_etcd(1, shape, MANY_KEYS);
		scan_all();
		print_message("shape %d: %lu pages, %lu counted\n", shape, fake.pages, fake.counted);
		assert_in_range(fake.counted, MANY_KEYS, 15 * MANY_KEYS);
		assert_in_range(fake.pages, 1, MANY_KEYS / 100);
		fake_etcd_stop();
	}
}

static void large_values_come_in_short_pages(void **state)
{
	(void)state;
	start_etcd(1, SHAPE_DECIMAL, 500);
	fake.value_bytes = (size_t)KV_VALUE_BYTES_MAX;
	scan_all();
	assert_in_range(fake.page_bytes_most, 1, 24 << 20);
	fake_etcd_stop();
}

static void large_values_after_small_ones_do_not_stop_the_scan(void **state)
{
	struct etcd_client *s;
	struct key_scan scan;
	size_t next = 0;

	(void)state;
	start_etcd(1, SHAPE_DECIMAL, 6000);
	fake.short_keys = 3500;
	fake.value_bytes = (size_t)KV_VALUE_BYTES_MAX;
	fake.page_bytes_limit = 64 << 20;
	scan = key_scan_begin(s = etcd_client_new(), 0);
	while (key_scan_page(&scan, on_scanned, &next) == SCAN_MORE)
		assert_in_range(fake.pages, 1, fake.key_count);
	assert_int_equal(next, fake.key_count);
	assert_in_range(fake.page_bytes_most, fake.page_bytes_limit, 1 << 30);
	key_scan_end(&scan);
	etcd_client_free(s);
	fake_etcd_stop();
}

/* --- pieces --- */

static enum pieces_result cut_once(struct bytes input)
{
	struct pieces p = { 0 };
	struct piece piece;
	enum pieces_result result;

	pieces_add(&p, input);
	result = pieces_next(&p, &piece);
	pieces_free(&p);
	return result;
}

static void a_long_message_comes_in_whole_fields(void **state)
{
	const size_t field_bytes = 1003, fields = 1000;
	struct buf message = { 0 };
	struct pieces p = { 0 };
	struct piece piece = { 0 };
	size_t taken = 0;

	(void)state;
	wire_put_u8(&message, 0);
	wire_put_u32(&message, __builtin_bswap32((uint32_t)(fields * field_bytes)));
	for (size_t i = 0; i < fields; i++)
		memcpy(buf_extend(&message, field_bytes), (uint8_t[]){ 0x12, 0xe8, 0x07 }, 3);
	for (size_t at = 0; at < message.size; at += 15) {
		assert_false(piece.last);
		pieces_add(&p, bytes_of(message.data + at, 15));
		for (; pieces_next(&p, &piece) == PIECES_READ; taken += piece.fields.size)
			assert_int_equal(piece.fields.size % field_bytes, 0);
		assert_in_range(p.in.size, 1, 2 * PIECE_BYTES);
		assert_int_equal(pieces_are_done(&p), piece.last);
	}
	assert_true(piece.last && taken == fields * field_bytes);
	pieces_free(&p);
	buf_free(&message);
	assert_int_equal(cut_once(bytes_of("\0\0\0\0\0", 5)), PIECES_READ);
	assert_int_equal(cut_once(bytes_of("\1\0\0\0\0", 5)), PIECES_MALFORMED);
	assert_int_equal(cut_once(bytes_of("\0\0\0\0\3\22\2a", 8)), PIECES_MALFORMED);
	assert_int_equal(cut_once(bytes_of("\0\0\0\0\4\22\2a", 8)), PIECES_INCOMPLETE);
	assert_int_equal(cut_once(bytes_of("\0\0\0\0\5\22\377\377\377\177", 10)), PIECES_TOO_LARGE);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(writes_and_failures_do_not_change_the_copy),
		cmocka_unit_test(a_compaction_gives_a_right_copy_or_none),
		cmocka_unit_test(etcd_counts_each_key_a_few_times),
		cmocka_unit_test(large_values_come_in_short_pages),
		cmocka_unit_test(large_values_after_small_ones_do_not_stop_the_scan),
		cmocka_unit_test(a_long_message_comes_in_whole_fields),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
