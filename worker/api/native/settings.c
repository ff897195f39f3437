#include "common/backup_record.h"
#include "worker/api/json/json_field.h"
#include "worker/api/native/answer.h"
#include "worker/api/native/native.h"
#include "worker/api/native/result.h"
#include "worker/kv/format/setting.h"

/* The choices of an admin for the whole cluster: /v1/settings and /v1/backup/dismiss. */

static const struct named_setting {
	const char *name;
	enum cluster_setting bit;
} named_settings[] = {
#define CLUSTER_SETTING(NAME, bit, name, level) { #name, CLUSTER_##NAME },
#include "worker/kv/format/setting.def"
	{ 0 }
};

/* It begins with a comma and a blank. */
static const char setting_names[] =
#define CLUSTER_SETTING(NAME, bit, name, level) ", " #name
#include "worker/kv/format/setting.def"
    ;

enum err native_parse_get_settings(const struct request *q, struct bytes rest, struct operation *op)
{
	(void)q;
	(void)rest;
	operation_of_step(op, REQUEST_READ, &(struct kv_step){ .kind = STEP_GET_SETTINGS });
	return ERR_OK;
}

static enum err take_settings(struct operation *op, json_t *body)
{
	struct kv_step step = { .kind = STEP_PUT_SETTINGS, .flags = KV_EXTENDED };

	for (const struct named_setting *s = named_settings; s->name != NULL; s++) {
		const json_t *value = json_object_get(body, s->name);

		if (value != NULL && !json_is_boolean(value))
			return operation_refuse(op, ERR_BAD_REQUEST, "%s must be true or false", s->name);
		step.limit |= value != NULL ? s->bit : 0;
		step.number |= json_is_true(value) ? s->bit : 0;
	}
	if (step.limit == 0)
		return operation_refuse(op, ERR_BAD_REQUEST, "name a setting: %s", setting_names + 2);
	operation_of_step(op, REQUEST_WRITE, &step);
	return ERR_OK;
}

enum err native_parse_put_settings(const struct request *q, struct bytes rest, struct operation *op)
{
	(void)rest;
	return field_take_body(op, q->body, setting_names + 2, take_settings);
}

/* A setting that the cluster's level lacks is left out, so that a client can send back what it has read. */
void native_render_settings(const struct answer *a, struct response *out)
{
	struct kv_step_result said = { 0 };
	const bool good = native_first_step(a, &said);
	const uint64_t known =
	    said.records.size == sizeof(uint64_t) ? wire_load_u64(said.records.data) : UINT64_MAX;

	buf_append_text(&out->own, "{");
	for (const struct named_setting *s = named_settings; s->name != NULL; s++)
		if ((known & s->bit) != 0)
			buf_printf(&out->own, "%s\"%s\":%s", out->own.size > 1 ? "," : "", s->name,
			    (said.count & s->bit) != 0 ? "true" : "false");
	native_end_body(a, good, out);
}

enum err native_parse_dismiss_backup(const struct request *q, struct bytes rest, struct operation *op)
{
	(void)q;
	(void)rest;
	operation_of_step(op, REQUEST_WRITE,
	    &(struct kv_step){
		.kind = STEP_SET_BACKUP_RECORD, .flags = KV_EXTENDED, .number = BACKUP_DISMISSED });
	return ERR_OK;
}

void native_render_dismiss_backup(const struct answer *a, struct response *out)
{
	buf_append_text(&out->own, "{\"backup\":\"dismissed\"");
	native_end_body(a, true, out);
}
