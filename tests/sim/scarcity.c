#include <inttypes.h>
#include <sys/param.h>

#include "tests/sim/sim_disk.h"
#include "tests/sim/universe.h"
#include "worker/kv/txn/allowance.h"
#include "worker/replica/base/space.h"
#include "worker/replica/requests/writes/room.h"

#define COST_MAX ((uint64_t)6 << 20)
#define FREE_MAX ((uint64_t)16 << 20)
#define SEEDS_KEPT 200 /* for earlier bugs; they have no volumes */

/* ---- the volumes ---- */

/* By dice of their own, which need no memory. 0: the node has the plan's sizes. */
static uint64_t draw_volume(const struct node *n, bool is_second)
{
	const struct plan *p = &n->universe->drawn;
	struct random own = { p->seed ^ 0x766f6c756d6573 };

	/* A rotten state needs the large budget that the plan gives it. */
	if (!p->faults[FAULT_SCARCE] || p->faults[FAULT_ROT] || p->seed <= SEEDS_KEPT ||
	    dice_chance(&own, 500000))
		return 0;
	for (int i = 0; i < 2 * n->number + is_second; i++)
		own.state = random_next(&own);
	return dice_chance(&own, 300000) ? 0 : dice_between(&own, 32, 400) << 20;
}

struct volume_defaults scarcity_sizes(const struct node *n)
{
	const struct plan *p = &n->universe->plan;
	const uint64_t first = draw_volume(n, false),
		       now = draw_volume(n, n->universe->now.ns > p->length.ns / 2);

	if (now == 0)
		return (struct volume_defaults){
			.segment = p->segment_bytes, .budget = p->log_budget, .image_budget = p->image_budget
		};
	return volume_defaults((struct volume){ now, first == 0 ? VOLUME_LARGE_BYTES : MAX(first, now) });
}

/* ---- the disks ---- */

static void on_unlimited(struct universe *u, const struct event *e)
{
	sim_disk_set_free(u->nodes[e->a].disk, UINT64_MAX);
}

static void on_collected(struct universe *u, const struct event *e)
{
	struct node *n = &u->nodes[e->a];
	uint64_t free;

	if (node_is_filled(n) && disk_space(n->disk, &free) == ERR_OK && free != UINT64_MAX)
		sim_disk_set_free(n->disk, free + e->b);
}

static const struct event_kind unlimited_kind = { "unlimited", on_unlimited },
			       collected_kind = { "collected", on_collected };

bool scarcity_may_begin(struct universe *u)
{
	for (int i = 0; i < u->plan.nodes; i++)
		if (u->nodes[i].rotten)
			return false;
	return true;
}

void scarcity_limit(struct node *n, uint64_t free, struct span length)
{
	struct universe *u = n->universe;

	sim_disk_set_free(n->disk, free);
	n->window.harmed = true;
	n->full_until = instant_add(u->now, length);
	n->scarcity = (struct scarcity){ u->now, node_up(n) ? space_of(n->replica)->looks : 0, UINT64_MAX };
	universe_add(u, length, &unlimited_kind, NOBODY, (uint64_t)n->number, 0, NULL);
}

/* Well above twice the mark, where a node has plenty. */
static uint64_t most_scarce_bytes(const struct node *n)
{
	return MAX(FREE_MAX, 3 * space_marks(scarcity_sizes(n).segment).full);
}

bool strike_scarce(struct universe *u)
{
	struct random *dice = &u->nemesis.dice;
	struct span length = dice_span_skewed(dice, span_ms(1000), span_ms(8000));
	bool any = false;

	if (!scarcity_may_begin(u))
		return false;
	for (int i = 0; i < u->plan.nodes; i++) {
		if (node_is_filled(&u->nodes[i]) || dice_chance(dice, 200000))
			continue;
		scarcity_limit(&u->nodes[i], random_below(dice, most_scarce_bytes(&u->nodes[i])), length);
		any = true;
	}
	return any;
}

void scarcity_on_turn(struct node *n)
{
	n->universe->deeds.cases[CASE_ROOM_PAUSED] += space_of(n->replica)->is_paused;
}

/* ---- the costs ---- */

/* The linker sends the replicas' calls here. */
__typeof__(allowance_cost) __real_allowance_cost, __wrap_allowance_cost;
__typeof__(room_admit) __real_room_admit, __wrap_room_admit;

uint64_t __wrap_allowance_cost(const struct kv_changes *changes)
{
	uint64_t cost = __real_allowance_cost(changes),
		 keys = kv_changes_total(changes) - kv_changes_count(changes);

	for (size_t i = 0; i < kv_changes_count(changes); i++)
		keys += kv_changes_at(changes, i).table == TABLE_KEYS;
	return keys < 2 ? cost : MAX(cost, MIN(cost * universe_running->plan.amplification, COST_MAX));
}

enum err __wrap_room_admit(struct replica *r, struct kv_command *c, const struct allowance_estimate *estimate)
{
	struct universe *u = universe_running;
	enum err e = __real_room_admit(r, c, estimate);

	if (e != ERR_OK && !u->drawn.faults[FAULT_FULL])
		universe_fail(u, "a leader lacks room for a write, and no disk has a limit");
	if (e != ERR_OK)
		u->leases.healthy_since = u->now;
	u->deeds.cases[CASE_ROOM_AWAITED] += e == ERR_LIMITED;
	u->deeds.cases[CASE_ROOM_REFUSED] += e == ERR_FULL;
	u->deeds.cases[CASE_ROOM_RESERVE] += e == ERR_OK && space_of(r)->left != RAFT_SPACE_ENOUGH;
	return e;
}

/* A measurement that was under way when the limit came may have missed it. */
static bool knows_limit(struct node *n, uint64_t index)
{
	struct scarcity *s = &n->scarcity;

	if (n->window.opened.ns > s->since.ns)
		return true;
	if (s->known_after == UINT64_MAX && space_of(n->replica)->looks >= s->looks + 3)
		s->known_after = n->replica->submitted;
	return index > s->known_after;
}

static void spend_cost(struct node *n, uint64_t index, uint64_t cost)
{
	struct universe *u = n->universe;
	uint64_t free;

	if (!node_is_filled(n) || disk_space(n->disk, &free) != ERR_OK || free == UINT64_MAX)
		return;
	if (knows_limit(n, index) && cost > free + space_of(n->replica)->seen.held)
		universe_fail(u,
		    "n%d applies %" PRIu64 ", which costs %" PRIu64 ", with %" PRIu64 " bytes free",
		    n->number + 1, index, cost, free);
	sim_disk_set_free(n->disk, free - MIN(free, cost));
	universe_add(u, dice_span_skewed(&n->dice, span_ms(50), span_ms(1000)), &collected_kind, NOBODY,
	    (uint64_t)n->number, MIN(free, cost), NULL);
}

void scarcity_on_entry(
    struct node *n, const struct entry *e, const struct kv_changes *changes, struct bytes result)
{
	struct reader reader = reader_of(blob_bytes(e->data));
	uint64_t refused = allowance_exceeded(result), cost = __wrap_allowance_cost(changes);
	struct universe *u = n->universe;
	struct kv_command c;

	if (e->type != ENTRY_WRITE || !kv_command_get(&reader, &c))
		return;
	if (refused != 0 && ((c.flags & KV_ALLOWANCE) == 0 || refused <= c.allowance || cost != 0))
		universe_fail(u, "n%d refuses %" PRIu64 " for its allowance without a reason, or in part",
		    n->number + 1, e->pos.index);
	if ((c.flags & KV_ALLOWANCE) == 0)
		return;
	if (cost > c.allowance)
		universe_fail(u, "n%d applies %" PRIu64 " beyond its allowance", n->number + 1, e->pos.index);
	u->deeds.cases[CASE_ALLOWANCE_EXCEEDED] += refused != 0;
	if (cost > __real_allowance_cost(changes) && c.allowance > allowance_estimate(c.txn).bytes)
		spend_cost(n, e->pos.index, cost);
}
