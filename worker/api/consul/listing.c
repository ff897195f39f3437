#include "worker/api/consul/listing.h"

#include <sys/param.h>

#include "worker/api/consul/json.h"

void listing_reset(struct listing *l)
{
	buf_free(&l->after);
	buf_free(&l->json);
	l->revision = l->index = 0;
	l->count = 0;
	l->filtered = false;
	l->depth = 0;
}

void listing_ask(const struct listing *l, enum read_level level, struct operation *op)
{
	bool first = l->revision == 0, folders = l->separator.size > 0;

	op->kind = REQUEST_READ;
	/* The past is the same on every node, so later pages need no round with the leader. */
	op->level = first ? level : LEVEL_STALE;
	operation_begin_steps(op);
	kv_step_put(
	    &op->txn, &(struct kv_step){ .kind = folders ? STEP_LIST_FOLDER : STEP_RANGE,
			  .key = l->prefix,
			  .value = l->separator,
			  .after = buf_bytes(&l->after),
			  .flags = (uint8_t)((l->keys_only ? KV_KEYS_ONLY : 0) | (first ? 0 : KV_REVISION)),
			  .revision = l->revision });
	/* The pages show when their keys were written, but neither deletions nor the keys inside a folder. */
	if (first)
		kv_step_put(&op->txn, &(struct kv_step){ .kind = STEP_LAST_CHANGE,
					  .key = l->prefix,
					  .limit = folders ? LISTING_INDEX_KEYS_MAX : 0 });
	operation_end(op);
}

static void put_listed_record(struct listing *l, const struct kv_record *record, struct buf *to)
{
	buf_append_text(to, l->count++ == 0 ? "[" : ",");
	if (l->keys_only)
		consul_put_string(to, record->key);
	else
		consul_put_entry(to, record);
}

static void take_listed_page(struct listing *l, const struct kv_step_result *page, struct buf *to)
{
	struct kv_record record;

	for (struct reader r = reader_of(page->records); r.left > 0 && kv_record_get(&r, &record);) {
		/* A page of the past may end at a key that did not exist then. */
		if (record.version != 0 || kv_record_is_folder(&record))
			put_listed_record(l, &record, to);
		if (record.version != 0 && l->separator.size == 0)
			l->index = MAX(l->index, record.modify);
		if (r.left == 0 && page->more != 0) {
			buf_clear(&l->after);
			buf_append(&l->after, record.key);
		}
	}
	if (page->more == 0)
		buf_append_text(to, l->count == 0 ? "[]" : "]");
}

bool listing_take(struct listing *l, const struct kv_result *result)
{
	struct reader steps = reader_of(result->steps);
	struct kv_step_result page, change;
	struct buf compact = { 0 };

	kv_step_result_get(&steps, &page);
	if (l->revision == 0) {
		kv_step_result_get(&steps, &change);
		l->revision = result->revision;
		l->index = change.count;
	}
	l->filtered |= page.partial;
	take_listed_page(l, &page, l->pretty ? &compact : &l->json);
	consul_put_indented(&l->json, buf_bytes(&compact), &l->depth);
	if (l->pretty && page.more == 0)
		buf_append_text(&l->json, "\n");
	buf_free(&compact);
	return page.more == 0;
}
