#include <inttypes.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
/* cmocka wants these before it. */
#include <cmocka.h>

#include "tests/common/kv_apart.h"
#include "tests/common/mem_table.h"
#include "worker/kv/hash.h"
#include "worker/kv/scrub.h"
#include "worker/kv/state.h"
#include "worker/kv/values/value_frame.h"
#include "worker/store/value_dir.h"
#include "worker/store/value_file.h"

#define STEPS_MAX 100000

static void renew_files(struct apart *a, struct table *t)
{
	value_dir_free(a->files);
	a->files = value_dir_new(&(struct value_dir_options){
	    fake_disk_of(a->disk), "state", a->value_bytes_least, a->file_bytes });
	mem_table_set_value_files(t, a->files);
}

void apart_begin(struct apart *a, size_t value_bytes_least, uint32_t file_bytes)
{
	struct table *t = mem_table_new();

	*a = (struct apart){
		.disk = fake_disk_new(), .value_bytes_least = value_bytes_least, .file_bytes = file_bytes
	};
	assert_int_equal(disk_make_dir(fake_disk_of(a->disk), "state"), ERR_OK);
	assert_int_equal(disk_sync_dir(fake_disk_of(a->disk), ""), ERR_OK);
	renew_files(a, t);
	drive_start(&a->d, t);
}

void apart_start(struct apart *a, size_t value_bytes_least, uint32_t file_bytes)
{
	apart_begin(a, value_bytes_least, file_bytes);
	drive_raise(&a->d, FEATURE_LEVEL_VALUE_FILES);
}

void apart_stop(struct apart *a)
{
	drive_stop(&a->d);
	mem_table_free(a->d.table);
	value_dir_free(a->files);
	fake_disk_free(a->disk);
	buf_free(&a->removable);
}

enum err apart_reopen(struct apart *a)
{
	kv_close(a->d.kv);
	mem_table_take_back(a->d.table);
	buf_clear(&a->removable);
	renew_files(a, a->d.table);
	return kv_open(&a->d.kv, a->d.table);
}

/* --- keys --- */

struct bytes apart_value(uint64_t seed, size_t size)
{
	static struct buf value;
	struct random r = { seed };

	buf_clear(&value);
	while (value.size < size)
		wire_put_u64(&value, random_next(&r));
	return bytes_of(value.data, size);
}

const struct kv_result *apart_write(struct drive *d, struct kv_step step)
{
	struct buf steps = { 0 };

	kv_step_put(&steps, &step);
	drive_write(d, bytes_text(""), NULL, &steps, NULL);
	buf_free(&steps);
	return &d->result;
}

uint64_t apart_put(struct drive *d, const char *key, uint64_t seed, size_t size)
{
	struct kv_step put = { .kind = STEP_PUT, .key = bytes_text(key), .value = apart_value(seed, size) };

	assert_int_equal(apart_write(d, put)->error, ERR_OK);
	return d->result.revision;
}

enum err apart_read(struct drive *d, struct kv_step step)
{
	struct buf steps = { 0 };
	struct reader r;
	enum err e;

	kv_step_put(&steps, &step);
	buf_clear(&d->txn);
	kv_txn_put(&d->txn, &(struct kv_txn){ .steps = buf_bytes(&steps) });
	buf_free(&steps);
	buf_clear(&d->out);
	if ((e = kv_read(d->kv, d->caller, buf_bytes(&d->txn), &d->out)) != ERR_OK)
		return e;
	r = reader_of(buf_bytes(&d->out));
	assert_true(kv_result_get(&r, &d->result));
	return (enum err)d->result.error;
}

void apart_expect(struct drive *d, const char *key, uint64_t revision, struct bytes value)
{
	struct kv_step get = { .kind = STEP_GET,
		.key = bytes_text(key),
		.flags = revision == 0 ? 0 : KV_REVISION,
		.revision = revision };
	struct kv_record record;
	struct reader r;

	assert_int_equal(apart_read(d, get), ERR_OK);
	r = reader_of(drive_step(&d->result, 0).records);
	assert_true(kv_record_get(&r, &record));
	assert_true(bytes_equal(record.value, value));
}

struct stub apart_stub(struct apart *a, const char *key)
{
	struct buf row = { 0 };
	struct stub stub;

	assert_int_equal(table_get(a->d.kv->table, TABLE_KEYS, bytes_text(key), &row), ERR_OK);
	assert_int_equal(stub_get(buf_bytes(&row), &stub), ERR_OK);
	buf_free(&row);
	stub.head = bytes_text("");
	return stub;
}

/* --- files --- */

const char *apart_path(uint64_t file)
{
	static char path[32];

	snprintf(path, sizeof(path), "state/values.%016" PRIx64, file);
	return path;
}

bool apart_has_file(struct apart *a, uint64_t file)
{
	return fake_disk_file(a->disk, apart_path(file)).size > 0;
}

const struct ledger *apart_ledger(const struct apart *a)
{
	return &a->d.kv->values.ledger;
}

enum err apart_step(struct apart *a, struct collector_limits limits)
{
	return collector_step(a->d.kv, &limits, &a->removable, &a->progress);
}

enum err apart_remove(struct apart *a)
{
	enum err e = a->removable.size == 0 ? ERR_OK : table_flush(a->d.table);

	for (struct reader r = reader_of(buf_bytes(&a->removable)); e == ERR_OK && r.left > 0;)
		e = a->files->ops->remove(a->files, wire_get_u64(&r));
	buf_clear(&a->removable);
	return e;
}

uint64_t apart_collect(struct apart *a, struct collector_limits limits)
{
	uint64_t moved = 0;
	unsigned steps = 0;

	do {
		assert_true(++steps < STEPS_MAX);
		assert_int_equal(apart_step(a, limits), ERR_OK);
		assert_int_equal(kv_commit(a->d.kv), ERR_OK);
		assert_int_equal(apart_remove(a), ERR_OK);
		moved += a->progress.moved_bytes;
	} while (a->progress.more || a->progress.waits);
	return moved;
}

enum err apart_scrub(struct apart *a)
{
	struct scrub_progress progress;
	unsigned steps = 0;
	enum err e;

	while ((e = scrub_step(a->d.kv, 3000, &progress)) == ERR_OK && !progress.done)
		assert_true(++steps < STEPS_MAX);
	return e;
}

struct audit {
	struct apart *apart;
	uint64_t *live; /* for each file of the ledger */
	size_t names;
};

static bool audit_row(void *arg, struct bytes key, struct bytes row)
{
	struct audit *audit = arg;
	struct values *v = &audit->apart->d.kv->values;
	struct stub stub;

	if (!row_is_stub(row))
		return true;
	assert_int_equal(stub_get(row, &stub), ERR_OK);
	assert_non_null(ledger_find(&v->ledger, stub.place.file));
	audit->live[ledger_find(&v->ledger, stub.place.file) - v->ledger.files] +=
	    VALUE_FRAME_HEAD_BYTES + key.size + stub.place.size;
	assert_int_equal(values_load(v, key, &row), ERR_OK);
	assert_true(hash_equal(hash_share(TABLE_KEYS, key, row), stub.share));
	return true;
}

static void audit_name(void *arg, const char *name)
{
	((struct audit *)arg)->names += value_file_is_name(name);
}

void apart_check(struct apart *a)
{
	const struct ledger *l = apart_ledger(a);
	struct audit audit = { a, xcalloc(l->count + 1, sizeof(uint64_t)), 0 };
	uint64_t size = 0;

	assert_int_equal(kv_commit(a->d.kv), ERR_OK);
	drive_check_hash(&a->d);
	assert_int_equal(table_scan(a->d.table, TABLE_KEYS, bytes_text(""), audit_row, &audit), ERR_OK);
	for (size_t i = 0; i < l->count; i++) {
		assert_int_equal(l->files[i].now.live, audit.live[i]);
		assert_int_equal(
		    l->files[i].now.size, fake_disk_file(a->disk, apart_path(l->files[i].number)).size);
		size += l->files[i].now.size;
	}
	free(audit.live);
	assert_int_equal(l->size, size);
	assert_int_equal(disk_list(fake_disk_of(a->disk), "state", audit_name, &audit), ERR_OK);
	assert_int_equal(audit.names, l->count);
	assert_int_equal(apart_scrub(a), ERR_OK);
}
