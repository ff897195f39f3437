#include "tests/common/shipper_case.h"

#include <sys/param.h>

#include "worker/backup/chain/delta.h"

#define TICK_MS 500
#define TICKED_MS 60000

/* --- what the shipper is given --- */

static void submit_case_job(struct lane *lane, struct job *job)
{
	STAILQ_INSERT_TAIL(&((struct shipper_case_lane *)lane)->queued, job, link);
}

static void free_case_lane(struct lane *lane)
{
	(void)lane;
}

static struct lane *make_case_lane(
    struct lane_maker *maker, const char *name, struct lane_work work, struct span brief)
{
	static const struct lane_ops ops = { submit_case_job, free_case_lane };
	struct shipper_case *c = (struct shipper_case *)maker;
	struct shipper_case_lane *l = &c->lanes[c->lane_count++];

	(void)name;
	(void)brief;
	*l = (struct shipper_case_lane){ { &ops }, work, STAILQ_HEAD_INITIALIZER(l->queued), false };
	return &l->lane;
}

static void take_case_report(void *arg, const struct ipc_shipper *m)
{
	((struct shipper_case *)arg)->report = *m;
	((struct shipper_case *)arg)->owes_duty = true;
}

static void take_case_read(void *arg, const struct ipc_read_log *m)
{
	((struct shipper_case *)arg)->read = *m;
}

static void take_case_request(void *arg, const struct ipc_request *m)
{
	((struct shipper_case *)arg)->base_id = m->id;
}

static void ignore_case_credit(void *arg, const struct ipc_credit *m)
{
	(void)arg;
	(void)m;
}

static void ignore_case_cancel(void *arg, const struct ipc_cancel *m)
{
	(void)arg;
	(void)m;
}

static struct instant read_case_clock(void *arg)
{
	return ((struct shipper_case *)arg)->now;
}

static uint64_t read_case_wall_clock(void *arg)
{
	return ((struct shipper_case *)arg)->wall_ms;
}

static bool does_case_target_fail(void *arg)
{
	return ((struct shipper_case *)arg)->target_fails;
}

/* --- the consensus worker --- */

static void send_case_duty(struct shipper_case *c)
{
	struct ipc_duty duty = c->duty;

	c->owes_duty = false;
	duty.is_leaving = c->report.is_leaving;
	if (duty.is_leaving)
		duty.ships = c->report.index < duty.applied;
	if (c->report.wants_present && !c->lacks_majority) {
		duty.present_index = duty.applied;
		duty.present_ms = c->wall_ms + (uint64_t)c->leader_ahead_ms;
	}
	shipper_on_duty(c->shipper, &duty);
}

static void answer_case(struct shipper_case *c, uint64_t id, enum err e, struct bytes result, bool more)
{
	shipper_on_answer(c->shipper,
	    &(struct ipc_answer){ .id = id, .error = (uint16_t)e, .result = result, .more = more });
}

static void stream_case_log(struct shipper_case *c, struct ipc_read_log q)
{
	const uint64_t last = c->duty.applied;
	const struct ipc_log_end end = { last, last, c->duty.wall_ms, c->chain.points[last].tag,
		c->chain.hashes[last].high, c->chain.hashes[last].low };
	struct buf piece = { 0 };

	wire_put_entries(&piece, (struct entries){ &c->chain.entries[q.after + 1], last - q.after, 0 });
	answer_case(c, q.id, ERR_OK, bytes_of(&end, sizeof(end)), true);
	answer_case(c, q.id, ERR_OK, buf_bytes(&piece), false);
	buf_free(&piece);
}

static void answer_case_read(struct shipper_case *c)
{
	const struct ipc_read_log q = c->read;
	const struct bytes none = { 0 };

	c->read.id = 0;
	if (q.after + !q.only_checks < c->log_first)
		answer_case(c, q.id, ERR_COMPACTED, none, false);
	else if (!q.only_checks)
		stream_case_log(c, q);
	else if (q.after > c->duty.applied || q.tag != c->chain.points[q.after].tag)
		answer_case(c, q.id, ERR_CONFLICT, none, false);
	else
		answer_case(c, q.id, ERR_OK, none, false);
}

static void answer_case_base(struct shipper_case *c)
{
	const uint64_t id = c->base_id;

	c->base_id = 0;
	answer_case(c, id, ERR_OK, (struct bytes){ 0 }, true);
	answer_case(c, id, ERR_OK, buf_bytes(&c->chain.images[c->duty.applied]), false);
}

/* --- time --- */

static bool run_case_lane(struct shipper_case_lane *l)
{
	struct jobs jobs = STAILQ_HEAD_INITIALIZER(jobs);
	struct job *job;

	if (l->hangs || STAILQ_EMPTY(&l->queued))
		return false;
	STAILQ_CONCAT(&jobs, &l->queued);
	l->work.turn(l->work.arg, &jobs);
	while ((job = STAILQ_FIRST(&jobs)) != NULL) {
		STAILQ_REMOVE_HEAD(&jobs, link);
		l->work.done(l->work.arg, job);
	}
	return true;
}

static bool take_case_step(struct shipper_case *c)
{
	if (c->owes_duty)
		send_case_duty(c);
	else if (c->read.id != 0)
		answer_case_read(c);
	else if (c->base_id != 0)
		answer_case_base(c);
	else
		return run_case_lane(&c->lanes[0]) || run_case_lane(&c->lanes[1]);
	return true;
}

void shipper_case_pass(struct shipper_case *c, int64_t ms)
{
	for (int64_t passed = 0, step; passed < ms; passed += step) {
		step = passed < TICKED_MS ? TICK_MS : ms - passed;
		c->now = instant_add(c->now, span_ms(step));
		c->wall_ms += (uint64_t)step;
		shipper_tick(c->shipper);
		for (unsigned steps = 0; take_case_step(c); steps++)
			assert(steps < 1000);
	}
}

void shipper_case_write(struct shipper_case *c)
{
	assert(c->duty.applied < CHAIN_CASE_ENTRIES);
	c->duty.applied++;
	c->duty.wall_ms = c->wall_ms + (uint64_t)c->leader_ahead_ms;
	shipper_case_pass(c, 2000);
}

/* --- lives --- */

static void end_case_shipper(struct shipper_case *c)
{
	if (c->shipper == NULL)
		return;
	shipper_stand_down(c->shipper);
	for (size_t i = 0; i < c->lane_count; i++) {
		c->lanes[i].hangs = false;
		run_case_lane(&c->lanes[i]);
	}
	shipper_free(c->shipper);
	c->lane_count = c->read.id = c->base_id = 0;
	c->owes_duty = false;
}

void shipper_case_start(struct shipper_case *c)
{
	end_case_shipper(c);
	c->shipper = shipper_new(&c->options, &c->env);
	shipper_case_pass(c, 2000);
}

void shipper_case_init(struct shipper_case *c)
{
	*c = (struct shipper_case){ .maker.make = make_case_lane,
		.options = { .interval = span_ms(1000),
		    .retention = span_ms(7 * SHIPPER_CASE_DAY_MS),
		    .chain_weight = UINT64_MAX,
		    .heartbeat = span_ms(10000) },
		.wall_ms = CHAIN_CASE_TIME_MS };
	chain_case_init(&c->chain);
	c->duty = (struct ipc_duty){ .ships = true,
		.cluster = c->chain.playback.inventory.history.cluster,
		.applied = 1,
		.others_first = UINT64_MAX,
		.node = 7 };
	c->env = (struct shipper_env){ mem_target_new(&c->chain.files, does_case_target_fail, c),
		mem_target_new(&c->chain.files, does_case_target_fail, c), &c->maker, &c->metrics,
		take_case_report, take_case_read, take_case_request, ignore_case_credit, ignore_case_cancel,
		read_case_clock, read_case_wall_clock, c };
}

void shipper_case_fini(struct shipper_case *c)
{
	end_case_shipper(c);
	target_close(c->env.delta_target);
	target_close(c->env.base_target);
	chain_case_fini(&c->chain);
}

/* --- files --- */

size_t shipper_case_count(const struct shipper_case *c, const char *text)
{
	size_t count = 0;

	for (size_t i = 0; i < c->chain.files.count; i++)
		count += strstr(c->chain.files.list[i].name, text) != NULL;
	return count;
}

void shipper_case_remove(struct shipper_case *c, const char *text)
{
	struct target *t = c->chain.playback.inventory.target;

	for (size_t i = c->chain.files.count; i-- > 0;)
		if (strstr(c->chain.files.list[i].name, text) != NULL)
			t->ops->remove(t, c->chain.files.list[i].name);
}

void shipper_case_cut(struct shipper_case *c, const char *text)
{
	for (size_t i = 0; i < c->chain.files.count; i++)
		if (strstr(c->chain.files.list[i].name, text) != NULL)
			mem_files_put(&c->chain.files, c->chain.files.list[i].name, bytes_text(""));
}

struct heartbeat shipper_case_heartbeat(struct shipper_case *c, uint32_t timeline)
{
	struct inventory v = c->chain.playback.inventory;
	struct heartbeat h;
	enum err e;

	v.history.timeline = timeline;
	e = heartbeat_read(&v, &h);
	assert(e == ERR_OK);
	return h;
}
