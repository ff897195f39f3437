#include "tests/sim/purge_laws.h"

#include <inttypes.h>

#include "tests/sim/sim_disk.h"
#include "tests/sim/state_dirs.h"
#include "tests/sim/universe.h"
#include "worker/kv/state.h"
#include "worker/replica/base/context.h"
#include "worker/replica/state/purger.h"

/* A key may have had the same value again later. */
static bool is_compacted_value(
    const struct model *m, struct bytes key, struct bytes value, uint64_t compacted)
{
	size_t place = model_seek(m, key);
	const struct model_key *k;

	if (place == m->key_count || !bytes_equal(m->keys[place].name, key))
		return false;
	k = &m->keys[place];
	for (size_t i = k->count; i-- > 0;)
		if (bytes_equal(k->versions[i].value, value))
			return i + 1 < k->count && k->versions[i + 1].modify <= compacted;
	return false;
}

static void check_purged_file(struct node *n, uint64_t file, uint64_t compacted)
{
	struct state_path path = state_dirs_file_path(n->tables.state, file);
	struct reader r = reader_of(sim_disk_peek(n->disk, path.text));

	while (r.left > 0 && !r.bad) {
		uint32_t key_size, value_size;
		struct bytes key, value;

		wire_get_u32(&r); /* the checksum */
		key_size = wire_get_u32(&r);
		value_size = wire_get_u32(&r);
		key = wire_get_raw(&r, key_size);
		value = wire_get_raw(&r, value_size);
		n->universe->deeds.cases[CASE_BLANK] += !r.bad && key_size == 0 && value_size > 0;
		if (!r.bad && is_compacted_value(&n->universe->model, key, value, compacted))
			universe_fail(n->universe,
			    "n%d has purged up to %" PRIu64 ", but %s has an older value", n->number + 1,
			    compacted, path.text);
	}
}

void purge_laws_on_turn(struct node *n)
{
	const struct replica *r = n->replica;
	uint64_t purged = purger_view(r).purged;
	const struct model_point *p;

	if (purged <= n->purged)
		return;
	n->purged = purged;
	if (n->rotten || (p = model_at_revision(&n->universe->model, purged)) == NULL)
		return;
	if (wal_base(r->wal).index < p->index ||
	    window_extent(r->kv->window).base + window_begins_blanked(r->kv->window) < purged)
		universe_fail(n->universe,
		    "n%d has purged up to %" PRIu64 ", but its log or its window reaches further back",
		    n->number + 1, purged);
	for (uint64_t file = 0; n->tables.has_files && file <= r->kv->values.ledger.head.last; file++)
		check_purged_file(n, file, purged);
	n->universe->deeds.cases[CASE_PURGED]++;
}

static struct purger_view view_of_member(struct universe *u, struct node *n)
{
	return node_up(n) && laws_member(u, n) ? purger_view(n->replica) : (struct purger_view){ 0 };
}

bool purge_laws_note_running(struct universe *u)
{
	bool some = false;

	for (int i = 0; i < u->plan.nodes; i++) {
		struct purger_view v = view_of_member(u, &u->nodes[i]);

		u->nodes[i].purge_doing = v.doing;
		u->nodes[i].purge_done = v.done;
		some |= v.doing != NULL;
	}
	return some;
}

bool purge_laws_have_moved(struct universe *u)
{
	for (int i = 0; i < u->plan.nodes; i++) {
		struct purger_view v = view_of_member(u, &u->nodes[i]);

		if (v.doing != u->nodes[i].purge_doing || v.done != u->nodes[i].purge_done)
			return true;
	}
	return false;
}
