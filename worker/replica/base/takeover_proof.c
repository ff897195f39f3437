#include "worker/replica/base/takeover_proof.h"

#include <inttypes.h>

#include "worker/kv/origin.h"

enum { POINT_DATABASE, POINT_COMPACTED, POINT_RECORDED, POINT_RECORDED_COMPACTED, POINT_IMPORTED, POINTS };

struct points {
	struct kv_point at[POINTS];
};

static struct points points_of(const struct peer_takeover *p)
{
	const struct kv_origin o = kv_origin_of(p->origin);
	struct points all = { { [POINT_DATABASE] = { .index = p->applied },
	    [POINT_RECORDED] = o.database,
	    [POINT_RECORDED_COMPACTED] = o.compacted,
	    [POINT_IMPORTED] = o.imported } };
	struct reader r = reader_of(p->outline);

	for (int i = 0; i < TAKEOVER_DIGESTS; i++) {
		all.at[i].revision = wire_get_u64(&r);
		all.at[i].digest = wire_get_u64(&r);
	}
	return all;
}

static bool have_same_revision(struct kv_point a, struct kv_point b)
{
	return a.revision == b.revision && a.digest != 0 && b.digest != 0;
}

/* A revision never falls as the index rises. */
static bool is_ahead_too_early(struct kv_point a, struct kv_point b)
{
	return a.index != 0 && a.index <= b.index && b.revision != 0 && a.revision > b.revision;
}

static enum takeover_doubt compare_points(const struct points *own, const struct points *other)
{
	enum takeover_doubt doubt = TAKEOVER_NO_DOUBT;

	for (const struct kv_point *a = own->at; a < own->at + TAKEOVER_DIGESTS; a++)
		for (const struct kv_point *b = other->at; b < other->at + POINTS; b++)
			if (have_same_revision(*a, *b) && a->digest != b->digest)
				return TAKEOVER_KEYS_DIFFER;
			else if (is_ahead_too_early(*a, *b) || is_ahead_too_early(*b, *a))
				doubt = TAKEOVER_REVISIONS_DIFFER;
	return doubt;
}

/* Nothing is known of the entries before the outline's first position, but that their terms are not higher. */
static bool has_position(struct bytes outline, struct raft_pos pos)
{
	struct reader r = reader_of(outline);

	wire_get_raw(&r, sizeof(uint64_t) * 2 * TAKEOVER_DIGESTS);
	for (bool is_first = true; r.left > 0 && !r.bad; is_first = false) {
		const uint64_t term = wire_get_u64(&r), index = wire_get_u64(&r);

		if (index >= pos.index)
			return is_first ? pos.term <= term : pos.term == term;
	}
	return false;
}

static bool is_restored_from(const struct takeover *t, const struct peer_takeover *p)
{
	return p->own_cluster != 0 && p->own_cluster == t->written_by;
}

/* A cluster without a record has imported nothing above the revision to which its state was last moved. */
static uint64_t find_imported_revision(const struct peer_takeover *p, const struct points *other)
{
	return other->at[POINT_IMPORTED].revision != 0 ? other->at[POINT_IMPORTED].revision : p->moved;
}

enum takeover_doubt proof_find_doubt(const struct takeover *t, const struct peer_takeover *p)
{
	const struct points own = points_of(&t->own), other = points_of(p);
	const struct kv_point imported = other.at[POINT_IMPORTED];
	enum takeover_doubt doubt;

	if (is_restored_from(t, p))
		return t->may_undo_restore && !p->leaderless ? TAKEOVER_NO_DOUBT : TAKEOVER_RESTORED;
	if (p->own_cluster != 0 && p->moved == 0)
		return t->has_data ? TAKEOVER_NO_IMPORT : TAKEOVER_NO_DOUBT;
	if ((p->formed && p->outline.size > 0 && !has_position(p->outline, t->committed)) ||
	    (imported.index != 0 && t->committed.index > imported.index))
		return TAKEOVER_ETCD_WENT_ON;
	if ((doubt = compare_points(&own, &other)) != TAKEOVER_NO_DOUBT || p->own_cluster == 0)
		return doubt;
	return own.at[POINT_DATABASE].revision > find_imported_revision(p, &other) ? TAKEOVER_REVISIONS_DIFFER
										   : TAKEOVER_NO_DOUBT;
}

enum proof proof_judge(const struct takeover *t, const struct peer_takeover *cluster)
{
	const struct kv_point own = points_of(&t->own).at[POINT_DATABASE];
	const struct points other = points_of(cluster);

	if (proof_find_doubt(t, cluster) != TAKEOVER_NO_DOUBT)
		return PROOF_CONTRADICTED;
	if (is_restored_from(t, cluster))
		return PROOF_BEHIND;
	if (kv_origin_of(cluster->origin).overruled != 0)
		return PROOF_NOT_COMPARABLE;
	/* A match at the compaction says nothing about the rows that the source's database has got since. */
	for (int i = 0; i < POINTS; i++)
		if (i != POINT_COMPACTED && i != POINT_RECORDED_COMPACTED &&
		    have_same_revision(own, other.at[i]))
			return PROOF_PROVEN;
	return other.at[POINT_IMPORTED].revision != 0 ? PROOF_BEHIND : PROOF_NOT_COMPARABLE;
}

static void describe_point(struct kv_point p, struct buf *text)
{
	buf_printf(text, "revision %" PRIu64, p.revision);
	if (p.index != 0)
		buf_printf(text, " at index %" PRIu64, p.index);
}

void proof_describe_sides(const struct takeover *t, const struct peer_takeover *p, struct buf *text)
{
	const struct points other = points_of(p);

	buf_append_text(text, "etcd's database here has ");
	describe_point(points_of(&t->own).at[POINT_DATABASE], text);
	if (other.at[POINT_IMPORTED].revision != 0) {
		buf_append_text(text, ", and the cluster has imported ");
		describe_point(other.at[POINT_IMPORTED], text);
	} else if (p->own_cluster != 0 && p->moved == 0) {
		buf_append_text(text, ", and the cluster has imported nothing");
	} else if (p->own_cluster != 0) {
		buf_printf(text, ", and the cluster has imported at most revision %" PRIu64, p->moved);
	} else {
		buf_append_text(
		    text, p->formed ? ", and the source's database had " : ", and the other member's has ");
		describe_point(other.at[POINT_DATABASE], text);
	}
}
