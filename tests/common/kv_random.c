#include <stdio.h>

#include "tests/common/kv_random.h"
#include "tests/common/kv_steps.h"

#define KEY_ROOM 24

static struct bytes pick_key(struct random *r, char room[KEY_ROOM])
{
	int size = snprintf(
	    room, KEY_ROOM, "%c/%02u", (char)('a' + random_below(r, 4)), (unsigned)random_below(r, 40));

	return bytes_of(room, (size_t)size);
}

static struct bytes pick_prefix(struct random *r, char room[KEY_ROOM])
{
	struct bytes key = pick_key(r, room);

	/* The empty prefix matches every key, so it is rare. */
	key.size = random_below(r, 16) == 0 ? 0 : 2 + (size_t)random_below(r, 2);
	return key;
}

static void add_put(struct random *r, struct buf *steps)
{
	char key[KEY_ROOM];
	uint8_t value[3000];
	size_t size = (size_t)random_below(r, random_below(r, 8) == 0 ? sizeof(value) : 40);

	for (size_t i = 0; i < size; i++)
		value[i] = (uint8_t)random_next(r);
	kv_put_step(steps, pick_key(r, key), bytes_of(value, size),
	    bytes_text(random_below(r, 3) == 0 ? "text/plain" : ""));
}

static void add_read(struct random *r, struct buf *steps)
{
	char key[KEY_ROOM], after[KEY_ROOM];

	if (random_below(r, 2) == 0) {
		kv_get_step(steps, pick_key(r, key));
		return;
	}
	struct bytes prefix = pick_prefix(r, key), behind = pick_key(r, after);
	if (random_below(r, 2) == 0)
		behind.size = 0;
	kv_range_step(steps, prefix, behind, (uint32_t)random_below(r, 20), random_below(r, 2) == 0);
}

static void add_guards(struct random *r, struct buf *guards)
{
	char key[KEY_ROOM];

	while (random_below(r, 3) == 0) {
		enum kv_guard_kind kind = (enum kv_guard_kind)(1 + random_below(r, 3));

		kv_guard(guards, kind, pick_key(r, key), kind == GUARD_MODIFY ? random_below(r, 50) : 0);
	}
}

static void add_txn(struct random *r, struct buf *out, bool writes, unsigned depth);

static void add_nested(struct random *r, struct buf *steps, bool writes, unsigned depth)
{
	struct buf txn = { 0 };

	add_txn(r, &txn, writes, depth + 1);
	kv_step_put(steps, &(struct kv_step){ .kind = STEP_TXN, .value = buf_bytes(&txn) });
	buf_free(&txn);
}

static void add_steps(struct random *r, struct buf *steps, bool writes, unsigned depth)
{
	char key[KEY_ROOM];

	for (uint64_t count = random_below(r, 5); count > 0; count--) {
		uint64_t kind = random_below(r, 20);

		if (kind == 0 && depth < KV_SMALL_TXN_DEPTH_MAX)
			add_nested(r, steps, writes, depth);
		else if (kind < 6 || !writes)
			add_read(r, steps);
		else if (kind < 8)
			kv_delete_step(steps, pick_key(r, key));
		else if (kind == 8)
			kv_delete_first_step(steps, pick_prefix(r, key), (uint32_t)random_below(r, 8));
		else
			add_put(r, steps);
	}
}

static void add_txn(struct random *r, struct buf *out, bool writes, unsigned depth)
{
	struct buf guards = { 0 }, steps = { 0 }, otherwise = { 0 };

	add_guards(r, &guards);
	add_steps(r, &steps, writes, depth);
	if (random_below(r, 2) == 0)
		add_steps(r, &otherwise, writes, depth);
	struct kv_txn txn = { buf_bytes(&guards), buf_bytes(&steps), buf_bytes(&otherwise) };
	kv_txn_put(out, &txn);
	buf_free(&guards);
	buf_free(&steps);
	buf_free(&otherwise);
}

void kv_random_command(struct random *r, struct buf *out)
{
	struct buf txn = { 0 };
	char token[KEY_ROOM];
	int size = 0;

	add_txn(r, &txn, true, 1);
	if (random_below(r, 4) == 0)
		size = snprintf(token, sizeof(token), "token-%u", (unsigned)random_below(r, 300));
	struct kv_command command = {
		.principal = random_below(r, 2),
		.token = bytes_of(token, (size_t)size),
		.txn = buf_bytes(&txn),
	};
	if (random_below(r, 50) == 0)
		command.txn.size = (size_t)random_below(r, command.txn.size);
	kv_command_put(out, &command);
	buf_free(&txn);
}

void kv_random_read(struct random *r, struct buf *out)
{
	add_txn(r, out, false, 1);
}

/* --- feature level 2: a txn of the earlier levels is copied, with random changes --- */

struct variation {
	struct random *r;
	uint64_t revision;
	bool writes;
	unsigned level;
};

static uint64_t pick_revision(const struct variation *v)
{
	uint64_t back = random_below(v->r, 1 + random_below(v->r, KV_RANDOM_PAST));

	return back < v->revision ? v->revision - back : 1;
}

static void vary_guard(const struct variation *v, struct kv_guard g, struct buf *out)
{
	char key[KEY_ROOM], to[KEY_ROOM];
	uint8_t value = (uint8_t)random_next(v->r);

	if (random_below(v->r, 4) > 0) {
		g.kind = GUARD_COMPARE;
		g.target = (uint8_t)(TARGET_CREATE + random_below(v->r, TARGET_VALUE));
		g.relation = (uint8_t)(RELATION_EQUAL + random_below(v->r, RELATION_GREATER));
		g.scope = (uint8_t)random_below(v->r, SCOPE_INTERVAL + 1);
		g.number = g.target == TARGET_VALUE    ? 0
			   : g.target <= TARGET_MODIFY ? pick_revision(v)
						       : random_below(v->r, 3);
		g.value = bytes_of(&value, g.target == TARGET_VALUE ? random_below(v->r, 2) : 0);
	}
	if (g.scope == SCOPE_PREFIX)
		g.key = pick_prefix(v->r, key);
	if (g.scope == SCOPE_INTERVAL)
		g.to = pick_prefix(v->r, to);
	kv_guard_put(out, &g);
}

static void vary_txn(const struct variation *v, struct bytes txn, struct buf *out);

static uint64_t pick_bound(const struct variation *v)
{
	return random_below(v->r, 5) == 0 ? pick_revision(v) : 0;
}

static void make_select(const struct variation *v, struct kv_step *s, struct buf *room)
{
	uint8_t order = (uint8_t)random_below(v->r, ORDER_VALUE + 1);
	bool count_only = random_below(v->r, 10) == 0;
	uint64_t bounds[4];

	for (size_t i = 0; i < 4; i++)
		bounds[i] = pick_bound(v);
	kv_range_to_select(s, order, count_only, bounds, room);
}

static void vary_step(const struct variation *v, struct kv_step s, struct buf *out)
{
	static const uint8_t flags[] = {
		[STEP_PUT] = KV_PREVIOUS,
		[STEP_DELETE] = KV_PREVIOUS,
		[STEP_DELETE_RANGE] = KV_PREVIOUS | KV_INTERVAL,
		[STEP_GET] = KV_REVISION,
		[STEP_RANGE] = KV_REVERSE | KV_INTERVAL | KV_REVISION,
		[STEP_COUNT] = KV_INTERVAL | KV_REVISION,
	};
	struct buf nested = { 0 };
	char to[KEY_ROOM];

	if (s.kind == STEP_RANGE && random_below(v->r, 3) == 0)
		s = (struct kv_step){ .kind = STEP_COUNT, .key = s.key };
	s.flags |= (uint8_t)(flags[s.kind] & random_next(v->r) & (v->writes ? ~(unsigned)KV_REVISION : ~0U));
	s.to = random_below(v->r, 2) == 0 ? pick_key(v->r, to) : pick_prefix(v->r, to);
	s.revision = pick_revision(v);
	if (v->level >= FEATURE_LEVEL_ETCD && s.kind == STEP_RANGE && random_below(v->r, 2) == 0)
		make_select(v, &s, &nested);
	if (v->level >= FEATURE_LEVEL_ETCD && s.kind == STEP_PUT && random_below(v->r, 8) == 0)
		kv_put_to_keeping(&s, 1 + random_below(v->r, 3));
	if (s.kind == STEP_TXN) {
		vary_txn(v, s.value, &nested);
		s.value = buf_bytes(&nested);
	}
	kv_step_put(out, &s);
	buf_free(&nested);
}

static void vary_txn(const struct variation *v, struct bytes encoded, struct buf *out)
{
	struct buf guards = { 0 }, steps = { 0 }, otherwise = { 0 };
	struct reader r = reader_of(encoded);
	struct kv_guard g;
	struct kv_step s;
	struct kv_txn txn;

	kv_txn_get(&r, &txn);
	for (r = reader_of(txn.guards); kv_guard_get(&r, &g);)
		vary_guard(v, g, &guards);
	for (r = reader_of(txn.steps); kv_step_get(&r, &s);)
		vary_step(v, s, &steps);
	for (r = reader_of(txn.otherwise); kv_step_get(&r, &s);)
		vary_step(v, s, &otherwise);
	kv_txn_put(out, &(struct kv_txn){ buf_bytes(&guards), buf_bytes(&steps), buf_bytes(&otherwise) });
	buf_free(&guards);
	buf_free(&steps);
	buf_free(&otherwise);
}

void kv_random_txn(struct random *r, uint64_t revision, bool writes, unsigned level, struct buf *out)
{
	struct buf plain = { 0 };

	add_txn(r, &plain, writes, 1);
	vary_txn(&(struct variation){ r, revision, writes, level }, buf_bytes(&plain), out);
	buf_free(&plain);
}
