#include <inttypes.h>
#include <stdlib.h>

#include "tests/common/mem_table.h"
#include "tests/sim/universe.h"
#include "worker/backup/chain/restore_plan.h"
#include "worker/kv/hash.h"

void shipping_laws_check_names(struct universe *u)
{
	struct shippers *all = &u->shippers;
	struct inventory v = { .target = mem_target_new(&all->files, NULL, NULL) };
	struct chain_files bases = { 0 };
	struct chain chain = { 0 };

	if (restore_choose_history(&v) == ERR_CONFLICT || v.history.timeline > 1)
		universe_fail(u, "the target has a second history");
	inventory_bases(&v, &bases);
	for (const struct chain_file *base; (base = restore_next_base(&bases, chain.end.index)) != NULL;) {
		inventory_chain(&v, base->end, (struct backup_goal){ 0 }, &chain);
		if (chain.stray.entries != 0 && all->gaps == 0 && all->first_bases < 2)
			universe_fail(u,
			    "the target has a gap after %" PRIu64 " that no shipper has reported",
			    chain.end.index);
	}
	if (chain.end.index < all->newest)
		universe_fail(u, "the target can restore %" PRIu64 ", but no longer %" PRIu64,
		    chain.end.index, all->newest);
	all->newest = chain.end.index;
	free(bases.list);
	free(chain.deltas.list);
	target_close(v.target);
}

static struct backup_goal draw_goal(struct universe *u)
{
	const struct model_point *newest = model_at_index(&u->model, u->shippers.newest);
	struct random *dice = &u->shippers.dice;

	if (newest == NULL || newest->revision == 0 || dice_chance(dice, 300000))
		return (struct backup_goal){ .time_ms = node_wall_ms(u, u->plan.nodes) -
							dice_skewed(dice, 1000, 60000) };
	return (
	    struct backup_goal){ .revision = newest->revision + 1 - dice_skewed(dice, 1, newest->revision) };
}

static void check_restored(struct universe *u, struct backup_goal goal, const struct kv_meta *m)
{
	const struct law_index *known = &u->laws.indexes[m->applied_index % MODEL_RESTORE_STEP];
	const struct model_point *point = model_at_index(&u->model, m->applied_index);

	if (m->applied_index > u->laws.committed || known->term != m->applied_term ||
	    (known->hash_known && !hash_equal(known->hash, m->hash)) ||
	    (point != NULL && point->revision != m->revision))
		universe_fail(
		    u, "a restore gives a state at %" PRIu64 " that the cluster never had", m->applied_index);
	if (goal.revision != 0  ? m->revision != goal.revision
	    : goal.time_ms != 0 ? m->wall_ms > goal.time_ms
				: m->applied_index < u->shippers.newest)
		universe_fail(u, "a restore goes to %" PRIu64 ", which is not the point that was asked for",
		    m->applied_index);
	u->deeds.cases[CASE_TARGET_RESTORE]++;
}

void shipping_laws_restore(struct universe *u, bool newest)
{
	struct restore_plan plan = { 0 };
	struct playback p = { 0 };
	struct kv_meta meta;
	struct table *t;
	enum err e;

	/* A state that has gone wrong is shipped until somebody notices. */
	if (!u->plan.ships || u->plan.faults[FAULT_ROT])
		return;
	p.inventory.target = mem_target_new(&u->shippers.files, NULL, NULL);
	p.goal = newest ? p.goal : draw_goal(u);
	t = mem_table_new();
	u->story.speaker = NOBODY;
	if ((e = restore_plan_make(&plan, &p)) == ERR_OK &&
	    (e = restore_plan_run(&plan, &p, t, &meta)) == ERR_OK)
		check_restored(u, p.goal, &meta);
	else if (e != ERR_NOT_FOUND || newest)
		universe_fail(u, "a restore fails: %s", buf_text(&p.inventory.target->why));
	mem_table_free(t);
	restore_plan_free(&plan);
	target_close(p.inventory.target);
}
