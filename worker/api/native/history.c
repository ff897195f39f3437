#include "common/text/url.h"
#include "worker/api/native/native.h"

#include "common/text/timestamp.h"
#include "worker/api/native/answer.h"
#include "worker/api/native/change_query.h"
#include "worker/api/native/range.h"
#include "worker/api/native/result.h"

static void put_time_member(struct buf *to, uint64_t wall_ms)
{
	if (wall_ms == 0)
		buf_append_text(to, "\"time\":null");
	else
		native_put_time(to, "\"time\":", wall_ms);
}

static void put_stamp_members(struct buf *to, const struct kv_stamp *stamp)
{
	native_put_number(to, "\"revision\":", stamp->revision);
	buf_append_text(to, ",");
	put_time_member(to, stamp->wall_ms);
}

/* The window's time comes first, because /v1/revision finds revisions by that. A reader who may see authors learns that there is none. */
static void put_change_members(
    struct buf *to, struct kv_stamp stamp, struct bytes encoded, const struct kv_step_result *step)
{
	const struct byline byline = byline_of(encoded);

	if (stamp.wall_ms == 0)
		stamp.wall_ms = byline.wall_ms;
	put_stamp_members(to, &stamp);
	if (byline.author.size == 0 && !step->hides_authors)
		buf_append_text(to, ",\"by\":null");
	native_put_author(to, &byline);
	buf_append_text(to, ",");
}

/* Decodes ?by= and ?by_issuer= into op->to, which stays empty without them. */
static enum err take_wanted_author(struct operation *op)
{
	const struct parameters *p = &op->parameters;
	struct buf name = { 0 }, issuer = { 0 };
	enum err e = ERR_OK;

	if ((p->seen & (PARAMETER_BY | PARAMETER_BY_ISSUER)) == 0)
		return ERR_OK;
	if (!text_percent_decode(p->by, true, &name) || name.size == 0 ||
	    name.size > KV_USER_NAME_BYTES_MAX || bytes_has(buf_bytes(&name), 0))
		e = operation_refuse(op, ERR_BAD_REQUEST,
		    "by must be the name of a principal, of 1 to %d bytes", KV_USER_NAME_BYTES_MAX);
	else if ((p->seen & PARAMETER_BY_ISSUER) != 0 &&
		 (!text_percent_decode(p->by_issuer, true, &issuer) || !kv_name_is_valid(buf_bytes(&issuer))))
		e = operation_refuse(op, ERR_BAD_REQUEST, "by_issuer must be the name of an issuer");
	byline_put_author(&op->to, (struct author){ buf_bytes(&name), buf_bytes(&issuer) });
	buf_free(&name);
	buf_free(&issuer);
	return e;
}

/* Leaves *rest at what follows the reach. */
static bool decode_reach(
    const struct answer *a, struct kv_step_result *step, struct kv_reach *reach, struct reader *rest)
{
	if (!native_first_step(a, step))
		return false;
	*rest = reader_of(step->records);
	return kv_reach_get(rest, reach);
}

/* --- GET /v1/history/KEY --- */

enum err native_parse_history(const struct request *q, struct bytes rest, struct operation *op)
{
	enum err e = native_take_key(op, rest);

	(void)q;
	if (e == ERR_OK && (e = take_wanted_author(op)) == ERR_OK)
		operation_of_step(op, REQUEST_READ,
		    &(struct kv_step){ .kind = STEP_HISTORY,
			.key = buf_bytes(&op->key),
			.value = buf_bytes(&op->to),
			.limit = native_page_limit(&op->parameters.extent),
			.flags = op->note.shape.keys_only ? KV_EXTENDED | KV_KEYS_ONLY : KV_EXTENDED,
			.number = op->parameters.before });
	return e;
}

static bool put_key_version(struct buf *to, struct reader *versions, bool keys_only,
    const struct kv_step_result *step, struct kv_stamp *stamp)
{
	struct kv_record record;

	if (!kv_stamp_get(versions, stamp) || !kv_record_get(versions, &record))
		return false;
	put_change_members(to, *stamp, record.byline, step);
	record.byline.size = 0;
	if (record.version == 0)
		buf_append_text(to, "\"deleted\":true");
	else
		native_put_typed_record(to, &record, keys_only);
	return true;
}

void native_render_history(const struct answer *a, struct response *out)
{
	struct kv_step_result step = { 0 };
	struct kv_reach reach = { 0 };
	struct kv_stamp last = { 0 };
	struct reader r = { 0 };
	bool good = decode_reach(a, &step, &reach, &r);

	native_begin_body(out, a->result.revision);
	native_put_number(&out->own, "\"floor\":", reach.floor);
	buf_append_text(&out->own, ",\"versions\":[");
	for (size_t i = 0; good && i < step.count; i++) {
		buf_append_text(&out->own, i == 0 ? "{" : ",{");
		good = put_key_version(&out->own, &r, a->note->shape.keys_only, &step, &last);
		buf_append_text(&out->own, "}");
	}
	good = good && (r.left == 0 || kv_stamp_get(&r, &last)) && reader_done(&r);
	if (step.more != 0)
		native_put_number(&out->own, "],\"next\":", last.revision);
	else
		buf_append_text(&out->own, "],\"next\":null");
	native_end_body(a, good, out);
}

/* --- GET /v1/history --- */

static enum err parse_first_change(struct operation *op, struct kv_watch *wants)
{
	uint64_t revision = op->parameters.before;

	if ((op->parameters.seen & PARAMETER_AFTER) != 0 &&
	    (!change_query_parse_id(buf_bytes(&op->after), &revision, &wants->part) || revision == 0))
		return operation_refuse(op, ERR_BAD_REQUEST,
		    "after must be the next of the previous page, such as 17 or 18.1000");
	/* Revision 1 has no changes, so nothing lies below it either. */
	wants->revision = wants->part == 0 && revision > 1 ? revision - 1 : revision;
	return ERR_OK;
}

enum err native_parse_changes(const struct request *q, struct bytes rest, struct operation *op)
{
	struct buf keys = { 0 }, encoded = { 0 };
	struct kv_watch wants = { 0 };
	enum err e;

	(void)q;
	(void)rest;
	if ((e = parse_first_change(op, &wants)) != ERR_OK || (e = take_wanted_author(op)) != ERR_OK ||
	    (e = change_query_parse_only(op, &wants.flags)) != ERR_OK)
		return e;
	kv_keys_put(&keys, &(struct kv_keys){ .scope = SCOPE_PREFIX, .key = buf_bytes(&op->key) });
	wants.keys = buf_bytes(&keys);
	kv_watch_put(&encoded, &wants);
	operation_of_step(op, REQUEST_READ,
	    &(struct kv_step){ .kind = STEP_LIST_CHANGES,
		.key = buf_bytes(&op->to),
		.value = buf_bytes(&encoded),
		.limit = native_page_limit(&op->parameters.extent) });
	buf_free(&keys);
	buf_free(&encoded);
	return ERR_OK;
}

static bool put_listed_change(struct buf *to, struct reader *changes, const struct kv_step_result *step)
{
	struct kv_listed_change c;

	if (!kv_listed_change_get(changes, &c))
		return false;
	put_change_members(to, (struct kv_stamp){ c.revision, c.wall_ms }, c.byline, step);
	native_put_bytes(to, "key", c.key);
	if (c.exists == 0)
		buf_append_text(to, ",\"deleted\":true");
	else if ((c.flags & LISTED_EXISTED) == 0)
		buf_append_text(to, ",\"created\":true");
	return true;
}

/* The position of the next page is the id of the last change that this page has dealt with. */
static void put_next_change(struct buf *to, const struct kv_events *page)
{
	native_put_number(to, "\"", page->revision + (page->part == 0));
	if (page->part != 0)
		native_put_number(to, ".", page->part);
	buf_append_text(to, "\"");
}

void native_render_changes(const struct answer *a, struct response *out)
{
	struct kv_step_result step = { 0 };
	struct kv_reach reach = { 0 };
	struct kv_events page = { 0 };
	struct reader r = { 0 };
	bool good = decode_reach(a, &step, &reach, &r) && kv_events_get(&r, &page);

	native_begin_body(out, a->result.revision);
	native_put_number(&out->own, "\"floor\":", reach.floor);
	buf_append_text(&out->own, ",\"changes\":[");
	r = reader_of(page.events);
	for (size_t i = 0; good && r.left > 0; i++) {
		buf_append_text(&out->own, i == 0 ? "{" : ",{");
		good = put_listed_change(&out->own, &r, &step);
		buf_append_text(&out->own, "}");
	}
	buf_append_text(&out->own, "],\"next\":");
	if (step.more != 0)
		put_next_change(&out->own, &page);
	else
		buf_append_text(&out->own, "null");
	native_end_body(a, good, out);
}

/* --- GET /v1/revision --- */

static enum err parse_time_parameter(struct operation *op, uint64_t *wall_ms)
{
	struct buf text = { 0 };
	/* A '+' is not decoded as a blank, because few people encode the sign of a time zone's offset. */
	bool good = text_percent_decode(op->parameters.time, false, &text) &&
		    timestamp_parse(buf_bytes(&text), wall_ms);

	buf_free(&text);
	if (op->note.shape.as_of != 0)
		return operation_refuse(op, ERR_BAD_REQUEST, "give either time or revision");
	if (!good)
		return operation_refuse(op, ERR_BAD_REQUEST,
		    "time must have the form of RFC 3339, such as 2026-12-26T17:03:09Z or "
		    "2026-12-26T18:03:09.123+01:00");
	return ERR_OK;
}

enum err native_parse_revision(const struct request *q, struct bytes rest, struct operation *op)
{
	struct kv_step step = {
		.kind = STEP_GET_REVISION, .flags = KV_EXTENDED, .number = op->note.shape.as_of
	};
	enum err e;

	(void)q;
	(void)rest;
	if ((op->parameters.seen & PARAMETER_TIME) != 0) {
		step.kind = STEP_FIND_REVISION;
		if ((e = parse_time_parameter(op, &step.number)) != ERR_OK)
			return e;
	}
	operation_of_step(op, REQUEST_READ, &step);
	return ERR_OK;
}

/* Renders the usual refusal, and adds the earliest time that has an answer. */
static void render_beyond_reach(const struct answer *a, const struct kv_reach *reach, struct response *out)
{
	buf_printf(&out->own, "{\"error\":\"%s\",\"code\":\"%s\"",
	    a->note->shape.as_of != 0 ? "this revision is no longer kept"
				      : "no revision is known for so early a time",
	    err_name(ERR_COMPACTED));
	native_put_number(&out->own, ",\"oldest\":", reach->floor);
	native_put_number(&out->own, ",\"floor\":", reach->floor);
	buf_append_text(&out->own, ",");
	put_time_member(&out->own, reach->floor_ms);
	buf_append_text(&out->own, "}");
	native_finish_json(a, err_http(ERR_COMPACTED), out);
}

void native_render_revision(const struct answer *a, struct response *out)
{
	struct kv_step_result step = { 0 };
	struct kv_reach reach = { 0 };
	struct kv_stamp stamp = { 0 };
	struct reader r = { 0 };
	bool good = decode_reach(a, &step, &reach, &r);

	if (good && step.count == 0) {
		render_beyond_reach(a, &reach, out);
		return;
	}
	good = good && kv_stamp_get(&r, &stamp);
	buf_append_text(&out->own, "{");
	put_stamp_members(&out->own, &stamp);
	native_put_number(&out->own, ",\"floor\":", reach.floor);
	native_end_body(a, good, out);
}
