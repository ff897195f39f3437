#include <assert.h>
#include <string.h>

#include "tests/common/mem_table.h"
#include "tests/fuzz/common/fuzz.h"
#include "worker/kv/history/backfill.h"
#include "worker/kv/state.h"

/*
 * What another member sends for a backfill. The input is a list of results, for a window whose base is 9. Whatever is taken makes
 * a sound segment that ends there, and each of its revisions can be read.
 */
#define BASE 9

static const struct window_owner owner = { 7, 8 };

struct kept_file {
	struct window_reader reader;
	struct buf content;
};

static bool append_kept(void *arg, struct bytes more)
{
	buf_append(arg, more);
	return true;
}

static enum err read_kept(struct window_reader *reader, uint64_t base, uint64_t offset, void *to, size_t size)
{
	const struct buf *content = &((struct kept_file *)reader)->content;

	(void)base;
	assert(offset + size <= content->size);
	memcpy(to, content->data + offset, size);
	return ERR_OK;
}

static void adopt_and_read(struct kv *kv)
{
	struct kept_file file = { .reader = { .read = read_kept } };
	struct segment_draft draft = { 0 };
	struct segment *s;
	bool can;

	backfill_draft(kv, &draft);
	s = segment_write(&draft, owner, (struct segment_sink){ append_kept, &file.content });
	assert(s != NULL && s->summary.base >= 1 && s->summary.last == BASE);
	assert(backfill_can_adopt(kv, &can) == ERR_OK && can);
	window_set_reader(kv->window, &file.reader);
	backfill_adopt(kv, s);
	for (uint64_t revision = draft.base + 1; revision <= BASE; revision++) {
		struct bytes changes = window_at(kv->window, revision).changes;

		assert(changes.size > 0 && !row_is_stub(window_first_change(changes).old_record));
		assert(window_revision_at(kv->window, window_wall_ms(kv->window, revision)) <= BASE);
	}
	segment_draft_clear(&draft);
	buf_free(&file.content);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const struct backfill_limits limits = { .disk_bytes = UINT64_MAX };
	struct bytes input = bytes_of(data, size);
	struct table *t = mem_table_new();
	struct window_position from;
	enum backfill_need need;
	enum err e = ERR_OK;
	struct kv *kv;

	assert(kv_open(&kv, t) == ERR_OK);
	window_reset(kv->window, BASE);
	window_set_limit(kv->window, UINT64_MAX);
	while (e == ERR_OK && input.size > 0) {
		assert(backfill_plan(kv, &limits, &need, &from) == ERR_OK);
		e = backfill_add(kv, &limits, fuzz_next(&input));
	}
	assert(e == ERR_OK || e == ERR_BAD_REQUEST);
	backfill_seal(kv);
	assert(kv_commit(kv) == ERR_OK);
	if (backfill_has_draft(kv))
		adopt_and_read(kv);
	kv_close(kv);
	mem_table_free(t);
	return 0;
}
