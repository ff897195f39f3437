#include "worker/backup/chain/verification.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "worker/backup/chain/restore_plan.h"

#define BASE_LEAD_MS 120000 /* twice the longest interval */

struct history_check {
	struct verification *verification;
	struct playback *playback;
	struct heartbeat heartbeat;
	struct chain_files bases, deltas;
	struct backup_goal end; /* `until` as an index */
	struct chain chain;
	struct backup_point oldest; /* the first base in the latest list */
	struct backup_point good; /* the end of the last span */
	/* Of all histories so far: */
	struct backup_point end_of_target; /* the highest revision and the latest time */
	uint64_t due_ms; /* of the next heartbeat */
	enum err failure;
	size_t findings; /* spans and problems */
};

static void tell_problem(struct history_check *c, const char *text)
{
	c->findings++;
	c->playback->on_remark(c->playback, text);
}

static void tell_note(const struct history_check *c, const char *text)
{
	if (c->verification->on_note != NULL)
		c->verification->on_note(c->verification->arg, text);
}

/* After a change of recipients, an identity may fit only some of the files. */
static bool passes_verification(struct history_check *c, enum err e)
{
	const struct playback *p = c->playback;
	const bool lacks_key = e == ERR_PERMISSION && p->lacks_key && p->identities.count > 0;

	c->verification->lacks_key |= lacks_key;
	if (e == ERR_DAMAGED || e == ERR_NOT_FOUND || lacks_key)
		tell_problem(c, buf_text(&p->inventory.target->why));
	else if (e != ERR_OK)
		c->failure = e;
	return e == ERR_OK;
}

/* --- the pruning, which removes the oldest bases first, and then the deltas before the oldest that is left --- */

static void look_for_oldest_base(struct history_check *c)
{
	const struct inventory *v = &c->playback->inventory;
	struct chain_files bases = { 0 };
	const struct buf why = v->target->why;

	v->target->why = (struct buf){ 0 };
	if (inventory_bases(v, &bases) == ERR_OK && bases.count > 0)
		c->oldest = bases.list[0].end;
	buf_free(&v->target->why);
	v->target->why = why;
	free(bases.list);
}

static bool is_base_pruned(const struct history_check *c, struct backup_point base)
{
	return base.index < c->oldest.index ||
	       (base.index == c->oldest.index && base.time_ms < c->oldest.time_ms);
}

/* --- one span --- */

static bool verify_base(struct history_check *c, const struct chain_file *base, struct table *t)
{
	const uint64_t written = sizes_of_base(&c->heartbeat.sizes, base);
	enum err e;

	if (c->verification->new_table != NULL)
		e = playback_base(c->playback, base, t);
	else if (chain_file_is_cut(base))
		e = target_fail(c->playback->inventory.target, ERR_DAMAGED,
		    "%s was truncated to %" PRIu64 " bytes",
		    chain_file_name(c->playback->inventory.history, base).text, base->size);
	else if (base->size < written)
		e = target_fail(c->playback->inventory.target, ERR_DAMAGED,
		    "%s was truncated to %" PRIu64 " of its %" PRIu64 " bytes",
		    chain_file_name(c->playback->inventory.history, base).text, base->size, written);
	else
		return true;
	if (e == ERR_NOT_FOUND)
		look_for_oldest_base(c);
	return !(e == ERR_NOT_FOUND && is_base_pruned(c, base->end)) && passes_verification(c, e);
}

/* Names cannot tell two nodes of the cluster from a node and a copy of its disks. Returns the last point that a restore reaches. */
static struct backup_point read_joints(struct history_check *c, struct backup_point last)
{
	const struct chain_files *deltas = &c->chain.deltas;
	struct playback *p = c->playback;

	for (const struct chain_file *f = deltas->list; f < deltas->list + deltas->count; last = f++->end) {
		struct buf stamps = { 0 };
		const enum err e = f->is_joint ? playback_scan(p, f, last, &stamps) : ERR_OK;

		buf_free(&stamps);
		if (e == ERR_PERMISSION && p->lacks_key)
			tell_note(c, "two nodes shipped at the same time; their files were not compared, "
				     "because no --identity decrypts them");
		else if (e != ERR_NOT_FOUND && !passes_verification(c, e))
			break;
	}
	return last;
}

/* Returns the last good point of the chain; zeros if its base is bad, or if the pruning has overtaken us. */
static struct backup_point verify_chain(struct history_check *c, const struct chain_file *base)
{
	static const struct backup_point none;
	const struct verification *v = c->verification;
	struct playback *p = c->playback;
	struct table *t;
	struct kv *kv;
	enum err e;

	if (v->new_table == NULL && !verify_base(c, base, NULL))
		return none;
	if (v->new_table == NULL)
		return v->reads_joints ? read_joints(c, base->end) : c->chain.end;
	t = v->new_table(v->arg, base->end.index, c->chain.end.index);
	if (!verify_base(c, base, t) || !passes_verification(c, playback_open_state(p, t, &kv)))
		return none;
	if ((e = playback_deltas(p, &c->chain.deltas, kv)) == ERR_NOT_FOUND)
		look_for_oldest_base(c);
	kv_close(kv);
	if (e == ERR_NOT_FOUND && p->reached.index < c->oldest.index)
		return none;
	passes_verification(c, e);
	return p->reached;
}

/* For a base that no chain reaches. The deltas may still catch up with a new one. */
static bool lies_behind_gap(const struct history_check *c, size_t i)
{
	const uint64_t now_ms = c->playback->now_ms;

	return i + 1 < c->bases.count ||
	       (i < c->bases.count && (c->bases.list[i].end.time_ms + BASE_LEAD_MS < now_ms ||
					  c->bases.list[i].end.time_ms > now_ms + BASE_LEAD_MS));
}

/* Takes the span of this base, and returns the first base behind it. */
static size_t check_span(struct history_check *c, size_t first)
{
	const struct verification *v = c->verification;
	const struct inventory *inventory = &c->playback->inventory;
	const struct chain_file *base = &c->bases.list[first];
	const struct chain_files *deltas = &c->chain.deltas;
	struct chain_span span = { inventory->history, base->end, .files = 1, .bytes = base->size };
	size_t next = first + 1;

	chain_follow(&c->deltas, base->end, c->end, &c->chain);
	if ((span.to = verify_chain(c, base)).index == 0)
		return next;
	for (size_t i = 0; i < deltas->count && deltas->list[i].end.index <= span.to.index; i++, span.files++)
		span.bytes += deltas->list[i].size;
	for (;
	    c->failure == ERR_OK && next < c->bases.count && c->bases.list[next].end.index <= span.to.index;
	    next++, span.files++) {
		span.bytes += c->bases.list[next].size;
		verify_base(c, &c->bases.list[next], NULL);
	}
	if (c->failure != ERR_OK)
		return next;
	c->findings++;
	c->good = span.to;
	v->on_span(v->arg, &span);
	if (span.to.index == c->chain.end.index && !backup_goal_is_within(c->end, span.to) &&
	    (c->chain.stray.entries != 0 || lies_behind_gap(c, next)))
		passes_verification(c,
		    restore_explain_gap(inventory, &c->chain, restore_next_base(&c->bases, span.to.index)));
	return next;
}

/* --- one history --- */

static bool is_point_after(struct backup_point p, struct backup_goal limit)
{
	return limit.revision != 0 ? p.revision > limit.revision : p.time_ms > limit.time_ms;
}

/* Wrong dates make the selection larger. */
static size_t find_first_checked_base(const struct history_check *c)
{
	const struct backup_goal since = c->verification->since;
	size_t first = 0;

	while (backup_goal_is_given(since) && first + 1 < c->bases.count &&
	       !is_point_after(c->bases.list[first].end, since) &&
	       !is_point_after(c->bases.list[first + 1].end, since))
		first++;
	return first;
}

/* Returns the last of these files that is not after the limit, or `least` if that is later. */
static struct backup_point find_last_point(
    const struct chain_files *files, struct backup_goal limit, struct backup_point least)
{
	for (size_t i = files->count; i-- > 0 && files->list[i].end.index > least.index;)
		if (!backup_goal_is_given(limit) || !is_point_after(files->list[i].end, limit))
			return files->list[i].end;
	return least;
}

static struct backup_point find_last_file(const struct history_check *c, struct backup_goal limit)
{
	return find_last_point(
	    &c->deltas, limit, find_last_point(&c->bases, limit, (struct backup_point){ 0 }));
}

static void check_newest_files(struct history_check *c, struct backup_point newest)
{
	const struct inventory *v = &c->playback->inventory;
	struct buf text = { 0 };

	if (c->good.index != 0 && c->heartbeat.complete.index > newest.index)
		passes_verification(c, gap_check_heartbeat(v, &c->heartbeat, c->good));
	if (gap_find_deleted(v, newest.index, &text))
		tell_problem(c, buf_text(&text));
	buf_free(&text);
}

/* A verification that reads the files names the very one. */
static void check_sizes_of_deltas(struct history_check *c)
{
	const struct written_sizes *s = &c->heartbeat.sizes;
	const struct inventory *v = &c->playback->inventory;

	for (const struct written_run *r = s->runs;
	    c->verification->new_table == NULL && r < s->runs + s->count; r++) {
		const uint64_t lack =
		    c->end.index == 0 || r->last <= c->end.index ? sizes_lack_of_deltas(r, &c->deltas) : 0;

		if (lack > 0)
			passes_verification(
			    c, target_fail(v->target, ERR_DAMAGED,
				   "a file in %s was truncated: the files up to %s are missing %" PRIu64
				   " bytes; --verify shows which one",
				   chain_folder(v->history, false).text, chain_describe_time(r->time_ms).text,
				   lack));
	}
}

static void check_listed_files(struct history_check *c, size_t first)
{
	const struct backup_goal until = c->verification->until;
	const struct backup_point newest = find_last_file(c, (struct backup_goal){ 0 }),
				  last = find_last_file(c, until);

	if (last.index == 0)
		return;
	/* The next file may still have entries of the span. */
	c->end.index = !backup_goal_is_given(until) ? 0 : last.index + (last.revision != until.revision);
	check_sizes_of_deltas(c);
	while (c->failure == ERR_OK && first < c->bases.count && c->bases.list[first].end.index <= last.index)
		first = is_base_pruned(c, c->bases.list[first].end) ? first + 1 : check_span(c, first);
	if (c->failure == ERR_OK && !backup_goal_is_within(c->end, newest))
		check_newest_files(c, newest);
}

/* A history may be too young to reach back to `since`. Only a promise tells that from lost bases. */
static void check_oldest_base(struct history_check *c)
{
	const struct verification *v = c->verification;
	const struct backup_point oldest = c->bases.list[0].end;
	const struct backup_promise promise = v->promise.revision != 0 ? v->promise : c->heartbeat.promise;
	const bool is_lost =
	    !promise_is_kept(promise, oldest, MAX(c->playback->now_ms, c->heartbeat.written_ms));
	const bool has_since = backup_goal_is_given(v->since);
	struct buf text = { 0 };

	if (has_since ? !is_point_after(oldest, v->since) : !is_lost)
		return;
	buf_printf(&text, "generation %s reaches back only to %s",
	    chain_history_name(c->playback->inventory.history).text, chain_describe_point(oldest).text);
	if (is_lost)
		buf_printf(&text, ": its older full backups are missing; it should reach back to %s",
		    promise_describe(promise).text);
	if (is_lost && (has_since || v->promise.revision != 0))
		tell_problem(c, buf_text(&text));
	else
		tell_note(c, buf_text(&text));
	buf_free(&text);
}

static enum err list_checked_deltas(struct history_check *c, uint64_t index)
{
	const struct verification *v = c->verification;
	const uint64_t known = MAX(c->bases.list[c->bases.count - 1].end.index, c->heartbeat.complete.index);

	return v->list_deltas != NULL ? v->list_deltas(v->arg, index, known, &c->deltas)
				      : inventory_deltas(&c->playback->inventory, index, &c->deltas);
}

static void check_history(struct history_check *c)
{
	const struct inventory *v = &c->playback->inventory;
	size_t first;
	enum err e;

	/* The lists come after it, so they have all the files that it tells of. One that cannot be read counts as none. */
	if ((e = gap_read_heartbeat(v, &c->heartbeat)) != ERR_OK) {
		c->verification->heartbeat_error = e;
		snprintf(c->playback->caveat, sizeof(c->playback->caveat), "%s", buf_text(&v->target->why));
	}
	c->verification->heartbeat = c->heartbeat;
	if ((c->failure = inventory_bases(v, &c->bases)) != ERR_OK)
		return;
	c->oldest = c->good = (struct backup_point){ 0 };
	if (c->bases.count == 0) {
		passes_verification(c, target_fail(v->target, ERR_NOT_FOUND, "there is no full backup in %s",
					   chain_folder(v->history, true).text));
		check_newest_files(c, c->oldest);
		return;
	}
	check_oldest_base(c);
	first = find_first_checked_base(c);
	if ((c->failure = list_checked_deltas(c, c->bases.list[first].end.index)) != ERR_OK)
		return;
	look_for_oldest_base(c);
	check_listed_files(c, first);
}

/* --- the whole target --- */

static void note_history_end(struct history_check *c)
{
	const struct verification *v = c->verification;
	const struct backup_point file =
	    c->bases.count > 0 ? find_last_file(c, (struct backup_goal){ 0 }) : (struct backup_point){ 0 };
	struct backup_point beat = c->heartbeat.complete, *end = &c->end_of_target;

	beat.time_ms = MAX(beat.time_ms, c->heartbeat.written_ms);
	if (beat.index != 0 && v->on_heartbeat != NULL)
		v->on_heartbeat(v->arg, c->playback->inventory.history, beat);
	end->revision = MAX(end->revision, MAX(file.revision, beat.revision));
	end->time_ms = MAX(end->time_ms, MAX(file.time_ms, beat.time_ms));
	c->due_ms = MAX(c->due_ms, beat.time_ms + c->heartbeat.period_ms);
}

/* Until its next heartbeat is due, a living cluster has nothing newer to show. */
static bool ends_before_span(const struct history_check *c)
{
	const struct backup_goal since = c->verification->since;
	const struct backup_point end = c->end_of_target;

	return end.time_ms != 0 &&
	       (since.revision > end.revision || since.time_ms > MAX(end.time_ms, c->due_ms));
}

static void take_history(struct history_check *c, const struct surveyed *x)
{
	c->playback->inventory.history = x->history;
	if (x->is_discarded) {
		char *text = xasprintf("the older generation %s was deleted, and is skipped",
		    chain_history_name(x->history).text);

		tell_note(c, text);
		free(text);
		return;
	}
	/* The pruning may have left only bases that are newer than our list. */
	do
		check_history(c);
	while (c->failure == ERR_OK && c->bases.count > 0 &&
	       is_base_pruned(c, c->bases.list[c->bases.count - 1].end));
	if (c->failure == ERR_OK)
		note_history_end(c);
}

enum err verification_run(struct verification *v)
{
	struct inventory *inventory = &v->playback->inventory;
	struct history_check c = { .verification = v, .playback = v->playback };
	struct surveyed own = { .history = inventory->history };
	const struct survey all = v->survey != NULL ? *v->survey : (struct survey){ &own, 1 };

	v->playback->caveat[0] = '\0';
	if (all.count == 0)
		tell_problem(&c, RESTORE_NO_HISTORY);
	for (size_t i = 0; c.failure == ERR_OK && i < all.count; i++)
		take_history(&c, &all.list[i]);
	if (c.failure == ERR_OK && ends_before_span(&c))
		c.failure = target_fail(inventory->target, ERR_NOT_FOUND,
		    "the target ends before that time range: its files and heartbeats reach only revision "
		    "%" PRIu64 " and %s",
		    c.end_of_target.revision, chain_describe_time(c.end_of_target.time_ms).text);
	if (c.failure == ERR_OK && c.findings == 0)
		c.failure = target_fail(
		    inventory->target, ERR_NOT_FOUND, "the target does not reach back to that time range");
	free(c.bases.list);
	free(c.deltas.list);
	free(c.chain.deltas.list);
	return c.failure;
}
