#include "worker/api/native/result.h"

#include "common/text/base64.h"
#include "common/text/json_string.h"
#include "worker/api/native/answer.h"
#include "common/text/text.h"
#include "common/text/timestamp.h"

void native_put_bytes(struct buf *to, const char *name, struct bytes value)
{
	size_t named;

	buf_append_text(to, "\"");
	buf_append_text(to, name);
	named = to->size;
	buf_append_text(to, "\":");
	/* Escapes make up to six bytes of one, which for a large value no request could bring back. */
	if (text_put_json(to, value) && to->size - named <= 7 * (size_t)KV_VALUE_BYTES_MAX)
		return;
	to->size = named;
	buf_append_text(to, "64\":\"");
	text_put_base64(to, value);
	buf_append_text(to, "\"");
}

void native_put_number(struct buf *to, const char *before, uint64_t number)
{
	buf_append_text(to, before);
	text_put_number(to, number);
}

void native_put_lease_id(struct buf *to, const char *before, uint64_t id)
{
	const bool negative = id > KV_LEASE_ID_MAX;

	buf_append_text(to, before);
	native_put_number(to, negative ? "\"-" : "\"", negative ? -id : id);
	buf_append_text(to, "\"");
}

void native_put_holder(struct buf *to, uint64_t token, uint64_t lease, struct bytes value)
{
	native_put_number(to, ",\"token\":", token);
	native_put_lease_id(to, ",\"lease\":", lease);
	buf_append_text(to, ",");
	native_put_bytes(to, "value", value);
}

void native_end_page(struct buf *to, bool more, struct bytes last)
{
	buf_append_text(to, "],");
	if (more)
		native_put_bytes(to, "next", last);
	else
		buf_append_text(to, "\"next\":null");
}

void native_put_time(struct buf *to, const char *before, uint64_t wall_ms)
{
	buf_append_text(to, before);
	buf_append_text(to, "\"");
	timestamp_put(to, wall_ms);
	buf_append_text(to, "\"");
}

void native_put_person(struct buf *to, struct author author)
{
	if (author.name.size > 0) {
		buf_append_text(to, ",");
		native_put_bytes(to, "by", author.name);
	}
	if (author.issuer.size > 0) {
		buf_append_text(to, ",");
		native_put_bytes(to, "by_issuer", author.issuer);
	}
}

void native_put_author(struct buf *to, const struct byline *b)
{
	native_put_person(to, byline_author(b));
	if (b->is_expiry)
		buf_append_text(to, ",\"expired\":true");
}

static void put_json_record(struct buf *to, const struct kv_record *r, bool keys_only)
{
	const struct byline byline = byline_of(r->byline);

	native_put_bytes(to, "key", r->key);
	if (!keys_only) {
		buf_append_text(to, ",");
		native_put_bytes(to, "value", r->value);
	}
	native_put_number(to, ",\"create\":", r->create);
	native_put_number(to, ",\"modify\":", r->modify);
	native_put_number(to, ",\"version\":", r->version);
	if (r->lease != 0)
		native_put_lease_id(to, ",\"lease\":", r->lease);
	if (r->flags != 0)
		buf_printf(to, ",\"flags\":\"%llu\"", (unsigned long long)r->flags);
	if (byline.wall_ms != 0)
		native_put_time(to, ",\"time\":", byline.wall_ms);
	native_put_author(to, &byline);
}

void native_put_typed_record(struct buf *to, const struct kv_record *r, bool keys_only)
{
	put_json_record(to, r, keys_only);
	if (r->content_type.size > 0) {
		buf_append_text(to, ",");
		native_put_bytes(to, "content_type", r->content_type);
	}
}

void native_put_record(struct buf *to, const struct kv_record *r)
{
	native_put_typed_record(to, r, r->version == 0);
}

static bool put_step_record(struct buf *to, const struct kv_step_result *step, struct reader *records)
{
	struct kv_record record;

	if (!kv_record_get(records, &record))
		return false;
	native_put_typed_record(to, &record, record.version == 0 || step->compacted);
	return true;
}

/* A range has an array of previous records. A single key has one record, or null. */
static bool put_previous(struct buf *to, const struct kv_step_result *step)
{
	struct reader r = reader_of(step->records);
	bool many = step->kind == STEP_DELETE_RANGE;

	buf_append_text(to, many ? ",\"previous\":[" : ",\"previous\":");
	for (size_t i = 0; r.left > 0 && (many || i == 0); i++) {
		buf_append_text(to, i == 0 ? "{" : ",{");
		if (!put_step_record(to, step, &r))
			return false;
		buf_append_text(to, "}");
	}
	if (many)
		buf_append_text(to, "]");
	else if (step->records.size == 0)
		buf_append_text(to, "null");
	return reader_done(&r);
}

static bool put_written(struct buf *to, const struct shape *shape, const struct kv_step_result *step)
{
	if (step->kind == STEP_PUT)
		buf_append_text(to, step->created == 1 ? "\"created\":true" : "\"created\":false");
	else
		native_put_number(to, "\"deleted\":", step->count);
	if (shape->more)
		buf_append_text(to, step->more != 0 ? ",\"more\":true" : ",\"more\":false");
	return !shape->previous || put_previous(to, step);
}

static bool put_found(struct buf *to, const struct kv_step_result *step)
{
	struct reader r = reader_of(step->records);

	buf_append_text(to, step->count == 0 ? "\"found\":false" : "\"found\":true,");
	if (step->expires != 0)
		buf_append_text(to, "\"expires\":true,");
	return step->count == 0 || put_step_record(to, step, &r);
}

/* Closes the array before, and begins that of the folders which are UTF-8, or that of the others if there are any. */
static void put_folders(struct buf *to, struct bytes records, bool utf8)
{
	struct reader r = reader_of(records);
	struct kv_record record;
	size_t count = 0;

	if (utf8)
		buf_append_text(to, "],\"folders\":[");
	while (r.left > 0 && kv_record_get(&r, &record)) {
		if (!kv_record_is_folder(&record) || text_is_utf8(record.key) != utf8)
			continue;
		if (utf8) {
			buf_append_text(to, count++ > 0 ? "," : "");
			text_put_json(to, record.key);
			continue;
		}
		buf_append_text(to, count++ > 0 ? ",\"" : "],\"folders64\":[\"");
		text_put_base64(to, record.key);
		buf_append_text(to, "\"");
	}
}

static bool put_key_page(struct buf *to, const struct shape *shape, const struct kv_step_result *step)
{
	struct reader r = reader_of(step->records);
	struct kv_record record = { 0 };
	size_t keys = 0;

	if (step->more != 0 && r.left == 0)
		return false;
	buf_append_text(to, "\"keys\":[");
	while (r.left > 0 && kv_record_get(&r, &record)) {
		/* A record of version 0 is no key. It is a folder, or marks where a page of the past ends. */
		if (record.version == 0)
			continue;
		buf_append_text(to, keys++ == 0 ? "{" : ",{");
		put_json_record(to, &record, shape->keys_only || step->compacted);
		buf_append_text(to, "}");
	}
	if (!reader_done(&r))
		return false;
	if (shape->folders) {
		put_folders(to, step->records, true);
		put_folders(to, step->records, false);
	}
	native_end_page(to, step->more != 0, record.key);
	if (step->partial)
		buf_append_text(to, ",\"partial\":true");
	return true;
}

static bool put_key_count(struct buf *to, struct reader *results)
{
	struct kv_step_result step;

	if (!kv_step_result_get(results, &step) || step.kind != STEP_COUNT)
		return false;
	native_put_number(to, ",\"count\":", step.count);
	return true;
}

bool native_put_result(
    struct buf *to, enum kv_step_kind kind, const struct shape *shape, struct reader *results)
{
	struct kv_step_result step;

	if (!kv_step_result_get(results, &step) || step.kind != (shape->folders ? STEP_LIST_FOLDER : kind))
		return false;
	if (step.compacted)
		buf_append_text(to, "\"compacted\":true,");
	if (kind == STEP_GET)
		return put_found(to, &step);
	if (kind == STEP_RANGE)
		return put_key_page(to, shape, &step) && (!shape->count || put_key_count(to, results));
	return put_written(to, shape, &step);
}

void native_begin_body(struct response *out, uint64_t revision)
{
	native_put_number(&out->own, "{\"revision\":", revision);
	buf_append_text(&out->own, ",");
}

void native_end_body(const struct answer *a, bool good, struct response *out)
{
	buf_append_text(&out->own, "}");
	if (good)
		native_finish_json(a, 200, out);
	else
		native_render_malformed(a, out);
}
