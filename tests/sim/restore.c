#include "tests/sim/restore.h"

#include <inttypes.h>

#include "tests/sim/universe.h"
#include "worker/replica/datadir/new_cluster.h"
#include "worker/replica/datadir/revision_base.h"
#include "worker/kv/image/image.h"

/* As a long base, it is in the year 2112. */
#define LONG_RESTORE_STEP (MODEL_RESTORE_STEP << 9)

static void must(const struct node *n, enum err e)
{
	if (e != ERR_OK)
		universe_fail(n->universe, "a backup cannot be restored: %s", err_text(e));
}

/* Sets the clock so that the base is where the model can find it. */
static uint64_t choose_simulated_base(struct universe *u, const struct image_head *head)
{
	bool is_short = head->level >= FEATURE_LEVEL_SHORT_REVISIONS;
	uint64_t wanted = (is_short ? MODEL_RESTORE_STEP : LONG_RESTORE_STEP) + head->index, base;
	const struct base_facts facts = { .last = head->index,
		.clock_us = revision_base_time_us(is_short ? BASE_SCALE_SHORT : BASE_SCALE_LONG, wanted),
		.level = head->level };

	if (revision_base_choose(facts, &base) != BASE_BY_CLOCK || base != wanted)
		universe_fail(u, "a backup of feature level %u goes on after %" PRIu64 ", not after %" PRIu64,
		    head->level, base, wanted);
	return base;
}

enum err restore_state(struct node *n, struct table *t, struct bytes backup, struct new_cluster *c,
    struct bytes members, bool *is_in_model)
{
	struct image_load *load = image_load_begin(t, FEATURE_LEVEL_MOST);
	struct universe *u = n->universe;
	struct image_head head;
	struct kv *kv;
	enum err e;

	if ((e = image_load_frames(load, backup)) == ERR_OK && (e = image_load_end(load)) == ERR_OK)
		image_load_head(load, &head);
	image_load_free(load);
	if (e != ERR_OK || (e = kv_open(&kv, t)) != ERR_OK)
		return e;
	new_cluster_begin_at(c, choose_simulated_base(u, &head), head.term, head.time_ms);
	e = kv_move(kv, c->base.term, c->base.index, members, raft_members_of(members).level);
	kv_close(kv);
	if (*is_in_model)
		return e;
	*is_in_model = true;
	model_restore(&u->model, head.index, c->base.index, members);
	lease_laws_on_restore(u);
	u->deeds.cases[head.level < FEATURE_LEVEL_REVISIONS ? CASE_RESTORE_OLD : CASE_RESTORE]++;
	return e;
}

void restore_node(struct node *n, struct bytes backup)
{
	struct new_cluster c = new_cluster_plan(NEW_CLUSTER_RESTORE, n->id, n->address, n->http);
	struct tables *tables = &n->tables.tables;
	struct table *empty, *t;

	story_tell(n->universe, n->number, "is restored from a backup; the time begins again");
	must(n, new_cluster_note(&c, n->disk));
	must(n, tables_open(tables, &empty));
	must(n, tables_make(tables, &t));
	must(n, restore_state(n, t, backup, &c, blob_bytes(c.next.founding), &(bool){ false }));
	must(n, tables_adopt(tables, t));
	tables_close(tables, t);
	tables_drop(tables, empty);
	must(n, new_cluster_finish(&c, n->disk, n->universe->plan.segment_bytes));
	new_cluster_free(&c);
}
