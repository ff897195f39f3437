#include <assert.h>

#include "tests/common/fake_disk.h"
#include "tests/common/mem_table.h"
#include "tests/fuzz/common/fuzz.h"
#include "worker/kv/values/collector.h"
#include "worker/kv/hash.h"
#include "worker/kv/scrub.h"
#include "worker/kv/state.h"
#include "worker/store/value_dir.h"

/*
 * A state whose value files, ledger and stubs may be anything. The input is a list: the head of the ledger, its records of the
 * files 1 and 2, these files, and the rows of the keys a, b, c and so on. Nothing but damage is ever reported, a value is given
 * only with the hash of its stub, and the collector comes to an end and harms no value.
 */
#define FILES 2
#define KEYS 8
#define STEPS_MAX 100000

static void expect_ok_or_damage(enum err e)
{
	assert(e == ERR_OK || e == ERR_DAMAGED || e == ERR_VERSION);
}

static void put_unless_empty(struct table *t, enum kv_table table, struct bytes key, struct bytes record)
{
	if (record.size > 0)
		assert(table_put(t, table, key, record) == ERR_OK);
}

static void check_stub(struct bytes row)
{
	struct buf again = { 0 };
	struct stub a, b;

	if (stub_get(row, &a) != ERR_OK)
		return;
	stub_put(&again, &a);
	assert(stub_get(buf_bytes(&again), &b) == ERR_OK);
	assert(
	    a.place.file == b.place.file && a.place.offset == b.place.offset && a.place.size == b.place.size);
	assert(hash_equal(a.share, b.share) && bytes_equal(a.head, b.head));
	buf_free(&again);
}

static void fill(struct table *t, struct fake_disk *disk, struct bytes input)
{
	char path[] = "state/values.000000000000000N";
	uint8_t key[14] = "values";

	put_unless_empty(t, TABLE_META, bytes_text("values"), fuzz_next(&input));
	for (key[13] = 1; key[13] <= FILES; key[13]++)
		put_unless_empty(t, TABLE_META, bytes_of(key, sizeof(key)), fuzz_next(&input));
	for (int file = 1; file <= FILES; file++) {
		path[sizeof(path) - 2] = (char)('0' + file);
		fake_disk_put(disk, path, fuzz_next(&input));
	}
	for (key[0] = 'a'; key[0] < 'a' + KEYS; key[0]++) {
		struct bytes row = fuzz_next(&input);

		check_stub(row);
		put_unless_empty(t, TABLE_KEYS, bytes_of(key, 1), row);
	}
	assert(table_commit(t) == ERR_OK);
}

/* Returns a bit for each key whose stub leads to its record. */
static unsigned load_all(struct kv *kv)
{
	struct buf row = { 0 };
	unsigned sound = 0;

	for (unsigned i = 0; i < KEYS; i++) {
		uint8_t name = (uint8_t)('a' + i);
		struct bytes key = bytes_of(&name, 1), record;
		struct stub stub;
		enum err e;

		buf_clear(&row);
		if (table_get(kv->table, TABLE_KEYS, key, &row) != ERR_OK || !row_is_stub(buf_bytes(&row)))
			continue;
		record = buf_bytes(&row);
		expect_ok_or_damage(e = values_load(&kv->values, key, &record));
		if (e != ERR_OK)
			continue;
		assert(stub_get(buf_bytes(&row), &stub) == ERR_OK &&
		       record.size == row_record_bytes(buf_bytes(&row)));
		assert(hash_equal(hash_share(TABLE_KEYS, key, record), stub.share));
		sound |= 1U << i;
	}
	buf_free(&row);
	return sound;
}

static void scrub(struct kv *kv)
{
	struct scrub_progress progress;
	enum err e;

	for (int steps = 0; (e = scrub_step(kv, 50, &progress)) == ERR_OK && !progress.done; steps++)
		assert(steps < STEPS_MAX);
	expect_ok_or_damage(e);
}

static void collect(struct kv *kv)
{
	const struct collector_limits limits = { .bytes = 50, .room = UINT64_MAX, .pressed = true };
	struct collector_progress progress;
	struct buf removable = { 0 };
	enum err e;

	for (int steps = 0;
	    (e = collector_step(kv, &limits, &removable, &progress)) == ERR_OK && progress.more; steps++)
		assert(steps < STEPS_MAX);
	expect_ok_or_damage(e);
	buf_free(&removable);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct fake_disk *disk = fake_disk_new();
	struct value_files *files =
	    value_dir_new(&(struct value_dir_options){ fake_disk_of(disk), "state", 4, 100 });
	struct table *t = mem_table_new();
	struct kv *kv;

	assert(disk_make_dir(fake_disk_of(disk), "state") == ERR_OK);
	mem_table_set_value_files(t, files);
	fill(t, disk, bytes_of(data, size));
	expect_ok_or_damage(kv_open(&kv, t));
	if (kv != NULL) {
		unsigned sound = load_all(kv);

		scrub(kv);
		collect(kv);
		assert((sound & ~load_all(kv)) == 0);
	}
	kv_close(kv);
	mem_table_free(t);
	value_dir_free(files);
	fake_disk_free(disk);
	return 0;
}
