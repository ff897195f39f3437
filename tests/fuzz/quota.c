#include <assert.h>

#include "tests/common/mem_table.h"
#include "tests/common/quota_recount.h"
#include "tests/fuzz/common/fuzz.h"
#include "worker/kv/quota/quota_use.h"

/*
 * Quotas on short prefixes, and writes under them, a few bytes for each step. Whatever they are, each use equals a recount, no write
 * makes a counted quota grow beyond its limit, and a refusal changes no key. A write raises the alarm only from nine tenths on.
 */
#define ENTRIES_MAX 200
#define QUOTAS_MAX 32 /* the texts below, and the state quota */

static const uint8_t zeros[UINT8_MAX];

/* One of the 31 texts of up to four letters a and b. Valid until the next call. */
static struct bytes draw_text(struct bytes *input, bool may_be_empty)
{
	static uint8_t text[4];
	const unsigned choice = fuzz_byte(input);
	const size_t size = choice % 5;

	for (size_t i = 0; i < sizeof(text); i++)
		text[i] = (choice >> (4 + i) & 1) != 0 ? 'b' : 'a';
	return bytes_of(text, size == 0 && !may_be_empty ? 1 : size);
}

static uint64_t draw_limit(struct bytes *input)
{
	const unsigned choice = fuzz_byte(input);

	return choice >= 200 ? KV_UNLIMITED : choice;
}

static void draw_quota_step(struct bytes *input, unsigned choice, struct buf *steps)
{
	struct kv_quota limits = { .max_bytes = draw_limit(input) };
	struct kv_step step = { .kind = STEP_SET_QUOTA, .limit = 1 + (choice / 16 % 3) };
	struct buf value = { 0 };

	limits.max_keys = draw_limit(input);
	kv_quota_put(&value, &limits);
	if (choice % 8 < 3) {
		step.key = draw_text(input, true);
		step.value = buf_bytes(&value);
	} else if (choice % 8 == 3) {
		step = (struct kv_step){ .kind = STEP_DELETE_QUOTA, .key = draw_text(input, true) };
	} else if (choice % 8 == 4) {
		step = (struct kv_step){ .kind = STEP_SET_ALARM, .limit = limits.max_bytes == 0 };
	} else {
		step.kind = STEP_COUNT_QUOTAS;
		step.flags = KV_EXTENDED;
		step.number = limits.max_bytes == KV_UNLIMITED ? 0 : limits.max_bytes / 50 * 100;
	}
	kv_step_put(steps, &step);
	buf_free(&value);
}

static void draw_key_steps(struct bytes *input, unsigned choice, struct buf *steps)
{
	for (unsigned i = 0; i <= choice % 4; i++) {
		const unsigned size = fuzz_byte(input);

		if (size < 192)
			kv_put_step(
			    steps, draw_text(input, false), bytes_of(zeros, size / 4), bytes_text(""));
		else
			kv_step_put(
			    steps, &(struct kv_step){ .kind = size < 240 ? STEP_DELETE : STEP_DELETE_RANGE,
				       .key = draw_text(input, false) });
	}
}

static enum err apply_steps(struct kv *kv, struct kv_changes *changes, struct bytes steps)
{
	const uint64_t index = kv_meta(kv)->applied_index + 1;
	struct buf txn = { 0 };
	struct buf command = { 0 };
	struct buf out = { 0 };
	struct kv_result result;
	struct reader reader;

	kv_txn_put(&txn, &(struct kv_txn){ .steps = steps });
	kv_command_put(&command, &(struct kv_command){ .txn = buf_bytes(&txn) });
	assert(kv_apply_command(kv, index, 0, buf_bytes(&command), changes, &out) == ERR_OK);
	assert(kv_write_changes(kv, 1, index, 0, changes) == ERR_OK);
	reader = reader_of(buf_bytes(&out));
	assert(kv_result_get(&reader, &result));
	buf_free(&txn);
	buf_free(&command);
	buf_free(&out);
	return (enum err)result.error;
}

static void write_keys(struct kv *kv, struct kv_changes *changes, struct bytes steps)
{
	const struct kv_meta meta = *kv_meta(kv);
	struct kv_quota before[QUOTAS_MAX] = { 0 };
	enum err e;

	for (size_t i = 0; i < meta.quotas.count; i++)
		before[i] = kv_quota_at(kv, i);
	e = apply_steps(kv, changes, steps);
	assert(e == ERR_OK || (e == ERR_QUOTA && kv_meta(kv)->revision == meta.revision));
	if (kv_meta(kv)->quotas.alarm && !meta.quotas.alarm)
		assert(e == ERR_QUOTA && meta.quotas.state_bytes > 0 &&
		       10 * before[0].used_bytes >= 9 * meta.quotas.state_bytes);
	for (size_t i = 0; i < meta.quotas.count; i++) {
		const struct kv_quota after = kv_quota_at(kv, i);

		assert(after.counting || after.used_bytes <= before[i].used_bytes ||
		       (after.used_bytes <= after.max_bytes && (after.number != 0 || !meta.quotas.alarm)));
		assert(after.counting || after.used_keys <= before[i].used_keys ||
		       after.used_keys <= after.max_keys);
	}
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct bytes input = bytes_of(data, size);
	struct kv_changes *changes = kv_changes_new();
	struct table *table = mem_table_new();
	struct buf steps = { 0 };
	struct kv *kv;

	assert(kv_open(&kv, table) == ERR_OK);
	assert(kv_apply_members(kv, 1, bytes_text("members"), FEATURE_LEVEL_MOST, changes) == ERR_OK);
	assert(kv_write_changes(kv, 1, 1, 0, changes) == ERR_OK);
	for (int i = 0; i < ENTRIES_MAX && input.size > 0; i++) {
		const unsigned choice = fuzz_byte(&input);

		buf_clear(&steps);
		if (choice == UINT8_MAX) {
			assert(kv_commit(kv) == ERR_OK);
			kv_close(kv);
			assert(kv_open(&kv, table) == ERR_OK);
		} else if (choice < 96) {
			draw_quota_step(&input, choice, &steps);
			assert(apply_steps(kv, changes, buf_bytes(&steps)) != ERR_BAD_REQUEST);
		} else {
			draw_key_steps(&input, choice, &steps);
			write_keys(kv, changes, buf_bytes(&steps));
		}
		assert(quota_use_is_recounted(kv));
	}
	buf_free(&steps);
	kv_close(kv);
	kv_changes_free(changes);
	mem_table_free(table);
	return 0;
}
