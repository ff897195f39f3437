#include "worker/api/native/life.h"

#include "worker/api/meaning.h"
#include "worker/api/native/range.h"
#include "common/text/text.h"

#define DAY_MS (24 * 60 * 60 * 1000)

enum err life_parse_lease(struct operation *op, struct bytes text, const char *name, uint64_t *id)
{
	if (!text_signed_number(text, id) || *id == 0)
		return operation_refuse(
		    op, ERR_BAD_REQUEST, "%s must be a decimal id from 1 to 2^63-1", name);
	return ERR_OK;
}

enum err life_lease_field(struct operation *op, json_t *object, const char *name, uint64_t *id)
{
	json_t *member = json_object_get(object, name);

	if (member == NULL || json_is_integer(member))
		return field_positive(op, object, name, id);
	return life_parse_lease(op, field_text(member), name, id);
}

enum err life_parse_list(struct operation *op, enum kv_step_kind kind)
{
	struct kv_step step = { .kind = (uint8_t)kind,
		.flags = KV_EXTENDED,
		.limit = native_page_limit(&op->parameters.extent),
		.number = op->note.verbose };
	enum err e;

	if (op->after.size > 0 &&
	    (e = life_parse_lease(op, buf_bytes(&op->after), "after", &step.lease)) != ERR_OK)
		return e;
	operation_of_step(op, REQUEST_READ, &step);
	return ERR_OK;
}

/* `ttl` is NULL if the request has none. */
static enum err complete_life(struct operation *op, const struct bytes *ttl,
    bool (*parse)(struct bytes text, uint64_t *ms), struct kv_step *step)
{
	if (ttl != NULL || step->lease != 0)
		step->flags |= KV_EXTENDED;
	if (ttl == NULL)
		return ERR_OK;
	if (step->lease != 0)
		return operation_refuse(op, ERR_BAD_REQUEST, "give either ttl or lease");
	if (!parse(*ttl, &step->ttl_ms) || step->ttl_ms < KV_TTL_MS_LEAST || step->ttl_ms > KV_TTL_MS_MAX)
		return operation_refuse(op, ERR_BAD_REQUEST,
		    "ttl must be a duration such as 30s or 12h, from %ds to %dd", KV_TTL_MS_LEAST / 1000,
		    (int)(KV_TTL_MS_MAX / DAY_MS));
	return ERR_OK;
}

enum err life_of_query(struct operation *op, struct kv_step *step)
{
	const struct parameters *p = &op->parameters;
	enum err e;

	if ((p->seen & PARAMETER_LEASE) != 0 &&
	    (e = life_parse_lease(op, p->lease, "lease", &step->lease)) != ERR_OK)
		return e;
	return complete_life(op, (p->seen & PARAMETER_TTL) != 0 ? &p->ttl : NULL, meaning_parse_span, step);
}

enum err life_of_object(struct operation *op, json_t *object, struct kv_step *step)
{
	json_t *member = json_object_get(object, "ttl");
	struct bytes ttl = field_text(member);
	enum err e = life_lease_field(op, object, "lease", &step->lease);

	return e != ERR_OK ? e : complete_life(op, member != NULL ? &ttl : NULL, text_span_ms, step);
}
