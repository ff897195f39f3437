#include "worker/kv/txn/check.h"

#include <sys/param.h>

#include "worker/kv/access/access_steps.h"
#include "worker/kv/access/issuer_steps.h"
#include "worker/kv/txn/conditional.h"
#include "worker/kv/history/change_list.h"
#include "worker/kv/history/events.h"
#include "worker/kv/history/excerpts.h"
#include "worker/kv/lease/sessions.h"
#include "worker/kv/quota/quota_steps.h"
#include "worker/kv/txn/select.h"
#include "worker/kv/txn/txn_walk.h"

/* The optional fields that a kind of step may use. */
enum field {
	KEY = 1,
	VALUE = 2,
	CONTENT_TYPE = 4,
	AFTER = 8,
	LIMIT = 16,
	LEASE = 32,
	TTL = 64,
	NUMBER = 128,
	WAIT_OR_DELAY = 256
};

struct step_rule {
	unsigned fields;
	unsigned flags; /* enum kv_step_flag */
	unsigned needed; /* the fields that it must use */
	unsigned options; /* enum kv_option */
};

/* By the kind of step, and by the level from which the rule holds. */
static const struct step_rule *const rules[][FEATURE_LEVEL_MOST + 1] = {
#define STEP_RULE(NAME, level, fields, flags, needed, options)                                               \
	[STEP_##NAME][level] = &(const struct step_rule){ fields, flags, needed, options },
#include "worker/kv/format/steps.def"
};

/* The limit that an operation exceeds. `sent` is 0 if the check stopped counting at the limit. */
struct excess {
	const char *what, *unit;
	size_t sent, limit;
};

struct check {
	unsigned level;
	const struct kv_limits *limits;
	bool writes;
	unsigned steps, guards, locks, access_changes, quota_steps; /* seen so far, nested ones included */
	struct excess excess; /* set when a limit was exceeded */
};

static enum err note_excess(
    struct check *c, enum err e, const char *what, const char *unit, size_t sent, size_t limit)
{
	c->excess = (struct excess){ what, unit, sent, limit };
	return e;
}

static enum err check_key(struct check *c, struct bytes key, bool may_be_empty)
{
	if (key.size > c->limits->key_bytes)
		return note_excess(c, ERR_KEY_TOO_LONG, "a key", "bytes", key.size, c->limits->key_bytes);
	return key.size == 0 && !may_be_empty ? ERR_BAD_REQUEST : ERR_OK;
}

static enum err check_scope(struct check *c, const struct txn_part *part)
{
	enum err e = check_key(c, part->key, part->scope != SCOPE_KEY);

	return e != ERR_OK ? e : check_key(c, part->to, true);
}

static enum err check_value_size(struct check *c, struct bytes value)
{
	if (value.size > c->limits->value_bytes)
		return note_excess(c, ERR_TOO_LARGE, "a value", "bytes", value.size, c->limits->value_bytes);
	return ERR_OK;
}

static bool is_compare(const struct kv_guard *g, unsigned level)
{
	const enum kv_target last =
	    level < FEATURE_LEVEL_NEGATIVE_LEASES ? TARGET_VALUE : TARGET_SIGNED_LEASE;

	if (g->relation == RELATION_IN || g->relation == RELATION_NOT_IN)
		return level >= FEATURE_LEVEL_SETS && g->target == TARGET_MODIFY && g->scope == SCOPE_KEY &&
		       g->to.size == 0 && g->number == 0 && g->value.size > 0 &&
		       g->value.size % sizeof(uint64_t) == 0;
	if (g->target < TARGET_CREATE || g->target > last || g->relation < RELATION_EQUAL ||
	    g->relation > RELATION_GREATER || g->scope > SCOPE_INTERVAL)
		return false;
	if (g->scope != SCOPE_INTERVAL && g->to.size > 0)
		return false;
	return g->target == TARGET_VALUE ? g->number == 0 : g->value.size == 0;
}

static enum err check_guard(struct check *c, const struct txn_part *part)
{
	const struct kv_guard *g = part->guard;
	enum err e;

	if (++c->guards > c->limits->txn_steps)
		return note_excess(c, ERR_TOO_LARGE, "the operation", "conditions", 0, c->limits->txn_steps);
	switch ((enum kv_guard_kind)g->kind) {
	case GUARD_MODIFY:
		return check_key(c, g->key, false);
	case GUARD_ABSENT:
	case GUARD_EXISTS:
		return g->number != 0 ? ERR_BAD_REQUEST : check_key(c, g->key, false);
	case GUARD_COMPARE:
		if (c->level < FEATURE_LEVEL_REVISIONS || !is_compare(g, c->level))
			return ERR_BAD_REQUEST;
		return (e = check_scope(c, part)) != ERR_OK ? e : check_value_size(c, g->value);
	case GUARD_LOCK:
	case GUARD_FENCE:
		if (c->level < FEATURE_LEVEL_LEASES || g->number == 0 ||
		    (g->kind == GUARD_FENCE && part->depth > 1))
			return ERR_BAD_REQUEST;
		return check_key(c, g->key, false);
	}
	return ERR_BAD_REQUEST;
}

static unsigned fields_said(const struct kv_step *s)
{
	return (s->value.size > 0 ? VALUE : 0U) | (s->content_type.size > 0 ? CONTENT_TYPE : 0U) |
	       (s->after.size > 0 ? AFTER : 0U) | (s->limit > 0 ? LIMIT : 0U) | (s->key.size > 0 ? KEY : 0U) |
	       (s->lease > 0 ? LEASE : 0U) | (s->ttl_ms > 0 ? TTL : 0U) | (s->number > 0 ? NUMBER : 0U) |
	       (s->wait_ms > 0 || s->delay_ms > 0 ? WAIT_OR_DELAY : 0U);
}

static const struct step_rule *find_rule(uint8_t kind, unsigned level)
{
	if (kind >= countof(rules))
		return NULL;
	level = MIN(level, FEATURE_LEVEL_MOST);
	while (level > 0 && rules[kind][level] == NULL)
		level--;
	return rules[kind][level];
}

static enum err check_sizes(struct check *c, const struct txn_part *part)
{
	const struct kv_step *s = part->step;
	enum err e;

	if ((e = check_scope(c, part)) != ERR_OK || (e = check_key(c, s->after, true)) != ERR_OK ||
	    (e = check_value_size(c, s->value)) != ERR_OK)
		return e;
	if (s->content_type.size > c->limits->content_type_bytes)
		return note_excess(c, ERR_TOO_LARGE, "a content type", "bytes", s->content_type.size,
		    c->limits->content_type_bytes);
	if ((s->options & KV_SEQUENTIAL) != 0 && s->key.size + KV_SEQUENCE_DIGITS > c->limits->key_bytes)
		return note_excess(c, ERR_KEY_TOO_LONG, "a key", "bytes", s->key.size + KV_SEQUENCE_DIGITS,
		    c->limits->key_bytes);
	if ((s->kind == STEP_LOCK || s->kind == STEP_PROCLAIM) && s->value.size > KV_LOCK_VALUE_BYTES_MAX)
		return note_excess(
		    c, ERR_TOO_LARGE, "the value of a lock", "bytes", s->value.size, KV_LOCK_VALUE_BYTES_MAX);
	return ERR_OK;
}

static bool follows_rule(const struct kv_step *s, const struct step_rule *rule)
{
	return (fields_said(s) & ~rule->fields) == rule->needed && (s->flags & ~rule->flags) == 0 &&
	       (s->options & ~rule->options) == 0;
}

static bool are_times_allowed(const struct check *c, const struct txn_part *part)
{
	const struct kv_step *s = part->step;

	if (part->timed && c->writes && s->kind != STEP_RENEW)
		return false;
	if (s->ttl_ms != 0 && (s->ttl_ms < KV_TTL_MS_LEAST || (s->kind == STEP_PUT && s->lease != 0)))
		return false;
	return s->ttl_ms <= (s->kind == STEP_GRANT || s->kind == STEP_OPEN_SESSION ? c->limits->grant_ttl_ms
										   : KV_TTL_MS_MAX) &&
	       s->wait_ms <= KV_LOCK_WAIT_MS_MAX && s->delay_ms <= KV_LOCK_DELAY_MS_MAX;
}

/* A put cannot both keep something and bring it, and a sequential one has nothing to keep. */
static bool is_keeping_valid(const struct kv_step *s)
{
	unsigned kept = ((s->options & KV_KEEP_VALUE) != 0 ? VALUE | CONTENT_TYPE : 0U) |
			((s->options & KV_KEEP_LEASE) != 0 ? LEASE | TTL : 0U);

	if ((s->options & KV_KEEP_VALUE) != 0 && (s->flags & KV_FLAGS) != 0)
		return false;
	return kept == 0 || ((fields_said(s) & kept) == 0 && (s->options & KV_SEQUENTIAL) == 0);
}

/* A write must not read the past: each node has a window of its own, so the results would differ. */
static bool is_revision_allowed(const struct check *c, const struct kv_step *s)
{
	if (s->kind == STEP_EVENTS)
		return !c->writes && watch_is_valid(s->value) && watch_level(s->value) <= c->level;
	if (s->kind == STEP_LIST_CHANGES)
		return !c->writes && change_list_is_valid(s->value);
	if (s->kind == STEP_EXCERPTS)
		return !c->writes && excerpts_position_is_valid(s->value);
	/* Tombstones are written after the last step. */
	if (s->kind == STEP_LOOKUP || s->kind == STEP_LAST_CHANGE)
		return !c->writes;
	if (s->kind == STEP_COMPACT)
		return s->revision > 0;
	return (s->flags & KV_REVISION) == 0 || (s->revision > 0 && !c->writes);
}

static enum err check_step(struct check *c, const struct txn_part *part)
{
	const struct kv_step *s = part->step;
	const struct step_rule *rule = find_rule(s->kind, c->level);

	if (++c->steps > c->limits->txn_steps)
		return note_excess(c, ERR_TOO_LARGE, "the operation", "steps", 0, c->limits->txn_steps);
	if (rule == NULL || (part->access == ACCESS_WRITE && !c->writes))
		return ERR_BAD_REQUEST;
	if (!follows_rule(s, rule) || !is_revision_allowed(c, s) || !are_times_allowed(c, part) ||
	    (s->lease > KV_LEASE_ID_MAX && c->level < FEATURE_LEVEL_NEGATIVE_LEASES))
		return ERR_BAD_REQUEST;
	if (!is_keeping_valid(s) || (s->kind == STEP_SELECT && !selection_is_valid(s->value)))
		return ERR_BAD_REQUEST;
	if (!conditional_is_valid(s) || (s->kind == STEP_OPEN_SESSION && !session_is_valid(s)))
		return ERR_BAD_REQUEST;
	/* Where its page ends depends on which values a node keeps in its rows. */
	if (s->kind == STEP_USAGE && (c->writes || s->number > KV_USAGE_DEPTH_MAX))
		return ERR_BAD_REQUEST;
	/* Some versions of the levels of these steps do not know them. In an entry, all must refuse them alike. */
	if ((s->kind == STEP_LIST_LOCKS || s->kind == STEP_WHOAMI) && c->writes)
		return ERR_BAD_REQUEST;
	if (s->kind >= STEP_HISTORY && s->kind <= STEP_GET_REVISION && c->writes)
		return ERR_BAD_REQUEST;
	/* With two, one revision could grant a lock twice, and both grants would have the same token. */
	if (s->kind == STEP_LOCK && ++c->locks > 1)
		return ERR_BAD_REQUEST;
	/* Such a step sees the principals as they were before the entry. */
	if (((s->kind >= STEP_PUT_PRINCIPAL && s->kind <= STEP_SET_ACCESS) || kv_step_edits_users(s) ||
		kv_step_amends_rights(s) || s->kind == STEP_PUT_SETTINGS ||
		s->kind == STEP_SET_BACKUP_RECORD) &&
	    (++c->access_changes > 1 || !access_change_is_valid(s, c->level)))
		return ERR_BAD_REQUEST;
	if (kv_step_edits_issuers(s) && (++c->access_changes > 1 || !issuer_step_is_valid(s)))
		return ERR_BAD_REQUEST;
	c->quota_steps += s->kind >= STEP_SET_QUOTA && s->kind <= STEP_SET_ALARM;
	if (c->quota_steps > 0 && (c->steps > 1 || !quota_step_is_valid(s, c->writes)))
		return ERR_BAD_REQUEST;
	/* The value is the nested txn. It has no size limit of its own, and the walk visits its parts next. */
	return s->kind == STEP_TXN ? ERR_OK : check_sizes(c, part);
}

/* The first error becomes the result, which must be the same on every node. So the order of these checks is part of the
 * meaning of an entry and must not change. */
static enum err check_part(void *arg, const struct txn_part *part)
{
	struct check *c = arg;

	if (part->guard != NULL)
		return check_guard(c, part);
	if (part->step != NULL)
		return check_step(c, part);
	if (part->depth > c->limits->txn_depth)
		return note_excess(
		    c, ERR_TOO_LARGE, "the operation", "levels of nesting", 0, c->limits->txn_depth);
	return ERR_OK;
}

static struct check begin_check(bool writes, unsigned level)
{
	return (struct check){ .level = level, .limits = kv_limits(level), .writes = writes };
}

static enum err check_whole(struct check *c, struct bytes txn)
{
	if (txn.size > c->limits->txn_bytes)
		return note_excess(
		    c, ERR_TOO_LARGE, "the operation", "bytes", txn.size, c->limits->txn_bytes);
	return txn_walk(txn, check_part, c);
}

enum err check_rules(struct bytes txn, bool writes, unsigned level)
{
	struct check c = begin_check(writes, level);

	return txn_walk(txn, check_part, &c);
}

enum err kv_txn_check(struct bytes txn, bool writes, unsigned level)
{
	struct check c = begin_check(writes, level);

	return check_whole(&c, txn);
}

void kv_txn_excess(struct bytes txn, bool writes, unsigned level, struct buf *why)
{
	struct check c = begin_check(writes, level);
	const struct excess *x = &c.excess;

	/* The caller has the error already, and asks for its details. */
	(void)check_whole(&c, txn);
	if (x->what == NULL)
		return;
	if (x->sent == 0)
		buf_printf(why, "%s has more than %zu %s, the limit", x->what, x->limit, x->unit);
	else
		buf_printf(why, "%s has %zu %s, the limit is %zu", x->what, x->sent, x->unit, x->limit);
}

unsigned kv_txn_level(struct bytes txn, bool writes, unsigned level, unsigned most)
{
	enum err e = ERR_BAD_REQUEST;

	for (unsigned l = level; l <= most; l++)
		if ((e = kv_txn_check(txn, writes, l)) == ERR_OK)
			return l;
	return e == ERR_BAD_REQUEST ? level : most;
}
