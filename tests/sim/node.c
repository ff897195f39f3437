#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sysexits.h>

#include "tests/common/mem_table.h"
#include "tests/common/mem_tables.h"
#include "tests/common/sleep_audit.h"
#include "tests/sim/http_workers.h"
#include "tests/sim/sim_disk.h"
#include "tests/sim/universe.h"
/* One turn in this many is audited. */
#define AUDIT_TURNS 3

static const struct event_kind turn_kind, tick_kind, start_kind;

bool node_up(const struct node *n)
{
	return n->replica != NULL;
}

const struct layout *node_layout(const struct node *n)
{
	return &n->universe->plan.layouts[n->number];
}

bool node_is_filled(const struct node *n)
{
	return n->full_until.ns > n->universe->now.ns;
}

/* ---- clock ---- */

static int64_t rate(const struct node *n)
{
	return 1000000 + n->universe->plan.drift_ppm[n->number];
}

struct instant node_now(const struct node *n)
{
	__int128 passed = (__int128)MAX(n->universe->now.ns, n->clock_stands_until.ns) * rate(n) / 1000000;

	return (struct instant){ n->clock_offset_ns + (int64_t)passed };
}

static struct instant lane_clock(void *arg)
{
	return node_now(arg);
}

/* The nodes' clocks differ, some by less than the window tolerates and some by more. */
uint64_t node_wall_ms(const struct universe *u, int number)
{
	const int64_t wrong_ms =
	    u->plan.is_disaster ? u->nodes[number].wall_offset_ms : (int64_t)number * 3000;

	return UINT64_C(1800000000000) + (uint64_t)(u->now.ns / 1000000 + wrong_ms);
}

static uint64_t wall_clock(void *arg)
{
	const struct node *n = arg;

	return node_wall_ms(n->universe, n->number);
}

static int64_t by_clock(const struct node *n, struct span s)
{
	return (int64_t)((__int128)s.ns * rate(n) / 1000000);
}

/* From now until the node's clock shows `when`, rounded up; 0 when it does already. */
static struct span until(const struct node *n, struct instant when)
{
	__int128 left = (__int128)when.ns - node_now(n).ns;

	if (left <= 0)
		return span_us(0);
	return (struct span){ (int64_t)(left * 1000000 / rate(n)) + 2 };
}

/* ---- turns ---- */

/* One tick is due at most; one that comes early finds out by itself. */
static void set_tick(struct node *n)
{
	struct universe *u = n->universe;
	struct instant deadline = replica_deadline(n->replica);
	struct instant at;

	if (deadline.ns == INSTANT_NEVER.ns)
		return;
	at = instant_add(u->now, until(n, deadline));
	if (u->plan.timer_grain.ns > 0)
		at.ns = roundup(at.ns, u->plan.timer_grain.ns);
	if (n->tick_at.ns > u->now.ns && n->tick_at.ns <= at.ns)
		return;
	n->tick_at = at;
	universe_add(u, instant_between(u->now, at), &tick_kind, n->number, (uint64_t)at.ns, 0, NULL);
}

/* What a repair does about damage that was found at work. */
static void repair_decay(struct node *n)
{
	n->universe->deeds.cases[CASE_DECAY_FOUND]++;
	n->rotten = false;
	n->lost = n->losing = true;
	node_crash(n, false);
	node_restart_later(n, dice_span_skewed(&n->dice, span_ms(20), span_ms(3000)));
}

/* A replica that says it cannot go on is right only when its disk died, failed a call, lost a write or has no descriptor. */
static bool bury(struct node *n)
{
	bool dead = sim_disk_dead(n->disk);

	if (n->doomed == NULL && !dead)
		return false;
	if (!dead && n->outdated) {
		upgrade_outdated(n);
		return true;
	}
	if (!dead && n->denied && swap_explains_refusal(n))
		return true;
	if (!dead && (n->denied || value_damage_mend(n) || windows_explain_end(n))) {
		node_crash(n, false);
		node_restart_later(n, dice_span_skewed(&n->dice, span_ms(20), span_ms(3000)));
		return true;
	}
	if (!dead && !sim_disk_failed(n->disk) && n->set_back) {
		churn_set_back_noticed(n->universe, n);
		return true;
	}
	if (!dead && !sim_disk_failed(n->disk) && n->rotten && n->universe->plan.decays) {
		repair_decay(n);
		return true;
	}
	if (!dead && !sim_disk_failed(n->disk))
		universe_fail(n->universe, "n%d gave up on a sound disk: %s", n->number + 1, n->doomed);
	if (!dead || !n->died_in_window)
		nemesis_count(n->universe, !dead ? FAULT_DISK_ERROR : n->burning ? FAULT_SWEEP : FAULT_TORN);
	node_crash(n, dice_chance(&n->dice, 500000));
	node_restart_later(n, dice_span_skewed(&n->dice, span_ms(20), span_ms(3000)));
	return true;
}

bool node_dies(const struct node *n)
{
	return sim_disk_dead(n->disk);
}

bool node_is_slow(const struct node *n)
{
	struct instant until = n->slow_until.ns > n->hung_until.ns ? n->slow_until : n->hung_until;

	if (n->universe->nemesis.spell.until.ns + n->universe->nemesis.spell.turn.ns > until.ns)
		until = instant_add(n->universe->nemesis.spell.until, n->universe->nemesis.spell.turn);
	if (n->state_held_until.ns > until.ns)
		until = n->state_held_until;
	return until.ns + n->universe->plan.disk_slow_most.ns > n->universe->now.ns;
}

void node_check_disk(struct node *n)
{
	bury(n);
}

static bool has_unreturned_work(const struct node *n)
{
	for (unsigned i = 0; i < n->lane_count; i++)
		if (n->lane[i] != NULL && !STAILQ_EMPTY(&n->lane[i]->running))
			return true;
	return false;
}

/* An audit changes nothing, but takes longer than the turn. A part that was not woken stays so for several turns. */
static void flush_replica(struct node *n)
{
	const char *finding;

	if (n->universe->deeds.turns % AUDIT_TURNS != 0 || has_unreturned_work(n))
		replica_flush(n->replica, node_now(n));
	else if ((finding = sleep_audit_flush(n->replica, node_now(n))) != NULL)
		universe_fail(n->universe, "n%d: %s", n->number + 1, finding);
}

static void end_turn(struct node *n)
{
	struct universe *u = n->universe;

	n->turn_open = false;
	if (n->paused_until.ns > u->now.ns)
		n->turned_asleep = u->now;
	moves_tell(u, n);
	flush_replica(n);
	swap_on_turn(n);
	u->deeds.turns++;
	if (bury(n))
		return;
	laws_on_turn(u, n);
	joins_on_turn(n);
	watchers_on_turn(u, n);
	sim_http_on_turn(n);
	slow_reader_on_turn(n);
	flood_on_turn(n);
	set_tick(n);
}

void node_touch(struct node *n)
{
	if (n->replica == NULL || n->turn_open)
		return;
	n->turn_open = true;
	if (n->universe->plan.turn.ns == 0)
		end_turn(n);
	else
		universe_add(n->universe, dice_span(&n->dice, span_us(0), n->universe->plan.turn), &turn_kind,
		    n->number, 0, 0, NULL);
}

static void on_turn(struct universe *u, const struct event *e)
{
	end_turn(&u->nodes[e->node]);
}

static void on_tick(struct universe *u, const struct event *e)
{
	struct node *n = &u->nodes[e->node];

	if ((int64_t)e->a != n->tick_at.ns)
		return;
	n->tick_at = (struct instant){ 0 };
	if (instant_passed(replica_deadline(n->replica), node_now(n))) {
		replica_tick(n->replica, node_now(n));
		node_touch(n);
	} else {
		set_tick(n);
	}
}

/* ---- life ---- */

/* Except for watchers and etcd's clients, all clients of a node are those of one HTTP worker, and take what it has for them at one rate. */
static size_t unsent_of(struct node *n)
{
	const struct universe *u = n->universe;
	uint64_t us = (uint64_t)instant_between(n->taken_at, u->now).ns / 1000;
	uint64_t taken = us < 60000000 ? u->plan.taken_per_second * us / 1000000 : UINT64_MAX;

	if (u->plan.taken_per_second == 0)
		return 0;
	if (taken == 0)
		return n->unsent;
	n->unsent -= taken < n->unsent ? taken : n->unsent;
	n->taken_at = u->now;
	return n->unsent;
}

static void on_unsent(void *arg, uint32_t client, struct unsent *out)
{
	if (watchers_use(client)) {
		out->all = out->here = watchers_unsent(arg, client);
		return;
	}
	out->all = client == SIM_HTTP_CLIENT ? 0 : unsent_of(arg);
	out->here = out->all / 8;
}

static void end_loan(struct ipc_loan *loan)
{
	free(loan);
}

/* A third of the results find no room. The others get memory with old bytes, which no client may see. */
static struct ipc_loan *on_lend(void *arg, uint32_t client, size_t size)
{
	struct ipc_loan *loan = size % 3 == 0 ? NULL : xmalloc(sizeof(*loan) + size);

	(void)arg, (void)client;
	if (loan != NULL)
		*loan = (struct ipc_loan){ memset(loan + 1, 0xa5, size), end_loan };
	return loan;
}

static void on_answer(void *arg, uint32_t client, const struct ipc_answer *answer)
{
	struct node *n = arg;

	if (n->in_request)
		universe_fail(n->universe, "n%d answers request %" PRIu64 " from within replica_request()",
		    n->number + 1, answer->id);
	if (watchers_use(client)) {
		watchers_on_answer(n->universe, n, answer);
		return;
	}
	if (client == SHIPPER_CLIENT) {
		shippers_on_answer(n, answer);
		return;
	}
	if (client == DISASTER_CLIENT) {
		disaster_on_answer(n, answer);
		return;
	}
	if (client == FOUNDERS_CLIENT) {
		founders_on_answer(n, answer);
		return;
	}
	if (client == STRANGER_CLIENT || client == FIRST_ADMIN_CLIENT) {
		strangers_on_answer(n, client, answer);
		return;
	}
	if (client == FLOOD_CLIENT) {
		flood_on_answer(n, answer);
		return;
	}
	if (client == DISPUTE_CLIENT) {
		disputes_on_answer(n, answer);
		return;
	}
	if (client == SIM_HTTP_CLIENT) {
		sim_http_on_answer(n, answer);
		return;
	}
	n->unsent = unsent_of(n) + answer->result.size;
	if (tenants_use(client)) {
		tenants_on_answer(n->universe, client, answer);
		return;
	}
	if (client == USER_CLIENT) {
		users_on_answer(n->universe, answer);
		return;
	}
	if (client == CHURN_CLIENT) {
		churn_on_answer(n->universe, n, answer);
		return;
	}
	if (client == JOIN_CLIENT) {
		joins_on_answer(n, answer);
		return;
	}
	if (client == BACKUP_CLIENT) {
		backups_on_answer(n->universe, n, answer);
		return;
	}
	clients_on_answer(n->universe, n, client, answer);
	if (n->universe->sabotage == SABOTAGE_ANSWER && dice_chance(&n->dice, 10000))
		clients_on_answer(n->universe, n, client, answer);
}

static void on_fatal(void *arg, int status, const char *why)
{
	struct node *n = arg;

	story_tell(n->universe, n->number, "cannot go on (%d): %s", status, why);
	n->doomed = "fatal";
	n->outdated = status == EX_CONFIG && !n->universe->plan.installed;
	n->denied = status == EX_CONFIG && n->universe->plan.installed;
}

/* Every operator wrote the list in an order of their own. */
static void members_text(const struct node *n, struct buf *out)
{
	const struct universe *u = n->universe;
	int count = u->plan.members;

	for (int i = 0; (count > 1 || u->plan.founding == FOUNDING_LIST_OF_ONE) && i < count; i++) {
		const struct node *listed = &u->nodes[(n->number + i) % count];

		buf_printf(out, "%sn%d=%s", i == 0 ? "" : ", ", listed->number + 1, listed->address);
	}
}

/* What worker/consensus/repair/repair.c does: the state is set aside, and the replica told so. */
static enum err lose_state(struct node *n)
{
	enum err e;

	if (!n->losing)
		return ERR_OK;
	story_tell(n->universe, n->number, "has lost its state");
	e = tables_set_aside(&n->tables.tables, "lost");
	return e == ERR_NOT_FOUND ? ERR_OK : e;
}

static enum err open_replica(struct node *n, enum replica_part *damaged)
{
	struct universe *u = n->universe;
	const struct plan *p = &u->plan;
	struct buf members = { 0 };
	enum err e = ballast_begin(n);
	struct replica_env env = {
		.disk = n->disk,
		.ballast = n->ballast,
		.tables = &n->tables.tables,
		.transport = &n->transport.transport,
		.lanes = &n->lanes,
		.answer = on_answer,
		.unsent = on_unsent,
		.lend = on_lend,
		.fatal = on_fatal,
		.arg = n,
		.damaged = damaged,
		.clock = lane_clock,
		.wall_clock = wall_clock,
		.seed = random_next(&n->dice),
	};
	struct replica_options o = {
		.id = n->id,
		.peer = n->address,
		.http = n->http,
		.build = n->level_most > p->old_level ? "1.1" : "1.0",
		.joins = n->joiner.joins,
		.level_most = n->level_most,
		.election = p->election,
		.heartbeat = p->heartbeat,
		.prompt = p->prompt,
		.write_behind = p->write_behind,
		.request = p->request,
		.segment_bytes = scarcity_sizes(n).segment,
		.log_budget = scarcity_sizes(n).budget,
		.image_budget = scarcity_sizes(n).image_budget,
		.requests_max = p->requests_max,
		.request_bytes_max = p->request_bytes_max,
		.cache_bytes = p->cache_bytes,
		.result_bytes = p->result_bytes,
		.lane_bytes = p->lane_bytes,
		.rebuild_bytes = p->rebuild_bytes > 0 ? p->rebuild_bytes : node_layout(n)->rebuild_bytes,
		.slice_work = node_layout(n)->slice_work,
		.placeholders_from = node_layout(n)->placeholders_from,
		.load_lanes = 2,
		.collector_bytes = node_layout(n)->collector_bytes,
		.window_disk = node_layout(n)->window_disk,
		.listed_changes = p->listed_changes == 0 ? 0 : p->listed_changes + (size_t)n->number,
		.scrub = p->scrub,
		.scrub_bytes = p->scrub_bytes,
		.message_bytes_max = p->message_bytes,
		.window_bytes_max = p->window_bytes,
		.uncommitted_bytes_max = p->uncommitted_bytes,
		.window_age = p->window_age[n->number],
		.window_step = { p->window_age[n->number].ns / 24 },
		.window_memory = p->window_memory[n->number],
		.access_grace = p->access_grace,
		.first_admins = strangers_option_of(n),
		.state_quota = squeeze_option_of(n->universe, n),
		.quota_count_keys = 100,
		.hash_every = p->hash_every,
		.state_lost = n->losing ? "the simulation has lost it" : NULL,
	};

	if (e != ERR_OK || (e = lose_state(n)) != ERR_OK)
		return e;
	/* A process that dies before this is noted in the new state leaves one that is empty, as if there had been none. */
	n->losing = false;
	login_laws_configure(n, &o, &env);
	priorities_configure(n, &o);
	if (p->installed)
		installer_configure(n, &o);
	else if (!n->unlisted)
		members_text(n, &members);
	o.members = buf_text(&members);
	if ((e = swap_open(n, &o.initial)) == ERR_OK)
		e = replica_open(&n->replica, &o, &env, node_now(n));
	blob_unref(o.initial.members);
	buf_free(&members);
	return e;
}

static void begin_life(struct node *n)
{
	n->life++;
	n->turn_open = n->in_request = n->in_lane = n->outdated = n->denied = n->died_in_window = false;
	n->announced = n->announced > n->level_most ? n->announced : n->level_most;
	n->doomed = NULL;
	n->state_held_until = (struct instant){ 0 };
	n->tick_at = n->paused_until = n->clock_stands_until = n->hung_until = (struct instant){ 0 };
	n->first = n->purged = n->commit = n->applied = n->led_term = n->told_revision = 0;
	n->config = (struct raft_config){ 0 };
	n->clock_offset_ns = (int64_t)dice_between(&n->dice, 1000000000, 1000000000000);
	n->burning = n->fuse > 0;
	sim_disk_set_fuse(n->disk, n->fuse);
	sim_disk_set_misses(n->disk, node_layout(n)->misses);
	n->fuse = 0;
	memset(n->lane, 0, sizeof(n->lane));
	n->lane_count = 0;
	net_attach(n->universe, n);
}

/* Damage on a disk must be refused. Whoever looks after the node then restores what was there. A log that does not go
 * back to the state that there is leads to that state's loss once more. */
static bool refused_damage(struct node *n, enum err e, enum replica_part damaged)
{
	bool loses = n->lost && damaged == PART_STATE;

	if (e != ERR_DAMAGED || (!loses && !sim_disk_unflip(n->disk)))
		return false;
	n->losing = loses;
	n->universe->deeds.refused_damage++;
	n->replica = NULL;
	node_crash(n, false);
	node_restart_later(n, dice_span_skewed(&n->dice, span_ms(20), span_ms(1000)));
	return true;
}

bool node_start(struct node *n)
{
	struct universe *u = n->universe;
	enum replica_part damaged = PART_NONE;
	enum err e;

	assert(n->replica == NULL);
	if (stand_ins_hold_start(n))
		return false;
	begin_life(n);
	u->story.speaker = n->number;
	story_tell(u, n->number, "starts, life %u", n->life);
	windows_before_start(n);
	if ((e = open_replica(n, &damaged)) != ERR_OK) {
		n->replica = NULL;
		/* Without any room, and nothing put by yet, it says so and ends. */
		if (e == ERR_NO_SPACE && node_is_filled(n)) {
			node_crash(n, false);
			node_restart_later(n, span_ms(500));
			return false;
		}
		if (refused_damage(n, e, damaged))
			return false;
		if (e == ERR_VERSION) {
			upgrade_outdated(n);
			return false;
		}
		if (!sim_disk_dead(n->disk) && !sim_disk_failed(n->disk))
			universe_fail(u, "n%d cannot start on a sound disk: %s", n->number + 1, err_text(e));
		bury(n);
		return false;
	}
	sim_disk_unflip_never(n->disk);
	u->deeds.restarts += n->life > 1;
	if (!founders_is_apart(n))
		windows_on_start(n);
	sim_http_on_start(n);
	slow_reader_on_start(n);
	shippers_on_start(n);
	flood_on_start(n);
	joins_on_start(n);
	node_touch(n);
	return n->replica != NULL;
}

void node_crash(struct node *n, bool power)
{
	struct universe *u = n->universe;
	uint64_t unsynced = sim_disk_volatile(n->disk);

	story_tell(u, n->number, "%s, %" PRIu64 " bytes and %zu commits were not synced",
	    power ? "loses its power" : "is killed", unsynced,
	    mem_table_volatile(sim_tables_look(&n->tables)));
	windows_on_crash(n, power);
	sim_disk_die(n->disk);
	if (n->replica != NULL)
		replica_close(n->replica);
	n->replica = NULL;
	ballast_end(n);
	clients_on_crash(u, n);
	tenants_on_crash(u, n);
	watchers_on_loss(u, n);
	sim_http_on_crash(n, power);
	shippers_on_crash(n);
	n->life++; /* whatever is on its way to it does not arrive */
	net_detach(u, n, power);
	sim_disk_revive(n->disk, power);
	sim_tables_crash(&n->tables, power);
	machine_on_crash(n);
	u->deeds.crashes++;
}

static void add_losses(struct node *n)
{
	const struct sim_disk_counts *c = sim_disk_counts(n->disk);
	uint64_t *cases = n->universe->deeds.cases;

	cases[CASE_VALUE_DEATH] += c->values.deaths;
	cases[CASE_VALUE_ERROR] += c->values.errors;
	cases[CASE_VALUE_WRITEBACK] += c->values.writebacks;
	cases[CASE_VALUE_NO_SPACE] += c->values.no_space;
	cases[CASE_VALUE_UNSYNCED] += c->values.unsynced;
	cases[CASE_VALUE_CUT] += c->values.cuts;
	cases[CASE_VALUE_REMOVAL] += c->values.removals;
	cases[CASE_VALUE_MISS] += c->values.misses;
	n->universe->deeds.writes_lost += c->writes.lost;
	n->universe->deeds.writes_torn += c->writes.torn;
	n->universe->deeds.names_lost += c->names_lost;
}

void node_wipe(struct node *n)
{
	if (node_up(n))
		node_crash(n, false);
	sim_http_on_crash(n, true);
	story_tell(n->universe, n->number, "gets an empty disk");
	add_losses(n);
	sim_disk_free(n->disk);
	sim_tables_fini(&n->tables);
	n->disk = sim_disk_new(random_next(&n->dice));
	sim_tables_init(&n->tables, n);
	n->incarnation = 0;
	n->announced = 0;
	n->full_until = n->universe->now;
	n->wiped = true;
	n->may_be_added = n->joiner.joins = n->joiner.client.bootstrap = false;
	n->joiner.witness = NULL;
	n->window = (struct window_watch){ 0 };
	n->damage = (struct value_damage){ 0 };
	n->rotten = false;
	net_forget(n->universe, n);
}

static void drop_copy(struct node *n)
{
	sim_disk_free(n->copy);
	mem_tables_free(n->state_copy);
	n->copy = NULL;
	n->state_copy = NULL;
}

void node_copy(struct node *n)
{
	drop_copy(n);
	n->copy = sim_disk_copy(n->disk, random_next(&n->dice));
	n->state_copy = sim_tables_copy(&n->tables);
	n->copied_life = n->life;
	n->window.copied_floor = n->window.floor;
}

void node_set_back(struct node *n)
{
	node_crash(n, true);
	story_tell(n->universe, n->number, "gets an earlier copy of its disk");
	add_losses(n);
	sim_disk_free(n->disk);
	n->disk = n->copy;
	sim_tables_put_back(&n->tables, n->state_copy);
	n->copy = NULL;
	n->state_copy = NULL;
	n->set_back = true;
	n->damage = (struct value_damage){ 0 };
	n->window.image_revision = 0;
	/* What it has fetched since the copy is gone. */
	n->window.floor = MAX(n->window.floor, n->window.copied_floor);
}

void node_name(struct node *n, const struct node *as)
{
	n->id[0] = 'n';
	n->id[1] = (char)('1' + as->number);
}

bool node_misleads(const struct node *n)
{
	return n->rotten && node_up(n) && !replica_view(n->replica).quarantined;
}

bool node_is_outside(const struct node *n)
{
	struct replica_view v = replica_view(n->replica);

	return v.quarantined || v.visits || v.removed;
}

bool node_relays(const struct node *n)
{
	return node_is_outside(n) || replica_view(n->replica).lags;
}

bool node_serves(const struct node *n)
{
	return node_up(n) && !swap_is_unfinished(n) &&
	       (replica_view(n->replica).cluster != 0 || n->joiner.joins || founders_is_apart(n) ||
		   (!n->wiped && n->number < n->universe->plan.members));
}

static void on_start(struct universe *u, const struct event *e)
{
	if (u->nodes[e->a].replica == NULL && !u->nodes[e->a].is_gone && !swap_holds(&u->nodes[e->a]))
		node_start(&u->nodes[e->a]);
}

void node_restart_later(struct node *n, struct span delay)
{
	universe_add(n->universe, delay, &start_kind, NOBODY, (uint64_t)n->number, 0, NULL);
}

/* Nobody sleeps through the healing: what waits for it has been put off until then. */
void node_pause(struct node *n, struct span length, bool clock_too)
{
	struct universe *u = n->universe;
	int64_t left_ns = u->plan.length.ns - u->now.ns;

	if (n->paused_until.ns > u->now.ns || left_ns <= 0)
		return;
	if (length.ns > left_ns)
		length.ns = left_ns;
	n->paused_until = instant_add(u->now, length);
	if (clock_too) {
		n->clock_offset_ns -= by_clock(n, length);
		n->clock_stands_until = n->paused_until;
	}
	story_note(u, n->number,
	    clock_too ? "is stopped with its clock for %" PRIu64 " ms" : "is stopped for %" PRIu64 " ms",
	    (uint64_t[6]){ (uint64_t)span_to_ms(length) });
}

/* To the node it is a pause that takes no time for the others. */
void node_jump(struct node *n, struct span length)
{
	n->clock_offset_ns += length.ns;
	n->jumped = n->paused_until = n->universe->now;
	n->window.index_since.ns -= length.ns;
	story_note(n->universe, n->number, "has its clock jump by %" PRIu64 " ms",
	    (uint64_t[6]){ (uint64_t)span_to_ms(length) });
	replica_tick(n->replica, node_now(n));
	node_touch(n);
}

struct node *node_leading(struct universe *u)
{
	struct node *found = NULL;
	uint64_t term = 0;

	for (int i = 0; i < u->plan.nodes; i++) {
		struct replica_view v;

		if (!node_up(&u->nodes[i]))
			continue;
		v = replica_view(u->nodes[i].replica);
		if (v.leads && v.term > term) {
			found = &u->nodes[i];
			term = v.term;
		}
	}
	return found;
}

static const struct event_kind turn_kind = { "turn", on_turn }, tick_kind = { "tick", on_tick },
			       start_kind = { "start", on_start };

void sim_nodes_init(struct universe *u)
{
	for (int i = 0; i < u->plan.nodes; i++) {
		struct node *n = &u->nodes[i];

		n->universe = u;
		n->number = i;
		n->dice = dice_fork(&u->dice);
		node_name(n, n);
		strcpy(n->address, "n0:9001");
		strcpy(n->http, "http://n0:8001");
		n->address[1] = n->http[8] = n->id[1];
		n->disk = sim_disk_new(random_next(&n->dice));
		if (u->sabotage == SABOTAGE_DISK)
			sim_disk_lie(n->disk);
		if (u->sabotage == SABOTAGE_VALUES)
			sim_disk_lie_about_values(n->disk);
		sim_tables_init(&n->tables, n);
		n->unlisted = i >= u->plan.members;
		n->level_most = u->plan.faults[FAULT_UPGRADE] ? u->plan.old_level : FEATURE_LEVEL_MOST;
		lanes_init(n);
		if (installer_starts_late(n))
			continue;
		node_restart_later(
		    n, u->plan.together ? span_ms(1) : dice_span_skewed(&n->dice, span_us(1), span_ms(300)));
	}
}

void sim_nodes_fini(struct universe *u)
{
	for (int i = 0; i < u->plan.nodes; i++) {
		struct node *n = &u->nodes[i];

		sim_disk_die(n->disk);
		if (n->replica != NULL)
			replica_close(n->replica);
		shippers_on_crash(n);
		ballast_end(n);
		net_detach(u, n, false);
		add_losses(n);
		sim_disk_free(n->disk);
		sim_tables_fini(&n->tables);
		drop_copy(n);
	}
}
