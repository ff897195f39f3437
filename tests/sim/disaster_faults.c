#include <inttypes.h>
#include <sys/param.h>

#include "tests/sim/restore.h"
#include "tests/sim/universe.h"
#include "worker/backup/chain/envelope.h"

/* What goes wrong in a disaster (disaster.h). */

#define DAY_MS ((uint64_t)24 * 3600 * 1000)
#define DRAIN_MS (SHIPPER_DRAIN_MS + 1000) /* then the supervisor kills the worker */

static const struct event_kind calamity_kind, set_right_kind, outage_end_kind, rejoin_kind, restart_kind,
    stop_kind, drain_kind, exit_kind, succession_kind;

static struct random *dice_of(struct universe *u)
{
	return &u->disaster.dice;
}

static void plan_end(struct universe *u, const struct event_kind *kind, int64_t most_ms, uint64_t a)
{
	universe_add(u, dice_span_skewed(dice_of(u), span_ms(most_ms / 100), span_ms(most_ms)), kind, NOBODY,
	    a, 0, NULL);
}

/* The leader, the shipper, or any node. */
static struct node *choose_victim(struct universe *u)
{
	const uint64_t role = random_below(dice_of(u), 3);

	if (role == 0 && node_leading(u) != NULL)
		return node_leading(u);
	for (int i = 0; role == 1 && i < u->disaster.nodes; i++)
		if (u->nodes[i].shipper != NULL &&
		    shippers_metrics_of(&u->nodes[i])->backup_shipping->value != 0)
			return &u->nodes[i];
	return &u->nodes[random_below(dice_of(u), (uint64_t)u->disaster.nodes)];
}

/* Returns the bits of one victim, or of all nodes. */
static uint64_t choose_victims(struct universe *u)
{
	return dice_chance(dice_of(u), 300000) ? UINT64_MAX : UINT64_C(1) << choose_victim(u)->number;
}

/* ---- clocks ---- */

/* The clocks of a disaster agree, unless they have jumped. */
static void set_clocks(struct universe *u, uint64_t nodes, int64_t wrong_ms)
{
	story_tell(
	    u, NOBODY, "the clocks of the nodes %#x are wrong by %" PRId64 " ms", (uint8_t)nodes, wrong_ms);
	for (int i = 0; i < u->plan.nodes; i++)
		if ((nodes >> i & 1) != 0) {
			u->nodes[i].wall_offset_ms = wrong_ms;
		}
}

static bool jump_clocks(struct universe *u)
{
	const uint64_t nodes = choose_victims(u);
	const int64_t ms =
	    (int64_t)dice_skewed(dice_of(u), 500, dice_chance(dice_of(u), 500000) ? 100000 : 400 * DAY_MS);

	u->disaster.has_jumped = true;
	set_clocks(u, nodes, dice_chance(dice_of(u), 600000) ? ms : -ms);
	plan_end(u, &set_right_kind, 20000, nodes);
	return true;
}

static void on_set_right(struct universe *u, const struct event *e)
{
	if (!u->healed)
		set_clocks(u, e->a, 0);
}

/* ---- the target ---- */

static bool begin_outage(struct universe *u)
{
	struct shippers *all = &u->shippers;

	if (all->out != 0)
		return false;
	all->out = dice_chance(dice_of(u), 500000) ? UINT64_MAX : choose_victims(u);
	all->hangs = dice_chance(dice_of(u), 500000);
	if (all->out == UINT64_MAX)
		u->disaster.outage_since = u->now;
	story_tell(
	    u, NOBODY, "the target %s for the nodes %#x", all->hangs ? "hangs" : "fails", (uint8_t)all->out);
	plan_end(u, &outage_end_kind, 60000, 0);
	return true;
}

static void on_outage_end(struct universe *u, const struct event *e)
{
	(void)e;
	if (u->shippers.out == 0)
		return;
	story_tell(u, NOBODY, "the target works again");
	u->shippers.out = 0;
	u->disaster.outage_since = INSTANT_NEVER;
	u->disaster.disturbed_at = u->now;
}

static void harm_file(struct universe *u, struct known_file *f, enum file_fate fate)
{
	struct mem_files *files = &u->shippers.files;
	const struct mem_file *m = files->list;

	while (strcmp(m->name, f->name.text) != 0)
		m++;
	if (fate == FATE_CUT && m->content->size < 2)
		return;
	story_tell(u, NOBODY, "%s is %s", m->name,
	    fate == FATE_LOST  ? "lost"
	    : fate == FATE_CUT ? "cut"
			       : "emptied");
	u->disaster.has_harmed_files = true;
	f->fate = fate;
	if (fate == FATE_LOST)
		mem_files_remove(files, f->name.text);
	else
		mem_files_put(files, f->name.text,
		    bytes_of(m->content->data,
			fate == FATE_CUT ? dice_between(dice_of(u), 1, m->content->size - 1) : 0));
}

void disaster_reload(struct node *n)
{
	if (n->shipper == NULL)
		return;
	story_tell(n->universe, n->number, "is reloaded");
	n->universe->story.speaker = n->number;
	shipper_refresh(shippers_shipper_of(n));
}

static void reload_perhaps(struct universe *u)
{
	if (dice_chance(dice_of(u), 500000))
		for (int i = 0; i < u->disaster.nodes; i++)
			disaster_reload(&u->nodes[i]);
}

/* Some files in a row: the newest, or any. */
static bool harm_files(struct universe *u)
{
	static const enum file_fate fates[] = { FATE_LOST, FATE_LOST, FATE_EMPTIED, FATE_CUT };
	struct chronicle *c = &u->disaster.chronicle;
	const enum file_fate fate = fates[random_below(dice_of(u), 4)];
	const bool are_newest = dice_chance(dice_of(u), 500000),
		   spares_heartbeat = dice_chance(dice_of(u), 700000);
	const uint64_t most = dice_skewed(dice_of(u), 1, 8);
	uint64_t count = 0;

	if (c->file_count == 0)
		return false;
	for (size_t i = are_newest ? c->file_count : 1 + random_below(dice_of(u), c->file_count);
	    count < most && i-- > 0;)
		if (known_file_is_there(&c->files[i]) && !(c->files[i].is_heartbeat && spares_heartbeat)) {
			harm_file(u, &c->files[i], fate);
			count++;
		}
	u->deeds.cases[fate != FATE_LOST ? CASE_FILES_CUT
		       : are_newest      ? CASE_NEWEST_FILES_LOST
					 : CASE_OLDER_FILES_LOST] += count > 0;
	reload_perhaps(u);
	return count > 0;
}

static bool lose_history(struct universe *u)
{
	struct chronicle *c = &u->disaster.chronicle;
	const struct held_history held = chronicle_held(c, disaster_newest_history(u));

	if (held.first == 0)
		return false;
	for (struct known_file *f = c->files; f < c->files + c->file_count; f++)
		if (known_file_is_there(f) && backup_history_equal(f->history, held.history))
			harm_file(u, f, FATE_LOST);
	disaster_on_history_lost(u, &held);
	reload_perhaps(u);
	return true;
}

/* ---- nodes ---- */

static void on_restart(struct universe *u, const struct event *e)
{
	if (e->a < (uint64_t)u->disaster.nodes && !node_up(&u->nodes[e->a])) {
		u->disaster.disturbed_at = u->now;
		node_start(&u->nodes[e->a]);
	}
}

static bool kill_process(struct universe *u)
{
	struct node *n = choose_victim(u);

	if (!node_up(n) || disaster_witness(n)->stops)
		return false;
	if (dice_chance(dice_of(u), 500000)) {
		story_tell(u, n->number, "gets a new backup worker");
		shippers_end_worker(n);
		shippers_on_start(n);
		node_touch(n);
	} else {
		node_crash(n, dice_chance(dice_of(u), 500000));
		plan_end(u, &restart_kind, 10000, (uint64_t)n->number);
	}
	return true;
}

static bool cut_off_node(struct universe *u)
{
	const int victim = choose_victim(u)->number;

	story_tell(u, victim, "is cut off");
	for (int i = 0; i < u->plan.nodes; i++)
		if (i != victim) {
			net_cut(u, i, victim);
			net_cut(u, victim, i);
		}
	plan_end(u, &rejoin_kind, 20000, 0);
	return true;
}

static void on_rejoin(struct universe *u, const struct event *e)
{
	(void)e;
	if (u->healed)
		return;
	u->disaster.disturbed_at = u->now;
	net_heal(u);
}

/* As the supervisor does it: the HTTP workers, the backup worker, and then the consensus worker, which hands its leadership over. */
static void on_stop(struct universe *u, const struct event *e)
{
	struct node *n = &u->nodes[e->node];
	struct witness *w = disaster_witness(n);

	if (w->stops || (u->healed && u->disaster.nodes > 0))
		return;
	story_tell(u, n->number, "is told to stop");
	nemesis_count(u, FAULT_STOP);
	u->disaster.disturbed_at = u->now;
	w->stops = true;
	w->applied = replica_view(n->replica).revision;
	w->stop_limit = instant_add(u->now, span_ms(DRAIN_MS));
	u->deeds.cases[CASE_STOP_AHEAD] +=
	    shippers_metrics_of(n)->backup_shipping->value == 0 &&
	    w->applied > u->disaster.chronicle.eras[u->disaster.chronicle.era].shipped;
	replica_forget(n->replica, DISASTER_CLIENT);
	node_touch(n);
	shipper_drain(shippers_shipper_of(n));
	universe_add(u, span_ms(0), &drain_kind, n->number, 0, 0, NULL);
}

static void on_drain(struct universe *u, const struct event *e)
{
	struct node *n = &u->nodes[e->node];

	if (instant_passed(disaster_witness(n)->stop_limit, u->now))
		universe_fail(u, "the backup worker of n%d does not end in time", n->number + 1);
	if (!shipper_is_drained(shippers_shipper_of(n))) {
		universe_add(u, span_ms(10), &drain_kind, n->number, 0, 0, NULL);
		return;
	}
	shippers_end_worker(n);
	replica_stop_shipping(n->replica, false, node_now(n));
	disaster_check_stop(n);
	replica_transfer(n->replica, node_now(n));
	node_touch(n);
	universe_add(u, span_ms(50), &exit_kind, n->number, 0, 0, NULL);
}

static void on_exit_of_node(struct universe *u, const struct event *e)
{
	node_crash(&u->nodes[e->node], false);
	plan_end(u, &restart_kind, u->healed ? 100 : 20000, (uint64_t)e->node);
}

void disaster_stop_all(struct universe *u)
{
	for (int i = 0; i < u->plan.nodes; i++)
		universe_add(
		    u, dice_span_skewed(dice_of(u), span_ms(20), span_ms(4000)), &stop_kind, i, 0, 0, NULL);
}

static bool stop_nodes(struct universe *u)
{
	if (dice_chance(dice_of(u), 500000))
		disaster_stop_all(u);
	else
		universe_add(u, span_ms(0), &stop_kind, choose_victim(u)->number, 0, 0, NULL);
	return false; /* counts when a node is told */
}

/* ---- the end of an era ---- */

/* The laws of Raft and of leases hold for one log. */
static void forget_log(struct universe *u)
{
	laws_fini(&u->laws);
	lease_laws_fini(&u->leases);
	u->laws = (struct laws){ 0 };
	u->leases = (struct lease_laws){ 0 };
	u->disaster.acked = 0;
	u->disaster.owes_gap = false;
	u->disaster.disturbed_at = u->now;
}

static enum err gather_base(void *arg, struct bytes piece)
{
	buf_append(arg, piece);
	return ERR_OK;
}

/* A restored cluster has one node. */
static bool restore_primary(struct universe *u)
{
	const struct chronicle *c = &u->disaster.chronicle;
	const struct known_file *base = NULL;
	struct buf backup = { 0 };

	for (const struct known_file *f = c->files; f < c->files + c->file_count; f++)
		if (f->fate == FATE_WHOLE && known_file_is_base(f))
			base = f;
	if (base == NULL)
		return false;
	envelope_read(u->disaster.target, base->name.text, NULL, (struct sink){ gather_base, &backup },
	    &(bool){ false });
	for (int i = 0; i < u->plan.nodes; i++)
		node_wipe(&u->nodes[i]);
	forget_log(u);
	u->disaster.nodes = u->plan.members = 1;
	u->story.speaker = 0;
	u->nodes[0].wiped = false;
	restore_node(&u->nodes[0], buf_bytes(&backup));
	buf_free(&backup);
	chronicle_begin_era(u, 0);
	nemesis_count(u, FAULT_NEW_HISTORY);
	return true;
}

static void copy_all_disks(struct universe *u)
{
	for (int i = 0; i < u->plan.nodes; i++)
		if (!node_up(&u->nodes[i]) || !replica_is_established(u->nodes[i].replica))
			return;
	story_tell(u, NOBODY, "all disks are copied");
	for (int i = 0; i < u->plan.nodes; i++)
		node_copy(&u->nodes[i]);
	u->disaster.copied_index = model_last(&u->model)->index;
}

static bool set_primary_back(struct universe *u)
{
	const uint64_t index = u->disaster.copied_index;
	struct lease_laws leases = u->leases;

	if (index == 0) {
		copy_all_disks(u);
		return false;
	}
	for (int i = 0; i < u->plan.nodes; i++) {
		node_set_back(&u->nodes[i]);
		u->nodes[i].set_back = false;
		net_forget(u, &u->nodes[i]);
	}
	/* The logs may have entries that were proposed before the copy, and that are committed only now. */
	u->leases = (struct lease_laws){ 0 };
	forget_log(u);
	u->leases = leases;
	u->leases.has_written = false; /* the last write is not in this log */
	model_go_back(&u->model, index);
	chronicle_begin_era(u, index);
	nemesis_count(u, FAULT_NEW_TIMELINE);
	return true;
}

static void on_succession(struct universe *u, const struct event *e)
{
	(void)e;
	if (u->healed)
		return;
	if (!(u->plan.faults[FAULT_NEW_HISTORY] ? restore_primary(u) : set_primary_back(u))) {
		universe_add(u, dice_span(dice_of(u), span_ms(500), span_ms(15000)), &succession_kind, NOBODY,
		    0, 0, NULL);
		return;
	}
	for (int i = 0; i < u->disaster.nodes; i++)
		plan_end(u, &restart_kind, 10000, (uint64_t)i);
}

/* ---- all of them ---- */

static bool (*const calamities[FAULTS])(struct universe *u) = {
	[FAULT_KILL] = kill_process,
	[FAULT_ISOLATE_ANY] = cut_off_node,
	[FAULT_TIME_OF_DAY] = jump_clocks,
	[FAULT_OUTAGE] = begin_outage,
	[FAULT_FILES] = harm_files,
	[FAULT_HISTORY] = lose_history,
	[FAULT_STOP] = stop_nodes,
};

static void on_calamity(struct universe *u, const struct event *e)
{
	if (u->healed)
		return;
	if (e->b != 0 && calamities[e->a](u)) {
		nemesis_count(u, (enum fault)e->a);
		if (e->a != FAULT_TIME_OF_DAY)
			u->disaster.disturbed_at = u->now;
	}
	universe_add(u, dice_span(dice_of(u), span_ms(1), span_ms(e->a == FAULT_HISTORY ? 70000 : 30000)),
	    &calamity_kind, NOBODY, e->a, 1, NULL);
}

static const struct event_kind calamity_kind = { "calamity", on_calamity },
			       set_right_kind = { "clocks are set right", on_set_right },
			       outage_end_kind = { "outage ends", on_outage_end },
			       rejoin_kind = { "rejoin", on_rejoin },
			       restart_kind = { "restart", on_restart }, stop_kind = { "stop", on_stop },
			       drain_kind = { "drain", on_drain }, exit_kind = { "exit", on_exit_of_node },
			       succession_kind = { "succession", on_succession };

void disaster_faults_start(struct universe *u)
{
	for (uint64_t f = 0; f < FAULTS; f++)
		if (u->plan.faults[f] && calamities[f] != NULL)
			universe_add(u, span_ms(1), &calamity_kind, NOBODY, f, 0, NULL);
	if (u->plan.faults[FAULT_NEW_HISTORY] || u->plan.faults[FAULT_NEW_TIMELINE])
		universe_add(u, dice_span(dice_of(u), span_ms(5000), span_ms(40000)), &succession_kind,
		    NOBODY, 0, 0, NULL);
}

bool disaster_is_sound(const struct universe *u)
{
	for (int i = 0; i < u->disaster.nodes; i++)
		if (!node_up(&u->nodes[i]) || disaster_witness(&u->nodes[i])->stops ||
		    memchr(u->net.cut[i], true, sizeof(u->net.cut[i])) != NULL)
			return false;
	return u->disaster.nodes > 0 && u->shippers.out == 0;
}

void disaster_faults_heal(struct universe *u)
{
	set_clocks(u, UINT64_MAX, 0);
	on_outage_end(u, NULL);
	net_heal(u);
	u->disaster.disturbed_at = u->now;
	for (int i = 0; i < u->disaster.nodes; i++)
		plan_end(u, &restart_kind, 100, (uint64_t)i);
}
