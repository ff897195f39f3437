#include "worker/api/native/principal_json.h"

#include "common/text/json_string.h"
#include "worker/api/native/grants.h"
#include "worker/api/native/result.h"

#define ROLES_GIVEN_MAX 1000

enum err principal_take_roles(struct operation *op, json_t *array, struct bytes *roles)
{
	bool valid = array == NULL || json_is_array(array);

	for (size_t i = 0; valid && i < json_array_size(array); i++) {
		const struct bytes name = field_text(json_array_get(array, i));
		struct buf more = { 0 };

		kv_roles_change(*roles, name, true, &more);
		buf_free(&op->to);
		op->to = more;
		*roles = buf_bytes(&op->to);
		valid = kv_user_name_is_valid(name) && i < ROLES_GIVEN_MAX &&
			roles->size <= KV_PRINCIPAL_ROLE_BYTES_MAX;
	}
	return valid ? ERR_OK
		     : operation_refuse(op, ERR_BAD_REQUEST,
			   "roles must be an array of up to %d names of roles", ROLES_GIVEN_MAX);
}

/* Each member is left out if there is nothing to say. */
static void put_roles_and_traits(struct buf *to, const struct kv_principal *p)
{
	buf_append_text(to, p->traits & TRAIT_ETCD_USER ? "\"etcd_user\":true," : "");
	buf_append_text(to, p->traits & TRAIT_HAS_PASSWORD ? "\"has_password\":true," : "");
	buf_append_text(to, p->traits & TRAIT_HAS_TOKEN ? "\"has_token\":true," : "");
	buf_append_text(to, p->traits & TRAIT_LACKS_TOKEN ? "\"has_token\":false," : "");
	if (p->expires_ms != 0) {
		native_put_time(to, "\"expires\":", p->expires_ms);
		buf_append_text(to, ",");
	}
	for (struct reader r = reader_of(p->roles); r.left > 0 && !r.bad;) {
		buf_append_text(to, r.left == p->roles.size ? "\"roles\":[" : ",");
		text_put_json(to, wire_get_bytes(&r));
	}
	buf_append_text(to, p->roles.size > 0 ? "]," : "");
}

bool principal_open_json(struct buf *to, const struct kv_principal *p)
{
	buf_append_text(to, "{");
	native_put_bytes(to, "name", p->name);
	buf_append_text(to, p->admin != 0 ? ",\"admin\":true," : ",\"admin\":false,");
	if (p->certificate.size > 0) {
		native_put_bytes(to, "certificate", p->certificate);
		buf_append_text(to, ",");
	}
	put_roles_and_traits(to, p);
	buf_append_text(to, "\"grants\":");
	return grants_put_json(to, p->grants);
}
