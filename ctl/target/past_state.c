#include "ctl/target/past_state.h"

#include <inttypes.h>

#include "ctl/io/output.h"
#include "worker/kv/record.h"

void past_state_load(struct target_reading *r, const char *url, const char *point)
{
	struct playback *p = &r->playback;
	struct restore_plan plan = { 0 };
	struct kv_meta meta;
	enum err e;

	reading_open(r, url);
	p->goal = reading_goal(r, "--to", point);
	reading_require(r, restore_plan_make(&plan, p));
	for (;;) {
		reading_begin_state(r, plan.bases.list[plan.base].end.index, plan.chain.end.index);
		if ((e = restore_plan_run(&plan, p, r->table, &meta)) == ERR_OK ||
		    !restore_plan_fall_back(&plan, p))
			break;
		remark("%s", reading_why(r));
	}
	output_live("");
	reading_require(r, e);
	restore_plan_free(&plan);
}

static void require_past_state(enum err e)
{
	if (e != ERR_OK)
		quit(EXIT_FAILED, "cannot read the temporary file: %s", err_text(e));
}

static bool keep_first_past_key(void *arg, struct bytes key, struct bytes record)
{
	(void)record;
	buf_append(arg, key);
	return false;
}

bool past_state_seek(struct target_reading *r, struct buf *key)
{
	struct buf found = { 0 };

	require_past_state(table_scan(r->table, TABLE_KEYS, buf_bytes(key), keep_first_past_key, &found));
	buf_free(key);
	*key = found;
	return found.size > 0;
}

/* A temporary table has no value files, so its rows have the values. */
json_t *past_state_get(struct target_reading *r, struct bytes key)
{
	SCOPED_BUF row = { 0 };
	const enum err e = table_get(r->table, TABLE_KEYS, key, &row);
	struct record record = { 0 };
	json_t *doc;

	if (e == ERR_NOT_FOUND)
		return NULL;
	require_past_state(e != ERR_OK ? e : record_get(buf_bytes(&row), &record));
	doc = json_pack("{so*so*so*}", "lease",
	    record.lease != 0 ? json_sprintf("%" PRId64, (int64_t)record.lease) : NULL, "flags",
	    record.flags != 0 ? json_sprintf("%" PRIu64, record.flags) : NULL, "expires",
	    record.expires ? json_true() : NULL);
	doc_set_bytes(doc, "key", key);
	doc_set_bytes(doc, "value", record.value);
	if (record.content_type.size > 0)
		doc_set_bytes(doc, "content_type", record.content_type);
	return doc;
}
