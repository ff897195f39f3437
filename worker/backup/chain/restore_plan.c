#include "worker/backup/chain/restore_plan.h"

#include <inttypes.h>
#include <stdlib.h>

#include "common/text/encoding.h"
#include "common/text/moment.h"
#include "common/text/text.h"

const char *restore_parse_goal(const char *text, uint64_t now_ms, struct backup_goal *out)
{
	int64_t ms;

	*out = (struct backup_goal){ 0 };
	if (text_number(encoding_strip(bytes_text(text)), &out->revision))
		return out->revision == 0 ? "is no revision" : NULL;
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
	name = strrchr(root, '/');
	if (!chain_parse_history(name != NULL ? name + 1 : root, history))
		*history = (struct backup_history){ 0 };
	else if (name == NULL)
		memcpy(root, ".", sizeof("."));
	else
		name[name == root] = '\0';
	return root;
}

enum err restore_choose_history(struct inventory *v)
{
	struct backup_history *list = NULL;
	struct buf names = { 0 };
	size_t count = 0;
	enum err e;

	if (v->history.timeline != 0)
		return ERR_OK;
	e = inventory_histories(v->target, &list, &count);
	for (size_t i = 0; i < count; i++)
		buf_printf(&names, " /%s", chain_history_name(list[i]).text);
	if (e == ERR_OK && count == 0)
		e = target_fail(v->target, ERR_NOT_FOUND,
		    "no cluster has shipped a backup to this target; check its whole path");
	else if (e == ERR_OK && count > 1)
		e = target_fail(v->target, ERR_CONFLICT,
		    "the target has %zu histories, which holdfastctl backup --list shows; append one to its "
		    "name:%s",
		    count, buf_text(&names));
	else if (e == ERR_OK)
		v->history = list[0];
	buf_free(&names);
	free(list);
	return e;
}

const struct chain_file *restore_next_base(const struct chain_files *bases, uint64_t index)
{
	for (size_t i = 0; i < bases->count; i++)
		if (bases->list[i].end.index > index)
			return &bases->list[i];
	return NULL;
}

enum err restore_explain_gap(const struct inventory *v, const struct chain *c, const struct chain_file *next)
{
	const uint64_t missing = c->stray.end.index - c->stray.entries;
	struct target *t = v->target;

	if (c->stray.entries != 0 && (next == NULL || missing != next->end.index))
		target_fail(t, ERR_NOT_FOUND, "there is a gap: %s-* is missing",
		    chain_delta_bound(v->history, missing).text);
	else
		target_fail(t, ERR_NOT_FOUND,
		    "there is a gap: the target lacks the entries after index %" PRIu64, c->end.index);
	buf_printf(&t->why, "; the last good point is %s", chain_describe_point(c->end).text);
	if (next != NULL)
		buf_printf(&t->why, ", and the next one is %s", chain_describe_point(next->end).text);
	return ERR_NOT_FOUND;
}

static enum err plan_from_base(struct restore_plan *plan, struct playback *p)
{
	const struct chain *c = &plan->chain;
	const enum err e =
	    inventory_chain(&p->inventory, plan->bases.list[plan->base].end, p->goal, &plan->chain);
	const struct chain_file *next = restore_next_base(&plan->bases, c->end.index);

	if (e != ERR_OK || backup_goal_is_within(p->goal, c->end))
		return e;
	if (next != NULL || c->stray.entries != 0)
		return restore_explain_gap(&p->inventory, c, next);
	if (p->goal.revision == 0 && p->goal.time_ms == 0)
		return ERR_OK;
	/* An idle cluster ships nothing, and neither does one that cannot reach the target. */
	return target_fail(p->inventory.target, ERR_NOT_FOUND,
	    "the target does not reach that far; its newest point is %s", chain_describe_point(c->end).text);
}

static bool is_beyond_goal(struct backup_point point, struct backup_goal goal)
{
	return (goal.revision != 0 && point.revision > goal.revision) ||
	       (goal.time_ms != 0 && point.time_ms > goal.time_ms);
}

/* Moves to the newest earlier base from which the goal may be reached. */
static bool choose_earlier_base(struct restore_plan *plan, struct backup_goal goal)
{
	while (plan->base > 0)
		if (!is_beyond_goal(plan->bases.list[--plan->base].end, goal))
			return true;
	return false;
}

enum err restore_plan_make(struct restore_plan *plan, struct playback *p)
{
	struct inventory *v = &p->inventory;
	enum err e;

	if ((e = restore_choose_history(v)) != ERR_OK || (e = inventory_bases(v, &plan->bases)) != ERR_OK)
		return e;
	if (plan->bases.count == 0)
		return target_fail(v->target, ERR_NOT_FOUND,
		    "there is no base in %s, so no point can be restored",
		    chain_folder(v->history, true).text);
	plan->base = plan->bases.count;
	if (!choose_earlier_base(plan, p->goal))
		return target_fail(v->target, ERR_NOT_FOUND,
		    "the target does not reach back that far; its oldest point is %s",
		    chain_describe_point(plan->bases.list[0].end).text);
	return plan_from_base(plan, p);
}

enum err restore_plan_run(struct restore_plan *plan, struct playback *p, struct table *t, struct kv_meta *out)
{
	struct kv *kv = NULL;
	enum err e = playback_base(p, &plan->bases.list[plan->base], t);

	plan->has_bad_base = e == ERR_DAMAGED || e == ERR_NOT_FOUND;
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
	if (!choose_earlier_base(plan, p->goal)) {
		buf_append_text(&t->why, "; there is no earlier base");
		return false;
	}
	damage = xstrdup(buf_text(&t->why));
	if ((e = plan_from_base(plan, p)) == ERR_OK)
		target_fail(t, e, "%s; an earlier base is used instead", damage);
	else
		target_fail(t, e, "%s; and before it, %s", damage, buf_text(&t->why));
	free(damage);
	return e == ERR_OK;
}

void restore_plan_free(struct restore_plan *plan)
{
	free(plan->bases.list);
	free(plan->chain.deltas.list);
	*plan = (struct restore_plan){ 0 };
}
