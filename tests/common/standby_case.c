#include "tests/common/standby_case.h"

#include <fnmatch.h>
#include <stdlib.h>
#include <sys/param.h>

#include "tests/common/mem_tables.h"
#include "worker/backup/chain/heartbeat.h"

#define START_MS 1000000000

/* A target has no room for an argument, so one case runs at a time. */
static struct standby_case *running;
static const struct target_ops *plain_ops;

static enum err fail_if_wanted(struct target *t, const char *name)
{
	return running->failing != NULL && fnmatch(running->failing, name, 0) == 0
		   ? target_fail(t, running->error, "the test refuses it")
		   : ERR_OK;
}

static enum err list_for_standby(struct target *t, const struct target_listing *l)
{
	const enum err e = fail_if_wanted(t, l->folder);

	return e != ERR_OK ? e : plain_ops->list(t, l);
}

static enum err read_for_standby(struct target *t, const char *name, struct sink to)
{
	const enum err e = fail_if_wanted(t, name);

	running->now_ms += running->read_ms;
	running->delta_reads += strstr(name, "/delta/") != NULL;
	running->base_reads += strstr(name, "/base/") != NULL;
	return e != ERR_OK ? e : plain_ops->read(t, name, to);
}

/* --- what the standby is given --- */

static void submit_round(struct lane *lane, struct job *job)
{
	(void)lane;
	assert(running->job == NULL);
	running->job = job;
}

static void free_rounds(struct lane *lane)
{
	(void)lane;
	running->job = NULL;
}

static struct lane *make_rounds(
    struct lane_maker *m, const char *name, struct lane_work work, struct span brief)
{
	static const struct lane_ops ops = { submit_round, free_rounds };

	(void)m, (void)name, (void)brief;
	running->work = work;
	running->lane.ops = &ops;
	return &running->lane;
}

static struct instant read_case_clock(void *arg)
{
	return (struct instant){ span_ms(((struct standby_case *)arg)->now_ms).ns };
}

uint64_t standby_case_wall_ms(const struct standby_case *c)
{
	return CHAIN_CASE_TIME_MS + 60000 + (uint64_t)(c->now_ms - START_MS);
}

static uint64_t read_case_wall_clock(void *arg)
{
	return standby_case_wall_ms(arg);
}

static void must_keep_case(void *arg, enum err e)
{
	(void)arg;
	assert(e == ERR_OK);
}

static void note_case_history(void *arg, struct backup_history h)
{
	((struct standby_case *)arg)->noted = h;
}

static void replace_text(struct buf *b, struct bytes text)
{
	buf_clear(b);
	buf_append(b, text);
}

static void note_case_sightings(void *arg, struct bytes sightings)
{
	replace_text(&((struct standby_case *)arg)->sightings, sightings);
}

static enum standby_finding probe_case(void *arg, uint64_t cluster, struct bytes members, struct buf *who)
{
	struct standby_case *c = arg;

	assert(cluster == c->noted.cluster && members.size > 0);
	c->probes++;
	buf_append_text(who, "n1");
	return c->finding;
}

static bool convert_case(void *arg, struct standby_state *state, struct buf *description)
{
	(void)arg, (void)state;
	buf_append_text(description, "done");
	return true;
}

static void wake_case(void *arg, struct instant at)
{
	((struct standby_case *)arg)->wake_ms = span_to_ms((struct span){ at.ns });
}

static void show_case(void *arg, const char *text)
{
	replace_text(&((struct standby_case *)arg)->shown, bytes_text(text));
}

static void tell_case(void *arg, const char *text)
{
	buf_printf(&((struct standby_case *)arg)->told, "%s\n", text);
}

static void reply_to_case(void *arg, int status, const char *text)
{
	struct standby_case *c = arg;

	assert(c->status == STANDBY_CASE_WAITS);
	c->status = status;
	replace_text(&c->reply, bytes_text(text));
}

/* --- the case --- */

void standby_case_init(struct standby_case *c)
{
	static struct target_ops ops;

	*c = (struct standby_case){ .lanes.make = make_rounds,
		.tables = mem_tables_new(),
		.metrics = xcalloc(1, sizeof(struct metrics)),
		.now_ms = START_MS };
	running = c;
	chain_case_init(&c->chain);
	c->target = mem_target_new(&c->chain.files, NULL, NULL);
	plain_ops = c->target->ops;
	ops = *plain_ops;
	ops.list = list_for_standby;
	ops.read = read_for_standby;
	c->target->ops = &ops;
	chain_case_ship_base(&c->chain, 2);
	chain_case_ship_delta(&c->chain, 2, 3);
}

void standby_case_fini(struct standby_case *c)
{
	standby_case_stop(c);
	target_close(c->target);
	chain_case_fini(&c->chain);
	mem_tables_free(c->tables);
	free(c->metrics);
	buf_free(&c->sightings);
	buf_free(&c->shown);
	buf_free(&c->told);
	buf_free(&c->reply);
}

void standby_case_start(struct standby_case *c)
{
	const struct standby_env env = { { .target = c->target,
					     .history = c->chain.playback.inventory.history },
		c->tables, &c->lanes, c->metrics, read_case_clock, read_case_wall_clock, must_keep_case,
		note_case_history, note_case_sightings, probe_case, convert_case, NULL, NULL, wake_case,
		show_case, tell_case, reply_to_case, c };
	const struct standby_options o = {
		.interval = span_ms(1000), .history = c->noted, .sightings = buf_bytes(&c->sightings)
	};

	c->standby = standby_new(&o, &env);
	standby_tick(c->standby);
}

void standby_case_stop(struct standby_case *c)
{
	if (c->standby != NULL)
		standby_free(c->standby);
	c->standby = NULL;
}

/* Returns false if nothing happens before that time. */
static bool step_case(struct standby_case *c, int64_t end_ms)
{
	struct job *job = c->job;

	if (job != NULL) {
		c->job = NULL;
		c->work.turn(c->work.arg, NULL);
		c->work.done(c->work.arg, job);
		return true;
	}
	if (c->standby == NULL || c->wake_ms > end_ms) {
		c->now_ms = MAX(c->now_ms, end_ms);
		return false;
	}
	c->now_ms = MAX(c->now_ms, c->wake_ms);
	c->wake_ms = INT64_MAX;
	standby_tick(c->standby);
	return true;
}

void standby_case_pass(struct standby_case *c, int64_t ms)
{
	const int64_t end_ms = c->now_ms + ms;

	while (step_case(c, end_ms) && c->now_ms <= end_ms)
		continue;
}

int standby_case_await(struct standby_case *c, int64_t most_ms)
{
	const int64_t end_ms = c->now_ms + most_ms;

	while (c->status == STANDBY_CASE_WAITS && c->now_ms <= end_ms && step_case(c, end_ms))
		continue;
	return c->status;
}

int standby_case_promote(struct standby_case *c, bool forces, int64_t most_ms)
{
	c->status = STANDBY_CASE_WAITS;
	standby_promote(c->standby, forces);
	return standby_case_await(c, most_ms);
}

void standby_case_beat(struct standby_case *c, struct backup_history h, uint64_t index, uint64_t time_ms)
{
	const struct inventory v = { .target = c->chain.playback.inventory.target, .history = h };

	heartbeat_write(&v, &(struct heartbeat){ .complete = { index, index, time_ms,
						     c->chain.points[MIN(index, CHAIN_CASE_ENTRIES)].tag },
				.shipper = 1,
				.sequence = ++c->beats,
				.period_ms = 10000,
				.written_ms = time_ms });
}

void standby_case_fake(struct standby_case *c, struct backup_history h, struct chain_file f)
{
	void *zeros = xcalloc(1, f.size + 1);

	mem_files_put(&c->chain.files, chain_file_name(h, &f).text, bytes_of(zeros, f.size + 1));
	free(zeros);
}

void standby_case_remove(struct standby_case *c, const char *pattern)
{
	struct target *t = c->chain.playback.inventory.target;

	for (size_t i = c->chain.files.count; i > 0; i--) {
		char *name = xstrdup(c->chain.files.list[i - 1].name);

		if (fnmatch(pattern, name, 0) == 0)
			t->ops->remove(t, name);
		free(name);
	}
}
