#include <sys/param.h>

#include "tests/common/kv_steps.h"
#include "tests/sim/universe.h"

#define NESTED_MOST (KV_SMALL_TXN_DEPTH_MAX - 1)
/* A write begins with a guard that always holds. Its key is this byte and the number of the operation. */
#define MARK '#'

struct draft {
	struct universe *u;
	struct random *dice;
	bool writes;
	bool plain; /* only what feature level 0 has */
	bool newest; /* also what FEATURE_LEVEL_ETCD has */
	bool conditional; /* also what FEATURE_LEVEL_SESSIONS has */
	unsigned needs; /* the feature level of what it has so far */
	uint64_t revision; /* at which its steps may read */
	int nested; /* so far */
};

static void draw_txn(struct draft *d, struct buf *guards, struct buf *out);

static bool one_in(struct draft *d, uint64_t n)
{
	return random_below(d->dice, n) == 0;
}

/* Keys that are prefixes and direct successors of each other, and prefixes that end in the highest byte. */
struct bytes txns_key(struct random *dice)
{
#define KEY(text) { (const uint8_t *)TXNS_PREFIX text, sizeof(TXNS_PREFIX text) - 1 }
	static const struct bytes keys[] = { KEY(""), KEY("a"), KEY("a\0"), KEY("aa"), KEY("ab"),
		KEY("a\xff"), KEY("a\xff\xff"), KEY("b"), KEY("ba"), KEY("bb"), KEY("c"), KEY("\xff") };
#undef KEY

	return keys[random_below(dice, countof(keys))];
}

static struct bytes draw_start(struct draft *d)
{
	return one_in(d, 3) ? bytes_text(TXNS_PREFIX) : txns_key(d->dice);
}

static struct bytes draw_end(struct draft *d)
{
	return one_in(d, 3) ? bytes_text("") : txns_key(d->dice);
}

static struct bytes draw_value(struct draft *d)
{
	static const char letters[] = "abcdefghijklmnopqrstuvwxyz";
	uint64_t from = random_below(d->dice, 3);

	return bytes_of(letters + from, (size_t)dice_skewed(d->dice, 1, 24) - 1);
}

/* One less, the same, or one more; at least `least`. */
static uint64_t draw_near(struct draft *d, uint64_t number, uint64_t least)
{
	number += random_below(d->dice, 3);
	return number > least ? number - 1 : least;
}

static uint64_t draw_revision(struct draft *d)
{
	const struct model_point *last = model_last(&d->u->model);

	switch (random_below(d->dice, 10)) {
	case 0:
		return last->revision + dice_skewed(d->dice, 1, 20);
	case 1:
		return draw_near(d, d->u->history.told, 1);
	case 2:
		return draw_near(d, one_in(d, 3) ? last->counted_from : last->compacted, 1);
	case 3:
		return draw_near(
		    d, d->u->nodes[random_below(d->dice, (uint64_t)d->u->plan.nodes)].window.floor, 1);
	default:
		return last->revision + 1 - dice_skewed(d->dice, 1, last->revision - last->counted_from + 1);
	}
}

uint64_t txns_revision(struct universe *u, struct random *dice)
{
	return draw_revision(&(struct draft){ .u = u, .dice = dice });
}

/* ---- guards ---- */

/* A record that the guard is likely to meet, so that it holds about as often as not. */
static struct kv_record likely_record(const struct model *m, struct bytes key)
{
	size_t i = model_seek(m, key);

	return i < m->key_count ? m->keys[i].versions[m->keys[i].count - 1] : (struct kv_record){ 0 };
}

static void draw_compare(struct draft *d, const struct kv_record *r, struct kv_guard *g)
{
	const uint64_t numbers[TARGET_VALUE] = { [TARGET_CREATE] = r->create,
		[TARGET_MODIFY] = r->modify,
		[TARGET_VERSION] = r->version,
		[TARGET_LEASE] = r->lease };

	g->target = (uint8_t)dice_between(d->dice, TARGET_CREATE, TARGET_VALUE);
	g->relation = (uint8_t)dice_between(d->dice, RELATION_EQUAL, RELATION_GREATER);
	g->scope = (uint8_t)dice_between(d->dice, SCOPE_KEY, SCOPE_INTERVAL);
	if (g->scope == SCOPE_INTERVAL)
		g->to = draw_end(d);
	if (g->target == TARGET_VALUE)
		g->value = one_in(d, 2) ? r->value : draw_value(d);
	else
		g->number = one_in(d, 4) ? 0 : draw_near(d, numbers[g->target], 0);
}

static void draw_guard(struct draft *d, struct buf *out)
{
	struct kv_guard g = { .kind = GUARD_COMPARE, .key = txns_key(d->dice) };
	struct kv_record r = likely_record(&d->u->model, g.key);

	if (d->plain || one_in(d, 5))
		g.kind = (uint8_t)dice_between(d->dice, GUARD_MODIFY, GUARD_EXISTS);
	if (g.kind == GUARD_COMPARE)
		draw_compare(d, &r, &g);
	else if (g.kind == GUARD_MODIFY)
		g.number = r.modify;
	kv_guard_put(out, &g);
}

/* ---- steps ---- */

static enum kv_step_kind draw_kind(struct draft *d)
{
	static const enum kv_step_kind reading[] = { STEP_GET, STEP_RANGE, STEP_RANGE, STEP_COUNT };

	if (d->nested < NESTED_MOST && one_in(d, 6))
		return STEP_TXN;
	if (!d->writes || one_in(d, 4))
		return reading[random_below(d->dice, d->plain ? 3 : 4)];
	if (!d->plain && dice_chance(d->dice, d->u->plan.compactions))
		return STEP_COMPACT;
	return !one_in(d, 3) ? STEP_PUT : one_in(d, 3) ? STEP_DELETE_RANGE : STEP_DELETE;
}

static uint8_t draw_flags(struct draft *d, enum kv_step_kind kind)
{
	static const uint8_t possible[STEP_COMPACT + 1] = {
		[STEP_PUT] = KV_PREVIOUS,
		[STEP_DELETE] = KV_PREVIOUS,
		[STEP_DELETE_RANGE] = KV_PREVIOUS | KV_INTERVAL,
		[STEP_RANGE] = KV_KEYS_ONLY | KV_REVERSE | KV_INTERVAL,
		[STEP_COUNT] = KV_INTERVAL,
	};
	uint8_t flags = possible[kind] & (uint8_t)random_next(d->dice);

	if (d->plain)
		return flags & KV_KEYS_ONLY;
	if (kind == STEP_COMPACT || (!d->writes && kind != STEP_TXN && !one_in(d, 8)))
		flags |= KV_REVISION;
	return flags;
}

/* The registers, or up to a hundred recent unique keys. A state that went wrong lacks one of the latter. */
static struct bytes draw_foreign_prefix(struct draft *d, struct buf *room)
{
	if (d->u->plan.faults[FAULT_ROT] || one_in(d, 2))
		return bytes_text("r/");
	buf_printf(room, "u/%06zu", d->u->history.count / 100);
	return buf_bytes(room);
}

static void draw_range(struct draft *d, struct kv_step *s, struct buf *room)
{
	bool foreign = !d->writes && (s->flags & KV_INTERVAL) == 0 && one_in(d, 3);
	bool has_limit = s->kind == STEP_RANGE || (s->kind == STEP_DELETE_RANGE && !d->plain);

	s->key = foreign ? draw_foreign_prefix(d, room) : draw_start(d);
	if ((s->flags & KV_INTERVAL) != 0)
		s->to = draw_end(d);
	if (has_limit && (foreign || one_in(d, 2)))
		s->limit = (uint32_t)dice_between(d->dice, 1, 4);
	if (s->kind == STEP_RANGE && one_in(d, 3))
		s->after = txns_key(d->dice);
}

static uint64_t draw_bound(struct draft *d)
{
	return one_in(d, 5) ? draw_near(d, likely_record(&d->u->model, txns_key(d->dice)).modify, 0) : 0;
}

/* Turns a range or a put into one that needs FEATURE_LEVEL_ETCD. */
static void draw_newest(struct draft *d, struct kv_step *s, struct buf *room)
{
	uint8_t order = (uint8_t)random_below(d->dice, ORDER_VALUE + 1);
	uint64_t bounds[4];
	bool count_only;

	d->needs = MAX(d->needs, FEATURE_LEVEL_ETCD);
	if (s->kind == STEP_PUT) {
		kv_put_to_keeping(s, dice_between(d->dice, 1, 3));
		return;
	}
	count_only = one_in(d, 8);
	for (size_t i = 0; i < 4; i++)
		bounds[i] = draw_bound(d);
	kv_range_to_select(s, order, count_only, bounds, room);
}

/* Turns a put, a delete or a get into a step of FEATURE_LEVEL_SESSIONS. Its condition usually holds. */
static void draw_conditional(struct draft *d, struct kv_step *s)
{
	static const uint16_t checks[] = { 0, KV_IF_MODIFY, KV_IF_ABSENT, KV_IF_HOLDER };
	struct kv_record r = model_get(&d->u->model, s->key, model_last(&d->u->model)->revision);
	struct kv_step c = { .key = s->key, .flags = KV_EXTENDED };

	d->needs = FEATURE_LEVEL_SESSIONS;
	if (s->kind == STEP_PUT && one_in(d, 3)) {
		kv_step_set_flags(s, random_next(d->dice));
		return;
	}
	c.kind = s->kind == STEP_PUT ? STEP_SET : s->kind == STEP_DELETE ? STEP_DELETE_IF : STEP_CHECK;
	if (c.kind != STEP_DELETE_IF) {
		c.options = checks[random_below(d->dice, c.kind == STEP_SET ? 2 : 4)];
		c.flags |= one_in(d, 2) ? KV_KEYS_ONLY : 0;
	}
	if (c.kind == STEP_SET) {
		c.value = one_in(d, 2) ? r.value : s->value;
		kv_step_set_flags(&c, one_in(d, 2) ? r.flags : 0);
	}
	if (c.kind == STEP_DELETE_IF || c.options == KV_IF_MODIFY)
		c.number = r.modify;
	else if (c.options == KV_IF_HOLDER)
		c.number = r.lease;
	*s = c;
}

/* Turns the range of a prefix into a list of its folders. */
static void draw_separator(struct draft *d, struct kv_step *s)
{
	static const char *const separators[] = { "a", "b", "\xff", "a\xff" };

	d->needs = FEATURE_LEVEL_BROWSING;
	d->u->deeds.cases[CASE_FOLDER]++;
	s->kind = STEP_LIST_FOLDER;
	s->value = bytes_text(separators[random_below(d->dice, 4)]);
}

static void draw_step(struct draft *d, struct buf *out)
{
	enum kv_step_kind kind = draw_kind(d);
	struct kv_step s = { .kind = (uint8_t)kind, .flags = draw_flags(d, kind) };
	struct buf room = { 0 };

	if ((s.flags & KV_REVISION) != 0)
		s.revision = d->revision;
	switch (kind) {
	case STEP_PUT:
		s.value = draw_value(d);
		s.content_type = bytes_text(one_in(d, 4) ? "text/plain" : "");
		/* fall through */
	case STEP_DELETE:
	case STEP_GET:
		s.key = txns_key(d->dice);
		break;
	case STEP_DELETE_RANGE:
	case STEP_RANGE:
	case STEP_COUNT:
		draw_range(d, &s, &room);
		break;
	case STEP_TXN:
		d->nested++;
		draw_txn(d, &(struct buf){ 0 }, &room);
		s.value = buf_bytes(&room);
		break;
	default:
		break;
	}
	if (d->conditional && (kind == STEP_PUT || kind == STEP_DELETE || kind == STEP_GET) && one_in(d, 2))
		draw_conditional(d, &s);
	/* Not among foreign keys, for which `room` is in use. */
	else if (d->newest && room.size == 0 && (kind == STEP_PUT || kind == STEP_RANGE) && one_in(d, 2))
		draw_newest(d, &s, &room);
	else if (d->conditional && kind == STEP_RANGE && (s.flags & KV_INTERVAL) == 0)
		draw_separator(d, &s);
	kv_step_put(out, &s);
	buf_free(&room);
}

/* ---- transactions ---- */

/* Takes the guards that come first. */
static void draw_txn(struct draft *d, struct buf *guards, struct buf *out)
{
	uint64_t guard_count = d->writes || one_in(d, 4) ? random_below(d->dice, 3) : 0;
	struct buf steps = { 0 }, otherwise = { 0 };

	for (uint64_t i = guard_count; i > 0; i--)
		draw_guard(d, guards);
	for (uint64_t i = dice_between(d->dice, 1, 3); i > 0; i--)
		draw_step(d, &steps);
	for (uint64_t i = guard_count > 0 ? random_below(d->dice, 3) : 0; i > 0; i--)
		draw_step(d, &otherwise);
	kv_txn_put(out, &(struct kv_txn){ buf_bytes(guards), buf_bytes(&steps), buf_bytes(&otherwise) });
	buf_free(guards);
	buf_free(&steps);
	buf_free(&otherwise);
}

void txns_draw(struct universe *u, struct op *o)
{
	struct draft d = { .u = u, .dice = &u->clients.dice };
	struct buf guards = { 0 }, txn = { 0 };
	uint8_t mark[5] = { MARK };

	d.writes = one_in(&d, 2);
	d.plain = model_last(&u->model)->level < FEATURE_LEVEL_REVISIONS && !one_in(&d, 8);
	d.needs = d.plain ? 0 : FEATURE_LEVEL_REVISIONS;
	d.newest = !d.plain && one_in(&d, model_last(&u->model)->level < FEATURE_LEVEL_ETCD ? 16 : 3);
	d.conditional =
	    !d.plain && one_in(&d, model_last(&u->model)->level < FEATURE_LEVEL_SESSIONS ? 16 : 3);
	d.revision = draw_revision(&d);
	wire_store_u32(mark + 1, (uint32_t)u->history.count);
	if (d.writes)
		kv_guard(&guards, GUARD_ABSENT, bytes_of(mark, sizeof(mark)), 0);
	else if (one_in(&d, 4))
		o->min_revision = u->history.told + (!u->healed && one_in(&d, 8));
	draw_txn(&d, &guards, &txn);
	o->kind = d.writes ? OP_TXN : OP_READ;
	o->needs = d.needs;
	o->as_of = d.revision;
	o->txn = blob_new(buf_bytes(&txn));
	buf_free(&txn);
}

bool txns_number(struct bytes encoded, uint32_t *number)
{
	struct reader reader = reader_of(encoded);
	struct kv_guard first;
	struct kv_txn txn;

	kv_txn_get(&reader, &txn);
	reader = reader_of(txn.guards);
	if (!kv_guard_get(&reader, &first))
		return false;
	reader = reader_of(first.key);
	if (wire_get_u8(&reader) != MARK)
		return false;
	*number = wire_get_u32(&reader);
	return reader_done(&reader);
}
