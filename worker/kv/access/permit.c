#include "worker/kv/access/permit.h"

#include "common/text/url.h"
#include "worker/kv/txn/txn_walk.h"

enum err permit_for(
    const struct principals *all, struct kv_caller caller, struct buf *needs, struct permit *out)
{
	const struct principal *p;

	*out = (struct permit){ .needs = needs };
	buf_clear(needs);
	if (principals_enforced(all) == 0 || caller.principal == PRINCIPAL_NODE)
		return ERR_OK;
	p = principal_by_number(all, caller.principal);
	if (p == NULL || p->is.generation != caller.generation)
		return ERR_UNAUTHENTICATED;
	out->limited = p->admin ? NULL : p;
	out->is_strict = !p->admin && (principals_settings(all) & CLUSTER_STRICT_RIGHTS) != 0;
	out->hides_authors =
	    !p->admin && (p->is.number == 0 || (principals_settings(all) & CLUSTER_SHOW_AUTHORS) == 0);
	return ERR_OK;
}

enum err permit_for_credential(
    const struct principals *all, struct bytes credential, struct buf *needs, struct permit *out)
{
	struct kv_caller caller;
	bool known = principals_identify(all, credential, &caller);
	enum err e = permit_for(all, caller, needs, out);

	return known || principals_enforced(all) == 0 ? e : ERR_UNAUTHENTICATED;
}

/* --- refusals --- */

bool permit_is_refusal(enum err e)
{
	return e == ERR_UNAUTHENTICATED || e == ERR_FORBIDDEN;
}

void permit_put_refusal(const struct permit *p, enum err e, uint64_t revision, struct buf *result)
{
	struct buf step = { 0 };

	kv_step_result_put(&step, &(struct kv_step_result){ .records = buf_bytes(p->needs) });
	kv_result_put(result,
	    &(struct kv_result){ .error = (uint16_t)e, .revision = revision, .steps = buf_bytes(&step) });
	buf_free(&step);
}

static enum err deny(const struct permit *p, const char *needs)
{
	buf_clear(p->needs);
	buf_append_text(p->needs, needs);
	return p->limited->is.number == 0 ? ERR_UNAUTHENTICATED : ERR_FORBIDDEN;
}

static void put_printable_key(struct buf *out, struct bytes key)
{
	percent_escape(out, key, " %*");
}

static enum err deny_keys(
    const struct permit *p, enum kv_realm realm, enum kv_right right, const struct kv_keys *k)
{
	enum err e = deny(p, right == RIGHT_READ ? "read " : "write ");

	buf_append_text(p->needs, realm == REALM_LOCKS ? "lock " : "");
	put_printable_key(p->needs, k->key);
	buf_append_text(p->needs, k->scope == SCOPE_PREFIX ? "*" : k->scope == SCOPE_INTERVAL ? " .. " : "");
	put_printable_key(p->needs, k->to);
	return e;
}

/* --- checks --- */

static enum err require_right(
    const struct permit *p, enum kv_realm realm, enum kv_right right, const struct kv_keys *k, bool whole)
{
	struct reach *reach = p->limited->reach;
	bool covered;

	if (k->scope == SCOPE_KEY) {
		covered = reach_has_key(reach, realm, right, k->key);
	} else {
		struct buf room = { 0 };
		struct range range = range_of((enum kv_scope)k->scope, k->key, k->to, &room);

		covered = (!whole && reach_has_any(reach, realm, right, range)) ||
			  reach_has_all(reach, realm, right, range);
		buf_free(&room);
	}
	return covered ? ERR_OK : deny_keys(p, realm, right, k);
}

enum err permit_watch(const struct permit *p, const struct kv_watch *watch)
{
	enum kv_realm realm = (watch->flags & WATCH_LOCKS) != 0 ? REALM_LOCKS : REALM_KEYS;
	struct reader r = reader_of(watch->keys);
	struct kv_keys k;
	enum err e = ERR_OK;

	while (e == ERR_OK && p->limited != NULL && kv_keys_get(&r, &k))
		e = require_right(p, realm, RIGHT_READ, &k, true);
	return e;
}

bool permit_reads_all(const struct permit *p, enum kv_realm realm, struct range range)
{
	return p->limited == NULL || reach_has_all(p->limited->reach, realm, RIGHT_READ, range);
}

struct coverage permit_readable_parts(const struct permit *p, enum kv_realm realm, struct range range)
{
	static struct range all_keys;

	return p->limited == NULL ? (struct coverage){ .ranges = &all_keys, .count = 1 }
				  : reach_within(p->limited->reach, realm, RIGHT_READ, range);
}

void permit_readable(const struct permit *p, const struct kv_watch *watch, struct buf *parts)
{
	struct reader r = reader_of(watch->keys);
	struct buf room = { 0 };
	struct range all, part;
	struct coverage c;
	struct kv_keys k;

	if (p->limited == NULL || !kv_keys_get(&r, &k))
		return;
	all = range_of((enum kv_scope)k.scope, k.key, k.to, &room);
	c = permit_readable_parts(p, (watch->flags & WATCH_LOCKS) != 0 ? REALM_LOCKS : REALM_KEYS, all);
	/* One more than a watch may have is enough to refuse it. */
	for (size_t i = 0; i < c.count && i <= KV_WATCH_RANGES_MAX; i++)
		if (range_intersect(c.ranges[i], all, &part))
			kv_keys_put(parts, &(struct kv_keys){ SCOPE_INTERVAL, part.from, part.to });
	buf_free(&room);
}

struct txn_permit {
	const struct permit *permit;
	bool whole;
	bool is_deferred; /* a step is for anybody, or has KV_IF_PUBLIC and judges its caller itself */
};

/* Does the result of this writing step tell something about the key? */
static bool reveals_key(const struct kv_step *s)
{
	if (s->kind == STEP_SET)
		return s->options != 0 || (s->flags & KV_KEYS_ONLY) != 0;
	return s->kind == STEP_DELETE_IF || (s->flags & KV_PREVIOUS) != 0;
}

static enum err permit_names(const struct txn_permit *t, enum kv_realm realm, const struct txn_part *part)
{
	struct kv_keys k = { (uint8_t)part->scope, part->key, part->to };
	enum err e;

	/* A guard on a part of its range would mean something else than what the client asked. */
	if (part->access == ACCESS_READ)
		return require_right(t->permit, realm, RIGHT_READ, &k,
		    t->whole || part->guard != NULL || part->step->kind == STEP_SELECT);
	e = require_right(t->permit, realm, RIGHT_WRITE, &k, true);
	if (e == ERR_OK && reveals_key(part->step))
		e = require_right(t->permit, realm, RIGHT_READ, &k, true);
	return e;
}

static enum err permit_events(const struct permit *p, const struct kv_step *s)
{
	struct reader r = reader_of(s->value);
	struct kv_watch watch;

	kv_watch_get(&r, &watch);
	return permit_watch(p, &watch);
}

/* Such a filter would confirm a guess. */
static bool filters_by_author(const struct kv_step *s)
{
	return (s->kind == STEP_HISTORY && s->value.size > 0) ||
	       (s->kind == STEP_LIST_CHANGES && s->key.size > 0);
}

static enum err permit_part(void *arg, const struct txn_part *part)
{
	struct txn_permit *t = arg;

	t->is_deferred |= part->step != NULL && part->step->kind == STEP_WHOAMI;
	if (part->access == ACCESS_NONE)
		return ERR_OK;
	if (part->step != NULL && filters_by_author(part->step) && t->permit->hides_authors)
		return deny(t->permit, "the right to see authors, which the setting show_authors gives");
	switch (part->subject) {
	case SUBJECT_KEYS:
		return permit_names(t, REALM_KEYS, part);
	case SUBJECT_LOCKS:
		return permit_names(t, REALM_LOCKS, part);
	case SUBJECT_EVENTS:
		return permit_events(t->permit, part->step);
	case SUBJECT_LEASES: /* the step itself asks who owns the lease */
		if ((part->step->options & KV_IF_PUBLIC) == 0)
			return permit_leases(t->permit);
		t->is_deferred = true;
		return ERR_OK;
	case SUBJECT_CLUSTER:
		if (part->step->kind == STEP_COMPACT && principal_is_etcd_user(t->permit->limited) &&
		    !t->permit->is_strict)
			return ERR_OK;
		break;
	}
	return permit_admin(t->permit);
}

enum err permit_txn(const struct permit *p, struct bytes txn, bool whole)
{
	struct txn_permit t = { .permit = p, .whole = whole };
	enum err e = p->limited == NULL ? ERR_OK : txn_walk(txn, permit_part, &t);

	/* Even an empty txn tells the revision. */
	return e != ERR_OK || t.is_deferred ? e : permit_status(p);
}

enum err permit_admin(const struct permit *p)
{
	return p->limited == NULL ? ERR_OK : deny(p, "admin");
}

enum err permit_status(const struct permit *p)
{
	return p->limited == NULL || p->limited->is.number != 0 || p->limited->is.grants.size > 0
		   ? ERR_OK
		   : deny(p, "a principal");
}

enum err permit_leases(const struct permit *p)
{
	const struct principal *caller = p->limited;

	return caller == NULL || principal_is_etcd_user(caller) ||
		       reach_has_some(caller->reach, REALM_KEYS, RIGHT_WRITE) ||
		       reach_has_some(caller->reach, REALM_LOCKS, RIGHT_WRITE)
		   ? ERR_OK
		   : deny(p, "a grant to write");
}

enum err permit_lease(const struct permit *p, uint64_t owner)
{
	/* The anonymous principal has the number that stands for no owner. */
	const bool owns =
	    p->limited == NULL || (p->limited->is.number == owner && !(p->is_strict && owner == 0));

	return owns ? ERR_OK : deny(p, "ownership of the lease");
}

enum err permit_lease_keys(const struct permit *p, uint64_t hidden)
{
	return hidden == 0 ? ERR_OK : deny(p, "a grant for each key of the lease");
}

bool permit_keeps_waiter(const struct principals *all, struct kv_caller caller, struct bytes lock)
{
	struct buf needs = { 0 }; /* stays empty */
	struct permit p;

	return permit_for(all, caller, &needs, &p) == ERR_OK &&
	       (p.limited == NULL || reach_has_key(p.limited->reach, REALM_LOCKS, RIGHT_WRITE, lock));
}
