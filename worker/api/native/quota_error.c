#include "worker/api/native/quota_error.h"

#include "common/text/base64.h"
#include "worker/api/quota_refusal.h"

static void set_refused_prefix(json_t *object, struct bytes prefix)
{
	json_t *text = json_stringn(prefix.size > 0 ? (const char *)prefix.data : "", prefix.size);
	struct buf encoded = { 0 };

	if (text != NULL) {
		json_object_set_new(object, "prefix", text);
		return;
	}
	text_put_base64(&encoded, prefix);
	json_object_set_new(object, "prefix64", json_string(buf_text(&encoded)));
	buf_free(&encoded);
}

json_t *native_quota_refusal(const struct answer *a)
{
	static const char *const causes[] = { [QUOTA_BYTES] = "bytes",
		[QUOTA_KEYS] = "keys",
		[QUOTA_STATE] = "state",
		[QUOTA_ALARM] = "alarm" };
	const struct kv_quota_refusal refusal = quota_refusal_of(&a->result);
	json_t *object;

	if (refusal.cause < QUOTA_BYTES || refusal.cause > QUOTA_ALARM)
		return NULL;
	object = json_pack("{ss}", "cause", causes[refusal.cause]);
	if (!quota_refusal_is_of_state(&refusal))
		set_refused_prefix(object, refusal.prefix);
	if (refusal.shown) {
		json_object_set_new(object, "limit", json_integer((json_int_t)refusal.limit));
		json_object_set_new(object, "used", json_integer((json_int_t)refusal.used));
		json_object_set_new(object, "growth", json_integer((json_int_t)refusal.growth));
	}
	return object;
}
