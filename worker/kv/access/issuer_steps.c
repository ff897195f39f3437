#include "worker/kv/access/issuer_steps.h"

#include "worker/kv/access/access_steps.h"

bool issuer_step_is_valid(const struct kv_step *s)
{
	struct reader r = reader_of(s->value);
	struct kv_issuer is;
	struct kv_rule rule;

	if (s->kind == STEP_DELETE_ISSUER)
		return true;
	kv_issuer_get(&r, &is);
	if (!reader_done(&r) || !kv_name_is_valid(s->key) || s->value.size > KV_ISSUER_BYTES_MAX ||
	    is.name.size > 0 || is.stamp != 0 || is.url.size == 0 || is.audience.size == 0)
		return false;
	for (r = reader_of(is.rules); r.left > 0;)
		if (!kv_rule_get(&r, &rule) || rule.number != 0 ||
		    bytes_equal(rule.principal, bytes_text(KV_ANONYMOUS)))
			return false;
	return true;
}

static enum err check_issuer_room(struct run *r, const struct kv_issuer *next)
{
	const struct issuers *all = principals_issuers(r->kv->principals);
	size_t others = 0;

	for (size_t i = 0; i < all->count; i++) {
		const struct kv_issuer *other = &all->list[i].is;

		if (bytes_equal(other->name, next->name))
			continue;
		if (bytes_equal(other->url, next->url) && bytes_equal(other->audience, next->audience))
			return ERR_AUDIENCE_IN_USE;
		others++;
	}
	return others < KV_ISSUERS_MAX ? ERR_OK : budget_exceed(&r->budget, BOUND_ISSUERS);
}

/* Appends the rules, each with the number of its principal. */
static enum err number_rules(struct run *r, struct bytes rules, struct buf *out)
{
	struct reader reader = reader_of(rules);
	struct kv_rule rule;

	for (uint64_t place = 1; reader.left > 0 && kv_rule_get(&reader, &rule); place++) {
		const struct principal *p =
		    rule.principal.size > 0 ? principal_by_name(r->kv->principals, rule.principal) : NULL;

		if (p == NULL && rule.principal.size > 0) {
			r->failed_rule = place;
			return ERR_NO_PRINCIPAL;
		}
		rule.number = p != NULL ? p->is.number : 0;
		kv_rule_put(out, &rule);
	}
	return ERR_OK;
}

static bool is_same_issuer(const struct kv_issuer *old, struct kv_issuer next)
{
	struct buf a = { 0 }, b = { 0 };
	bool same;

	next.stamp = old->stamp;
	kv_issuer_put(&a, old);
	kv_issuer_put(&b, &next);
	same = bytes_equal(buf_bytes(&a), buf_bytes(&b));
	buf_free(&a);
	buf_free(&b);
	return same;
}

static enum err write_issuer(struct run *r, struct bytes name, const struct kv_issuer *is)
{
	struct buf row = { 0 };
	enum err e;

	issuers_put_row(&row, name, is, r->index);
	e = access_write_rows(r, buf_bytes(&row));
	buf_free(&row);
	return e;
}

/* Tools apply their configuration again and again, and that must end no watch. */
enum err step_put_issuer(struct run *r, const struct kv_step *s, struct kv_step_result *said)
{
	const struct issuer *old = issuers_find(principals_issuers(r->kv->principals), s->key);
	struct reader reader = reader_of(s->value);
	struct buf rules = { 0 };
	struct kv_issuer next;
	enum err e;

	kv_issuer_get(&reader, &next);
	next.name = s->key;
	said->created = old == NULL;
	if ((e = check_issuer_room(r, &next)) == ERR_OK &&
	    (e = number_rules(r, next.rules, &rules)) == ERR_OK) {
		next.rules = buf_bytes(&rules);
		next.stamp = old != NULL && is_same_issuer(&old->is, next) ? old->is.stamp : r->index;
		kv_issuer_put(r->out, &next);
		e = write_issuer(r, s->key, &next);
	}
	buf_free(&rules);
	return e;
}

enum err step_delete_issuer(struct run *r, const struct kv_step *s, struct kv_step_result *said)
{
	(void)said;
	if (issuers_find(principals_issuers(r->kv->principals), s->key) == NULL)
		return ERR_NO_ISSUER;
	return write_issuer(r, s->key, NULL);
}

enum err step_get_issuer(struct run *r, const struct kv_step *s, struct kv_step_result *said)
{
	const struct issuer *one = issuers_find(principals_issuers(r->kv->principals), s->key);

	(void)said;
	if (one == NULL)
		return ERR_NO_ISSUER;
	kv_issuer_put(r->out, &one->is);
	return ERR_OK;
}

enum err step_list_issuers(struct run *r, const struct kv_step *s, struct kv_step_result *said)
{
	const struct issuers *all = principals_issuers(r->kv->principals);

	(void)s;
	for (said->count = 0; said->count < all->count; said->count++)
		kv_issuer_put(r->out, &all->list[said->count].is);
	return ERR_OK;
}
