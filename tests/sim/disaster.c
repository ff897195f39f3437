#include <inttypes.h>
#include <sys/param.h>

#include "tests/sim/universe.h"

/* A shipper may pause for 8 s, and then needs an inspection and a base. */
#define CALM span_ms(15000)

static const struct event_kind write_kind, mood_kind, read_kind, second_kind;

static void draw_shippers(struct universe *u)
{
	struct shippers *all = &u->shippers;

	all->dice = dice_fork(&u->dice);
	all->options.interval = dice_span_skewed(&all->dice, span_ms(250), span_ms(1000));
	all->options.retention = dice_span_skewed(&all->dice, span_ms(20000), span_ms(1000000));
	all->options.chain_weight = dice_skewed(&all->dice, 1 << 19, 1 << 24);
	all->options.heartbeat = dice_span_skewed(&all->dice, span_ms(1000), span_ms(10000));
	all->files.on_change = disaster_on_file;
}

/* ---- the client ---- */

static void on_write(struct universe *u, const struct event *e)
{
	struct disaster *d = &u->disaster;
	struct node *n = &u->nodes[random_below(&d->dice, (uint64_t)u->plan.nodes)];
	const struct bytes key = chronicle_key(random_below(&d->dice, CHRONICLE_KEYS));
	struct buf steps = { 0 }, txn = { 0 };

	(void)e;
	universe_add(
	    u, dice_span_skewed(&d->dice, span_ms(20), span_ms(1000)), &write_kind, NOBODY, 0, 0, NULL);
	/* A write that waits for an election would get the same term and log time in both eras, and names cannot tell such entries apart. */
	if (!d->writes || !node_serves(n) || disaster_witness(n)->stops ||
	    (u->plan.nodes > 1 && replica_view(n->replica).leader == 0))
		return;
	d->requests++;
	if (dice_chance(&d->dice, 200000))
		kv_delete_step(&steps, key);
	else
		kv_put_step(&steps, key, bytes_of(&d->requests, sizeof(d->requests)), bytes_text(""));
	kv_txn_put(&txn, &(struct kv_txn){ .steps = buf_bytes(&steps) });
	u->deeds.asked++;
	u->story.speaker = n->number;
	replica_request(n->replica, DISASTER_CLIENT,
	    &(struct ipc_request){
		.id = d->requests, .kind = REQUEST_WRITE, .time_ms = 1000, .operation = buf_bytes(&txn) },
	    node_now(n));
	node_touch(n);
	buf_free(&steps);
	buf_free(&txn);
}

void disaster_on_answer(struct node *n, const struct ipc_answer *a)
{
	struct universe *u = n->universe;
	struct reader result = reader_of(a->result);
	struct kv_result r;

	if (a->error != ERR_OK || !kv_result_get(&result, &r))
		return;
	u->deeds.acked++;
	u->disaster.acked = MAX(u->disaster.acked, r.revision);
	story_note(u, n->number, "acknowledges revision %" PRIu64 " at %" PRIu64,
	    (uint64_t[6]){ r.revision, node_wall_ms(u, n->number) });
}

static void on_mood(struct universe *u, const struct event *e)
{
	struct disaster *d = &u->disaster;

	(void)e;
	if (u->healed)
		return;
	d->writes = !d->writes;
	universe_add(
	    u, dice_span_skewed(&d->dice, span_ms(1000), span_ms(20000)), &mood_kind, NOBODY, 0, 0, NULL);
}

/* ---- the course of a universe ---- */

uint64_t disaster_true_ms(const struct universe *u, struct instant when)
{
	return node_wall_ms(u, 0) -
	       (uint64_t)(u->nodes[0].wall_offset_ms + u->now.ns / 1000000 - when.ns / 1000000);
}

struct backup_history disaster_newest_history(const struct universe *u)
{
	const struct chronicle *c = &u->disaster.chronicle;

	return c->file_count > 0 ? c->files[c->file_count - 1].history : (struct backup_history){ 0 };
}

struct backup_history disaster_any_history(struct universe *u)
{
	const struct chronicle *c = &u->disaster.chronicle;

	return c->file_count > 0 ? c->files[random_below(&u->disaster.dice, c->file_count)].history
				 : (struct backup_history){ 0 };
}

static void on_read(struct universe *u, const struct event *e)
{
	(void)e;
	disaster_read_target(u);
	universe_add(
	    u, dice_span(&u->disaster.dice, span_ms(1), span_ms(6000)), &read_kind, NOBODY, 0, 0, NULL);
}

static void on_second(struct universe *u, const struct event *e)
{
	(void)e;
	disaster_check_reports(u);
	disaster_check_lag(u);
	universe_add(u, span_ms(1000), &second_kind, NOBODY, 0, 0, NULL);
}

static const struct event_kind write_kind = { "write", on_write }, mood_kind = { "mood", on_mood },
			       read_kind = { "read the target", on_read },
			       second_kind = { "second", on_second };

void disaster_live_for(struct universe *u, struct span length)
{
	const struct instant end = instant_add(u->now, length);

	do {
		universe_step(u);
		chronicle_follow(u);
	} while (!instant_passed(end, u->now));
}

static void write_for_a_while(struct universe *u)
{
	const uint64_t before = u->disaster.acked;

	u->disaster.writes = true;
	for (int seconds = 0; u->disaster.acked < before + 2; seconds++) {
		if (seconds == 30)
			universe_fail(u, "the primary takes no writes after everything was healed");
		disaster_live_for(u, span_ms(1000));
	}
}

/* Nodes learn of lost files when they inspect the target: at a reload, and four times in a retention. */
static void calm_down(struct universe *u)
{
	struct disaster *d = &u->disaster;

	story_tell(u, NOBODY, "everything is healed");
	u->healed = true;
	disaster_faults_heal(u);
	write_for_a_while(u);
	for (int i = 0; i < d->nodes && u->shippers.options.retention.ns / 2 > CALM.ns; i++)
		disaster_reload(&u->nodes[i]);
	d->writes = false;
	disaster_live_for(u, CALM);
	disaster_check_calm_reports(u);
	disaster_standby_heal(u);
}

/* A planned move: the nodes stop while the client writes. */
static void move_away(struct universe *u)
{
	struct disaster *d = &u->disaster;

	d->nodes = 0;
	disaster_stop_all(u);
	for (int i = 0; i < u->plan.nodes; i++)
		while (node_up(&u->nodes[i]))
			disaster_live_for(u, span_ms(100));
	if (d->chronicle.eras[d->chronicle.era].shipped < d->acked)
		universe_fail(u,
		    "all nodes have stopped cleanly, and the target lacks the acknowledged revision %" PRIu64,
		    d->acked);
}

static void lose_site(struct universe *u)
{
	u->disaster.nodes = 0;
	for (int i = 0; i < u->plan.nodes; i++)
		if (node_up(&u->nodes[i]))
			node_crash(&u->nodes[i], true);
}

void disaster_live(struct universe *u)
{
	struct disaster *d = &u->disaster;
	bool is_usable;

	d->dice = dice_fork(&u->dice);
	d->target = mem_target_new(&u->shippers.files, NULL, NULL);
	d->nodes = u->plan.nodes;
	d->outage_since = INSTANT_NEVER;
	draw_shippers(u);
	disaster_faults_start(u);
	disaster_standby_start(u);
	chronicle_follow(u);
	on_mood(u, NULL);
	universe_add(u, span_ms(1), &write_kind, NOBODY, 0, 0, NULL);
	universe_add(u, span_ms(1000), &read_kind, NOBODY, 0, 0, NULL);
	universe_add(u, span_ms(1000), &second_kind, NOBODY, 0, 0, NULL);
	disaster_live_for(u, u->plan.length);
	calm_down(u);
	is_usable = disaster_read_calm_target(u);
	write_for_a_while(u);
	if (u->plan.faults[FAULT_STOP])
		move_away(u);
	else
		lose_site(u);
	disaster_standby_promote(u, is_usable);
}

void disaster_fini(struct universe *u)
{
	disaster_standby_fini(u);
	target_close(u->disaster.target);
	chronicle_fini(&u->disaster.chronicle);
}
