#include <stdlib.h>

#include "tests/sim/universe.h"

#define LANES 2

struct target_lane {
	struct lane lane;
	struct sim_shipper *owner;
	struct lane_work work;
	struct jobs queued;
};

struct message {
	STAILQ_ENTRY(message) link;
	enum ipc_type type;
	struct buf content; /* its struct; then the text and the result of an answer */
};

/* One life of a backup worker. */
struct sim_shipper {
	struct lane_maker maker;
	struct node *node;
	uint64_t life;
	struct shipper_env env;
	struct shipper *shipper;
	struct metrics metrics;
	struct target_lane lanes[LANES];
	size_t lane_count;
	STAILQ_HEAD(, message) messages; /* of both directions, in order */
	struct ipc_shipper report; /* the last one */
	uint64_t gaps; /* of its metric, as last seen */
};

static const struct event_kind tick_kind, message_kind, lane_kind, fault_kind;

static void plan_step(struct sim_shipper *s, const struct event_kind *kind, struct span most, uint64_t b)
{
	struct universe *u = s->node->universe;

	universe_add(u, dice_span_skewed(&u->shippers.dice, span_us(50), most), kind, s->node->number,
	    s->life, b, NULL);
}

/* NULL: the event is for an earlier life. */
static struct sim_shipper *shipper_of(struct universe *u, const struct event *e)
{
	struct sim_shipper *s = u->nodes[e->node].shipper;

	return s != NULL && s->life == e->a ? s : NULL;
}

static void count_gaps(struct sim_shipper *s)
{
	const uint64_t more = s->metrics.backup_gaps_total->value - s->gaps;

	s->gaps += more;
	s->node->universe->shippers.gaps += more;
	s->node->universe->deeds.cases[CASE_SHIPPING_GAP] += more;
}

/* ---- the target and its lanes ---- */

static bool has_outage(const struct sim_shipper *s)
{
	return (s->node->universe->shippers.out >> s->node->number & 1) != 0;
}

static bool target_fails(void *arg)
{
	const struct sim_shipper *s = arg;
	struct universe *u = s->node->universe;
	const bool fails = has_outage(s) || dice_chance(&u->shippers.dice, u->shippers.errors);

	u->deeds.cases[CASE_TARGET_ERROR] += fails;
	return fails;
}

static void plan_lane(struct target_lane *l)
{
	plan_step(l->owner, &lane_kind, span_ms(l->owner->node->universe->healed ? 5 : 500),
	    (uint64_t)(l - l->owner->lanes));
}

static void submit_job(struct lane *lane, struct job *job)
{
	struct target_lane *l = (struct target_lane *)lane;

	if (STAILQ_EMPTY(&l->queued))
		plan_lane(l);
	STAILQ_INSERT_TAIL(&l->queued, job, link);
}

static void run_lane(struct target_lane *l, bool has_effect)
{
	struct jobs jobs = STAILQ_HEAD_INITIALIZER(jobs);
	struct job *job;

	STAILQ_CONCAT(&jobs, &l->queued);
	if (has_effect)
		l->work.turn(l->work.arg, &jobs);
	while ((job = STAILQ_FIRST(&jobs)) != NULL) {
		STAILQ_REMOVE_HEAD(&jobs, link);
		l->work.done(l->work.arg, job);
	}
	count_gaps(l->owner);
}

static void on_lane(struct universe *u, const struct event *e)
{
	struct sim_shipper *s = shipper_of(u, e);

	if (s != NULL && has_outage(s) && u->shippers.hangs)
		plan_lane(&s->lanes[e->b]);
	else if (s != NULL)
		run_lane(&s->lanes[e->b], true);
}

static void free_lane(struct lane *lane)
{
	(void)lane;
}

static struct lane *make_lane(
    struct lane_maker *maker, const char *name, struct lane_work work, struct span brief)
{
	static const struct lane_ops ops = { submit_job, free_lane };
	struct sim_shipper *s = (struct sim_shipper *)maker;
	struct target_lane *l = &s->lanes[s->lane_count++];

	(void)name;
	(void)brief;
	*l = (struct target_lane){ { &ops }, s, work, STAILQ_HEAD_INITIALIZER(l->queued) };
	return &l->lane;
}

/* ---- messages ---- */

static struct buf *post(struct sim_shipper *s, enum ipc_type type, struct bytes content)
{
	struct message *m = xcalloc(1, sizeof(*m));

	m->type = type;
	buf_append(&m->content, content);
	STAILQ_INSERT_TAIL(&s->messages, m, link);
	plan_step(s, &message_kind, span_ms(10), 0);
	return &m->content;
}

static void send_shipper(void *arg, const struct ipc_shipper *m)
{
	post(arg, IPC_SHIPPER, bytes_of(m, sizeof(*m)));
}

static void send_read_log(void *arg, const struct ipc_read_log *m)
{
	post(arg, IPC_READ_LOG, bytes_of(m, sizeof(*m)));
}

static void send_request(void *arg, const struct ipc_request *m)
{
	post(arg, IPC_REQUEST, bytes_of(m, sizeof(*m)));
}

static void send_credit(void *arg, const struct ipc_credit *m)
{
	post(arg, IPC_CREDIT, bytes_of(m, sizeof(*m)));
}

static void send_cancel(void *arg, const struct ipc_cancel *m)
{
	post(arg, IPC_CANCEL, bytes_of(m, sizeof(*m)));
}

void shippers_on_answer(struct node *n, const struct ipc_answer *a)
{
	struct buf *content = post(n->shipper, IPC_ANSWER, bytes_of(a, sizeof(*a)));

	buf_append(content, a->text);
	buf_append(content, a->result);
}

static void take_report(struct sim_shipper *s, const struct ipc_shipper *report)
{
	struct universe *u = s->node->universe;
	const struct ipc_duty duty = replica_shipper_reports(s->node->replica, report, node_now(s->node));

	u->deeds.cases[CASE_SHIPPER_GOES_ON] +=
	    s->report.index == 0 && !s->report.is_healthy && report->index != 0;
	u->deeds.cases[CASE_SHIPPER_GIVES_WAY] += report->is_healthy && !duty.ships;
	if (report->index > u->shippers.newest)
		u->shippers.newest = report->index;
	s->report = *report;
	post(s, IPC_DUTY, bytes_of(&duty, sizeof(duty)));
}

static void take_answer(struct sim_shipper *s, struct bytes encoded)
{
	struct ipc_answer a;

	memcpy(&a, encoded.data, sizeof(a));
	a.text.data = encoded.data + sizeof(a);
	a.result.data = a.text.data + a.text.size;
	shipper_on_answer(s->shipper, &a);
}

static void deliver(struct sim_shipper *s, const struct message *m)
{
	const void *content = m->content.data;
	const struct ipc_credit *credit = content;
	struct node *n = s->node;

	n->universe->shippers.first_bases += m->type == IPC_REQUEST && s->report.index == 0;
	if (m->type == IPC_DUTY)
		shipper_on_duty(s->shipper, content);
	else if (m->type == IPC_ANSWER)
		take_answer(s, buf_bytes(&m->content));
	else if (m->type == IPC_SHIPPER)
		take_report(s, content);
	else if (m->type == IPC_READ_LOG)
		replica_read_log(n->replica, SHIPPER_CLIENT, content, node_now(n));
	else if (m->type == IPC_REQUEST)
		replica_request(n->replica, SHIPPER_CLIENT, content, node_now(n));
	else if (m->type == IPC_CREDIT)
		replica_credit(n->replica, SHIPPER_CLIENT, credit->id, credit->bytes);
	else
		replica_cancel(n->replica, SHIPPER_CLIENT, ((const struct ipc_cancel *)content)->id);
}

static void drop_message(struct sim_shipper *s)
{
	struct message *m = STAILQ_FIRST(&s->messages);

	STAILQ_REMOVE_HEAD(&s->messages, link);
	buf_free(&m->content);
	free(m);
}

static void on_message(struct universe *u, const struct event *e)
{
	struct sim_shipper *s = shipper_of(u, e);

	if (s == NULL)
		return;
	deliver(s, STAILQ_FIRST(&s->messages));
	drop_message(s);
	count_gaps(s);
	node_touch(s->node);
}

/* ---- lives ---- */

static struct instant read_clock(void *arg)
{
	return node_now(((struct sim_shipper *)arg)->node);
}

static uint64_t read_wall_clock(void *arg)
{
	return node_wall_ms(
	    ((struct sim_shipper *)arg)->node->universe, ((struct sim_shipper *)arg)->node->number);
}

static void on_tick(struct universe *u, const struct event *e)
{
	struct sim_shipper *s = shipper_of(u, e);

	if (s != NULL)
		universe_add(u, instant_between(read_clock(s), shipper_tick(s->shipper)), &tick_kind, e->node,
		    e->a, 0, NULL);
}

void shippers_on_start(struct node *n)
{
	struct shippers *all = &n->universe->shippers;
	struct sim_shipper *s;

	if (!n->universe->plan.ships)
		return;
	s = n->shipper = xcalloc(1, sizeof(*s));
	s->maker.make = make_lane;
	s->node = n;
	s->life = ++all->lives;
	disaster_on_worker_start(n);
	STAILQ_INIT(&s->messages);
	s->env = (struct shipper_env){ mem_target_new(&all->files, target_fails, s),
		mem_target_new(&all->files, target_fails, s), &s->maker, &s->metrics, send_shipper,
		send_read_log, send_request, send_credit, send_cancel, read_clock, read_wall_clock, s };
	s->shipper = shipper_new(&all->options, &s->env);
	plan_step(s, &tick_kind, span_ms(500), 0);
}

void shippers_on_crash(struct node *n)
{
	struct sim_shipper *s = n->shipper;

	if (s == NULL)
		return;
	shipper_stand_down(s->shipper);
	/* A request that has left may still take effect. */
	for (size_t i = 0; i < LANES; i++)
		run_lane(&s->lanes[i], dice_chance(&n->universe->shippers.dice, 500000));
	shipper_free(s->shipper);
	target_close(s->env.delta_target);
	target_close(s->env.base_target);
	while (!STAILQ_EMPTY(&s->messages))
		drop_message(s);
	free(s);
	n->shipper = NULL;
}

void shippers_end_worker(struct node *n)
{
	n->universe->story.speaker = n->number;
	shippers_on_crash(n);
	replica_forget(n->replica, SHIPPER_CLIENT);
}

struct shipper *shippers_shipper_of(const struct node *n)
{
	return n->shipper->shipper;
}

const struct metrics *shippers_metrics_of(const struct node *n)
{
	return &n->shipper->metrics;
}

/* ---- faults ---- */

static void on_fault(struct universe *u, const struct event *e)
{
	struct shippers *all = &u->shippers;
	struct node *n = &u->nodes[random_below(&all->dice, (uint64_t)u->plan.nodes)];

	(void)e;
	shipping_laws_check_names(u);
	if (dice_chance(&all->dice, 300000))
		shipping_laws_restore(u, false);
	if (u->healed)
		return;
	universe_add(
	    u, dice_span_skewed(&all->dice, span_ms(200), span_ms(10000)), &fault_kind, NOBODY, 0, 0, NULL);
	all->out = dice_chance(&all->dice, 700000)   ? 0
		   : dice_chance(&all->dice, 500000) ? UINT64_MAX
						     : random_next(&all->dice);
	all->hangs = dice_chance(&all->dice, 500000);
	story_tell(
	    u, NOBODY, "the target %s for the nodes %#x", all->hangs ? "hangs" : "fails", (uint8_t)all->out);
	if (n->shipper != NULL && instant_passed(n->paused_until, u->now) &&
	    dice_chance(&all->dice, 200000)) {
		u->deeds.cases[CASE_SHIPPER_KILLED] += n->shipper->report.is_active;
		shippers_end_worker(n);
		shippers_on_start(n);
		node_touch(n);
	}
}

static const struct event_kind tick_kind = { "shipper", on_tick },
			       message_kind = { "shipper's message", on_message },
			       lane_kind = { "upload", on_lane }, fault_kind = { "target", on_fault };

void shippers_start(struct universe *u)
{
	struct shippers *all = &u->shippers;

	if (!u->plan.ships)
		return;
	all->dice = dice_fork(&u->dice);
	all->options.interval = dice_span_skewed(&all->dice, span_ms(100), span_ms(2000));
	all->options.retention = dice_span_skewed(&all->dice, span_ms(5000), span_ms(300000));
	all->options.chain_weight = dice_skewed(&all->dice, 1 << 18, 1 << 24);
	all->options.heartbeat = span_times(all->options.interval, (int64_t)(all->options.chain_weight % 8));
	all->errors = dice_chance(&all->dice, 500000) ? 0 : dice_skewed(&all->dice, 1000, 50000);
	all->files.piece_bytes = dice_skewed(&all->dice, 100, 100000);
	universe_add(u, span_ms(1000), &fault_kind, NOBODY, 0, 0, NULL);
}

void shippers_heal(struct universe *u)
{
	u->shippers.out = u->shippers.errors = 0;
}

bool shippers_are_current(struct universe *u)
{
	unsigned active = 0, current = 0;

	for (int i = 0; i < u->plan.nodes; i++) {
		const struct sim_shipper *s = u->nodes[i].shipper;

		if (s == NULL || !laws_member(u, s->node))
			continue;
		active += s->report.is_active;
		current += s->report.is_healthy && !s->report.insists && s->report.index == u->laws.committed;
	}
	return !u->plan.ships || (active == 1 && current == 1);
}
