#include "worker/api/native/quota.h"

#include "common/text/url.h"
#include "worker/api/json/json_field.h"
#include "worker/api/native/answer.h"
#include "worker/api/native/result.h"

/* --- requests --- */

static enum err take_quota_prefix(struct operation *op, struct bytes rest)
{
	if (!text_percent_decode(rest, false, &op->key))
		return operation_refuse(
		    op, ERR_BAD_REQUEST, "the prefix has a %% without two hexadecimal digits");
	return op->key.size == 0 ? ERR_OK : operation_check_key(op, buf_bytes(&op->key), true);
}

static enum err take_quota_limit(struct operation *op, json_t *body, const char *name, uint64_t *limit)
{
	const json_t *member = json_object_get(body, name);

	*limit = KV_UNLIMITED;
	if (member == NULL || json_is_null(member))
		return ERR_OK;
	if (!json_is_integer(member) || json_integer_value(member) < 0)
		return operation_refuse(
		    op, ERR_BAD_REQUEST, "%s must be a whole number from 0 on, or null for no limit", name);
	*limit = (uint64_t)json_integer_value(member);
	return ERR_OK;
}

static enum err take_quota_body(struct operation *op, json_t *body)
{
	struct kv_quota limits = { 0 };
	struct buf value = { 0 };
	enum err e = take_quota_limit(op, body, "max_bytes", &limits.max_bytes);

	if (e == ERR_OK)
		e = take_quota_limit(op, body, "max_keys", &limits.max_keys);
	if (e != ERR_OK)
		return e;
	if (limits.max_bytes == KV_UNLIMITED && limits.max_keys == KV_UNLIMITED)
		return operation_refuse(
		    op, ERR_BAD_REQUEST, "a quota needs max_bytes, max_keys or both; DELETE removes it");
	kv_quota_put(&value, &limits);
	operation_of_step(op, REQUEST_WRITE,
	    &(struct kv_step){ .kind = STEP_SET_QUOTA,
		.key = buf_bytes(&op->key),
		.value = buf_bytes(&value),
		.limit = KV_QUOTA_COUNT_KEYS_MAX });
	buf_free(&value);
	return ERR_OK;
}

enum err native_parse_set_quota(const struct request *q, struct bytes rest, struct operation *op)
{
	const enum err e = take_quota_prefix(op, rest);

	return e != ERR_OK ? e : field_take_body(op, q->body, "max_bytes, max_keys", take_quota_body);
}

enum err native_parse_delete_quota(const struct request *q, struct bytes rest, struct operation *op)
{
	const enum err e = take_quota_prefix(op, rest);

	(void)q;
	if (e == ERR_OK)
		operation_of_step(op, REQUEST_WRITE,
		    &(struct kv_step){ .kind = STEP_DELETE_QUOTA, .key = buf_bytes(&op->key) });
	return e;
}

enum err native_parse_list_quotas(const struct request *q, struct bytes rest, struct operation *op)
{
	(void)q;
	(void)rest;
	operation_of_step(
	    op, REQUEST_READ, &(struct kv_step){ .kind = STEP_LIST_QUOTAS, .key = buf_bytes(&op->key) });
	return ERR_OK;
}

enum err native_parse_disarm(const struct request *q, struct bytes rest, struct operation *op)
{
	(void)q;
	(void)rest;
	operation_of_step(
	    op, REQUEST_WRITE, &(struct kv_step){ .kind = STEP_SET_ALARM, .flags = KV_EXTENDED });
	return ERR_OK;
}

/* --- answers --- */

static void put_quota_limit(struct buf *to, const char *before, uint64_t limit)
{
	if (limit == KV_UNLIMITED)
		buf_printf(to, "%snull", before);
	else
		native_put_number(to, before, limit);
}

/* Appends the members of an object, without braces. */
static void put_quota_members(struct buf *to, const struct kv_quota *quota)
{
	if (quota->number != 0) {
		native_put_bytes(to, "prefix", quota->prefix);
		native_put_number(to, ",\"number\":", quota->number);
		buf_append_text(to, ",");
	}
	put_quota_limit(to, "\"max_bytes\":", quota->max_bytes);
	put_quota_limit(to, ",\"max_keys\":", quota->max_keys);
	native_put_number(to, ",\"bytes\":", quota->used_bytes);
	native_put_number(to, ",\"keys\":", quota->used_keys);
	buf_append_text(to, quota->counting ? ",\"counting\":true" : ",\"counting\":false");
}

void native_render_set_quota(const struct answer *a, struct response *out)
{
	struct kv_step_result step = { 0 };
	bool good = native_first_step(a, &step);
	struct reader records = reader_of(step.records);
	struct kv_quota quota;

	good = kv_quota_get(&records, &quota) && good;
	buf_append_text(&out->own, "{");
	put_quota_members(&out->own, &quota);
	native_end_body(a, good, out);
	if (good && step.created != 0)
		out->status = 201;
}

void native_render_delete_quota(const struct answer *a, struct response *out)
{
	buf_append_text(&out->own, "{\"deleted\":1");
	native_end_body(a, true, out);
}

void native_render_disarm(const struct answer *a, struct response *out)
{
	struct kv_step_result step = { 0 };
	const bool good = native_first_step(a, &step);

	buf_append_text(&out->own, step.was_raised != 0 ? "{\"disarmed\":true" : "{\"disarmed\":false");
	native_end_body(a, good, out);
}

/* Appends members of the list, each with a comma. */
static void put_alarm_details(struct buf *to, struct reader *records)
{
	struct kv_quota_alarm alarm;

	if (!kv_quota_alarm_get(records, &alarm))
		return;
	buf_printf(to, "\"alarm_cause\":\"%s\",", alarm.by_admin ? "admin" : "state");
	if (alarm.bytes_to_free > 0) {
		native_put_number(to, "\"bytes_to_free\":", alarm.bytes_to_free);
		buf_append_text(to, ",");
	}
}

void native_render_list_quotas(const struct answer *a, struct response *out)
{
	struct kv_step_result step = { 0 };
	const bool good = native_first_step(a, &step);
	struct reader records = reader_of(step.records);
	struct kv_quota state = { .number = 1 };
	const char *opening = "{";
	struct kv_quota quota;

	native_begin_body(out, a->result.revision);
	if (step.alarm)
		put_alarm_details(&out->own, &records);
	buf_append_text(&out->own, "\"quotas\":[");
	while (records.left > 0 && kv_quota_get(&records, &quota)) {
		if (quota.number == 0) {
			state = quota;
			continue;
		}
		buf_append_text(&out->own, opening);
		put_quota_members(&out->own, &quota);
		buf_append_text(&out->own, "}");
		opening = ",{";
	}
	buf_append_text(&out->own, "],");
	if (state.number == 0) {
		buf_append_text(&out->own, "\"state\":{");
		put_quota_members(&out->own, &state);
		buf_append_text(&out->own, "},");
	}
	buf_append_text(&out->own, step.alarm ? "\"alarm\":true" : "\"alarm\":false");
	native_end_body(a, good && !records.bad, out);
}
