#include "worker/raft/append.h"

#include <assert.h>

#include "worker/raft/configs.h"
#include "worker/raft/progress.h"

void add_entry(struct raft *r, const struct entry *e)
{
	raft_log_add(&r->log, e);
	if (e->type == ENTRY_CONFIG) {
		/* The leader checks a configuration before it proposes it. An unreadable one here means that a node
		 * is broken, and without members this one could not go on safely. */
		bool sound = push_config(r, e->pos.index, e->data);

		assert(sound);
		if (r->role == RAFT_LEADER)
			follow_config(r);
	}
}

uint64_t raft_time_ms(const struct raft *r, struct instant now)
{
	int64_t led_ms = span_to_ms(instant_between(r->led_since, now));
	uint64_t time_ms = r->led_from_ms + (uint64_t)(led_ms > 0 ? led_ms : 0);

	/* Log time never falls, even if an earlier leader's clock was faster. */
	return time_ms < r->log.last_time_ms ? r->log.last_time_ms : time_ms;
}

void add_noop(struct raft *r, uint64_t time_ms)
{
	struct entry noop = { { r->hard.term, r->log.last.index + 1 }, time_ms, ENTRY_NOOP,
		blob_new((struct bytes){ NULL, 0 }) };

	add_entry(r, &noop);
	blob_unref(noop.data);
}

/* A write to disk that is under way covers entries that are now removed. When it completes, it must not declare the
 * entries that replace them durable (E10). */
void truncate_log(struct raft *r, uint64_t index)
{
	raft_log_truncate(&r->log, index);
	for (size_t i = 0; i < r->ticket_count; i++)
		if (r->tickets[i].index >= index)
			r->tickets[i].index = index - 1;
	/* The configuration before a truncated one is in force again (M4). */
	while (config_now(r)->index >= index)
		raft_config_free(&r->configs[--r->config_count]);
}

void advance_commit(struct raft *r, uint64_t index)
{
	if (index <= r->log.commit)
		return;
	assert(index <= r->log.last.index);
	r->log.commit = index;
}

struct instant raft_time_reaches(const struct raft *r, uint64_t time_ms)
{
	return instant_add(r->led_since, span_ms((int64_t)(time_ms - r->led_from_ms)));
}
