#include "worker/backup/chain/restore_plan.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "common/text/encoding.h"
#include "common/text/moment.h"
#include "common/text/text.h"
#include "worker/backup/chain/time_search.h"

#define HEARTBEAT_GRACE_MS 5000 /* for its way to the target, and for clocks that differ */
#define HEARTBEAT_WAIT_MS_MOST 30000
#define HEARTBEATS_AWAITED_MOST 3 /* the first may have been under way, and their time may lag */
#define HEARTBEAT_POLL_MS 200
#define NO_LATER_WRITE                                                                                       \
	"the target has no later write; if the shipping node lagged or its clock was fast, the "             \
	"last writes before that time are missing"

const char *restore_parse_goal(const char *text, uint64_t now_ms, struct backup_goal *out)
{
	int64_t ms;

	*out = (struct backup_goal){ 0 };
	if (text_number(encoding_strip(bytes_text(text)), &out->revision))
		return out->revision == 0 ? "is not a valid revision" : NULL;
	if (!moment_parse(bytes_text(text), (int64_t)now_ms, &ms))
		return "is neither a revision nor a time like " MOMENT_EXAMPLES;
	*out = (struct backup_goal){ .time_ms = ms > 0 ? (uint64_t)ms : 1 };
	return NULL;
}

char *restore_split_url(const char *url, struct backup_history *history)
{
	char *root = xstrdup(url), *name;

	for (size_t size = strlen(root);
	    size > 1 && root[size - 1] == '/' && strstr(root, "://") != root + size - 3; size--)
		root[size - 1] = '\0';
	for (name = root; name != NULL && !chain_parse_history(name, history);)
		name = strchr(name, '/') != NULL ? strchr(name, '/') + 1 : NULL;
	if (name == NULL)
		*history = (struct backup_history){ 0 };
	else if (name == root)
		memcpy(root, ".", sizeof("."));
	else
		name[name == root + 1 ? 0 : -1] = '\0';
	return root;
}

/* Whoever names the outer history gets the inner one too. */
static bool is_history_on_offer(const struct survey *s, const struct surveyed *x)
{
	for (size_t i = 0; i < s->count; i++)
		if (!s->list[i].is_discarded && backup_history_is_within(x->history, s->list[i].history))
			return false;
	return !x->is_discarded;
}

enum err restore_choose_history(struct inventory *v)
{
	struct buf names = { 0 }, deleted = { 0 }, contents = { 0 }, overlap = { 0 };
	const struct surveyed *chosen = NULL;
	struct survey s;
	size_t count = 0;
	enum err e;

	if (v->history.timeline != 0)
		return ERR_OK;
	e = survey_take(v->target, v->history, &s);
	for (const struct surveyed *x = s.list; x < s.list + s.count; x++) {
		if (!is_history_on_offer(&s, x))
			continue;
		chosen = x;
		count++;
		buf_printf(&names, " /%s", chain_history_name(x->history).text);
		buf_printf(&contents, "; %s ", chain_history_name(x->history).text);
		survey_describe(x, &contents);
		if (x->last_ms != 0 && !x->is_empty)
			buf_printf(&contents, ", and ends at %s", chain_describe_time(x->last_ms).text);
		for (const struct surveyed *earlier = s.list; earlier < x; earlier++)
			if (is_history_on_offer(&s, earlier))
				survey_tell_overlap(earlier, x, "; ", &overlap);
		if (x->is_deleted)
			buf_printf(&deleted,
			    "; all files of %s were deleted, but the bucket still has them, so remove their "
			    "delete markers",
			    chain_history_name(x->history).text);
	}
	if (e == ERR_OK && chosen == NULL)
		e = target_fail(v->target, ERR_NOT_FOUND, RESTORE_NO_HISTORY);
	else if (e == ERR_OK && count > 1)
		e = target_fail(v->target, ERR_CONFLICT,
		    "the target has %zu generations, which holdfastctl backup --list shows; append one to "
		    "the target's name:%s%s%s%s",
		    count, buf_text(&names), buf_text(&deleted), buf_text(&contents), buf_text(&overlap));
	else if (e == ERR_OK && chosen->is_deleted)
		e = target_fail(v->target, ERR_NOT_FOUND, "there is no full backup%s", buf_text(&deleted));
	else if (e == ERR_OK)
		v->history = chosen->history;
	buf_free(&names);
	buf_free(&deleted);
	buf_free(&contents);
	buf_free(&overlap);
	free(s.list);
	return e;
}

static bool begins_by_goal(const struct surveyed *x, struct backup_goal goal)
{
	return x->oldest.index != 0 && (goal.revision == 0 || x->oldest.revision <= goal.revision) &&
	       (goal.time_ms == 0 || x->oldest.time_ms <= goal.time_ms);
}

enum err restore_enter_history(struct playback *p)
{
	struct inventory *v = &p->inventory;
	struct survey s;
	const enum err e = survey_take(v->target, v->history, &s);
	const struct surveyed named = survey_find(&s, v->history);
	struct surveyed newest = named;

	for (const struct surveyed *x = s.list; x < s.list + s.count; x++)
		if (begins_by_goal(x, p->goal) && !x->is_empty && x->oldest.time_ms >= named.last_ms &&
		    x->last_ms > newest.last_ms)
			newest = *x;
	free(s.list);
	if (e != ERR_OK || backup_history_equal(newest.history, v->history))
		return e;
	(void)target_fail(v->target, e, "generation %s is nested in %s and is newer, so it is read instead",
	    chain_history_name(newest.history).text, chain_history_name(v->history).text);
	if (p->on_remark != NULL)
		p->on_remark(p, buf_text(&v->target->why));
	v->history = newest.history;
	return e;
}

static enum err refuse_distant_goal(const struct inventory *v, struct backup_point newest)
{
	return target_fail(v->target, ERR_NOT_FOUND,
	    "the target does not reach that far; its newest point is %s", chain_describe_point(newest).text);
}

/* For a plan that relies on the end of the files. Delete markers become part of its error, or else of its caveat. */
static enum err mention_deleted_files(struct playback *p, struct backup_point newest, enum err e)
{
	const size_t size = strlen(p->caveat);
	struct buf text = { 0 };

	if (gap_find_deleted(&p->inventory, newest.index, &text)) {
		if (e != ERR_OK)
			buf_printf(&p->inventory.target->why, "; %s", buf_text(&text));
		else
			snprintf(p->caveat + size, sizeof(p->caveat) - size, "%s%s", size > 0 ? "; " : "",
			    buf_text(&text));
	}
	buf_free(&text);
	return e;
}

static enum err plan_from_base(struct restore_plan *plan, struct playback *p)
{
	const struct inventory *v = &p->inventory;
	const struct chain *c = &plan->chain;
	const enum err e = inventory_chain(v, plan->bases.list[plan->base].end, p->goal, &plan->chain);
	const struct chain_file *next = restore_next_base(&plan->bases, c->end.index);

	if (e != ERR_OK || backup_goal_is_within(p->goal, c->end))
		return e;
	if (next != NULL || c->stray.entries != 0)
		return restore_explain_gap(v, c, next);
	p->caveat[0] = '\0';
	return mention_deleted_files(p, c->end,
	    backup_goal_is_given(p->goal) ? refuse_distant_goal(v, c->end)
					  : gap_check_heartbeat(v, &plan->heartbeat, c->end));
}

static bool is_beyond_goal(struct backup_point point, struct backup_goal goal)
{
	return (goal.revision != 0 && point.revision > goal.revision) ||
	       (goal.time_ms != 0 && point.index > goal.index);
}

/* Moves to the newest earlier base from which the goal may be reached. */
static bool choose_earlier_base(struct restore_plan *plan, struct backup_goal goal)
{
	while (plan->base > 0)
		if (!is_beyond_goal(plan->bases.list[--plan->base].end, goal))
			return true;
	return false;
}

/* --- a time --- */

/* Returns true as soon as a living cluster has written its next heartbeat, and false when that is overdue. */
static bool await_heartbeat(struct restore_plan *plan, struct playback *p)
{
	const struct heartbeat last = plan->heartbeat;
	const uint64_t due_ms = MIN(last.written_ms, p->now_ms) + last.period_ms + HEARTBEAT_GRACE_MS;
	enum err e;

	if (p->wait == NULL || p->goal.time_ms > p->now_ms + HEARTBEAT_GRACE_MS || due_ms <= p->now_ms ||
	    due_ms - p->now_ms > HEARTBEAT_WAIT_MS_MOST ||
	    plan->awaited_heartbeats == HEARTBEATS_AWAITED_MOST)
		return false;
	for (struct heartbeat next; p->now_ms < due_ms;) {
		p->wait(p, HEARTBEAT_POLL_MS);
		p->now_ms += HEARTBEAT_POLL_MS;
		/* Some servers show no file, or an empty one, while it is replaced. */
		if ((e = heartbeat_read(&p->inventory, &next)) != ERR_OK && e != ERR_DAMAGED)
			return false;
		if (next.complete.index != 0 &&
		    (next.shipper != last.shipper || next.sequence != last.sequence)) {
			plan->heartbeat = next;
			plan->awaited_heartbeats++;
			return true;
		}
	}
	return false;
}

/* One from the future shows only that the cluster's clocks are fast, unless we have seen it arrive. */
static bool does_heartbeat_cover_goal(const struct restore_plan *plan, const struct playback *p)
{
	const uint64_t time_ms = plan->heartbeat.complete.time_ms;

	return time_ms >= p->goal.time_ms &&
	       (plan->awaited_heartbeats > 0 || p->now_ms == 0 || time_ms <= p->now_ms + HEARTBEAT_GRACE_MS);
}

/* Without a later write, the heartbeat must say that the target has all writes up to the time. The last name only suggests it. */
static enum err judge_last_write(struct restore_plan *plan, struct playback *p, struct backup_point newest)
{
	const bool counts = heartbeat_counts(&plan->heartbeat, newest);
	const struct chain_text beat = chain_describe_time(plan->heartbeat.complete.time_ms);
	enum err e = ERR_OK;

	if (counts && does_heartbeat_cover_goal(plan, p)) {
		snprintf(p->caveat, sizeof(p->caveat),
		    "the target has no later write; its heartbeat confirms that there was none until %s",
		    beat.text);
	} else if (counts && await_heartbeat(plan, p)) {
		return ERR_BUSY;
	} else if (newest.time_ms >= p->goal.time_ms) {
		snprintf(p->caveat, sizeof(p->caveat), "%s", NO_LATER_WRITE);
	} else {
		e = refuse_distant_goal(&p->inventory, newest);
		if (counts)
			buf_printf(
			    &p->inventory.target->why, ", and its last heartbeat was at %s", beat.text);
	}
	return mention_deleted_files(p, newest, e);
}

/* Sets the goal's index. ERR_BUSY: there is a new heartbeat, so begin again. */
static enum err find_goal_index(struct restore_plan *plan, struct playback *p)
{
	struct time_finding found;
	const enum err e = time_search_run(p, &plan->bases, &plan->heartbeat, &found);

	if (e != ERR_OK)
		return e;
	p->goal.index = found.index;
	if (found.ends_by == TIME_ENDS_BY_GAP)
		snprintf(p->caveat, sizeof(p->caveat), "%s", NO_LATER_WRITE);
	return found.ends_by == TIME_ENDS_BY_TARGET ? judge_last_write(plan, p, found.newest) : ERR_OK;
}

/* --- the plan --- */

static enum err find_bases_and_goal(struct restore_plan *plan, struct playback *p)
{
	const struct inventory *v = &p->inventory;
	const enum err e = inventory_bases(v, &plan->bases);

	if (e == ERR_OK && plan->bases.count == 0)
		return mention_deleted_files(p, (struct backup_point){ 0 },
		    target_fail(v->target, ERR_NOT_FOUND,
			"there is no full backup in %s, so no point can be restored",
			chain_folder(v->history, true).text));
	return e != ERR_OK || p->goal.time_ms == 0 ? e : find_goal_index(plan, p);
}

enum err restore_plan_make(struct restore_plan *plan, struct playback *p)
{
	struct inventory *v = &p->inventory;
	enum err e = restore_choose_history(v);

	p->caveat[0] = '\0';
	if (e != ERR_OK || (e = restore_enter_history(p)) != ERR_OK)
		return e;
	/* The lists come after it, so they have all the files that it tells of. One that cannot be read counts as none. */
	if (p->goal.revision == 0 && gap_read_heartbeat(v, &plan->heartbeat) != ERR_OK &&
	    p->goal.time_ms == 0 && p->on_remark != NULL)
		p->on_remark(p, buf_text(&v->target->why));
	do
		e = find_bases_and_goal(plan, p);
	while (e == ERR_BUSY);
	if (e != ERR_OK)
		return e;
	plan->base = plan->bases.count;
	if (!choose_earlier_base(plan, p->goal))
		return gap_explain_beginning(v, &plan->bases);
	return plan_from_base(plan, p);
}

enum err restore_plan_run(struct restore_plan *plan, struct playback *p, struct table *t, struct kv_meta *out)
{
	struct kv *kv = NULL;
	enum err e = playback_base(p, &plan->bases.list[plan->base], t);

	plan->has_bad_base = e == ERR_DAMAGED || e == ERR_NOT_FOUND || p->lacks_key;
	if (e == ERR_OK && (e = playback_open_state(p, t, &kv)) == ERR_OK &&
	    (e = playback_deltas(p, &plan->chain.deltas, kv)) == ERR_OK)
		*out = *kv_meta(kv);
	kv_close(kv);
	return e;
}

bool restore_plan_fall_back(struct restore_plan *plan, struct playback *p)
{
	struct target *t = p->inventory.target;
	char *damage;
	enum err e;

	if (!plan->has_bad_base)
		return false;
	plan->has_bad_base = false;
	/* The bases for the same recipients would fail in the same way. */
	while (p->lacks_key && plan->base > 0 &&
	       plan->bases.list[plan->base - 1].keys == plan->bases.list[plan->base].keys)
		plan->base--;
	if (!choose_earlier_base(plan, p->goal)) {
		buf_append_text(&t->why, p->lacks_key ? "" : "; there is no earlier full backup");
		return false;
	}
	damage = xstrdup(buf_text(&t->why));
	if ((e = plan_from_base(plan, p)) == ERR_OK)
		(void)target_fail(t, e, "%s; using an earlier full backup instead", damage);
	else
		(void)target_fail(t, e, "%s; and before it, %s", damage, buf_text(&t->why));
	free(damage);
	return e == ERR_OK;
}

void restore_plan_free(struct restore_plan *plan)
{
	free(plan->bases.list);
	free(plan->chain.deltas.list);
	*plan = (struct restore_plan){ 0 };
}
