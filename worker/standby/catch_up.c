#include "worker/standby/catch_up.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>
#include <sysexits.h>

#include "common/report/log.h"
#include "worker/backup/chain/restore_plan.h"
#include "worker/backup/upkeep.h"
#include "worker/raft/entry.h"

#define PROGRESS_MS 2000
/* In a hurry it stops fetching after this long, but not before it has had a state for as long. */
#define HURRIED_MS 12000
#define PAGE_FILES 1000 /* in one answer to a listing */
#define LOW_BEATS_LEAST 2 /* one may have been under way while the newest files arrived */
#define TIDY_BYTES ((uint64_t)32 << 20)
#define TIDY_SHARE 32 /* of the free space, if that is less: small entries take many times their size */
/* What it costs to replace even a small state, as in upkeep_weigh(). */
#define LOAD_WEIGHT ((uint64_t)4 << 20)

static struct instant catch_up_now(const struct catch_up *c)
{
	return c->env->clock(c->env->arg);
}

static void log_catch_up_progress(struct catch_up *c, const struct kv *kv)
{
	if (span_to_ms(instant_between(c->told, catch_up_now(c))) < PROGRESS_MS)
		return;
	c->told = catch_up_now(c);
	if (kv == NULL)
		log_info("loading a full backup bytes=%" PRIu64, c->playback.bytes);
	else
		log_info("applying entries revision=%" PRIu64 " of %" PRIu64, kv_meta(kv)->revision,
		    c->chain.end.revision);
}

void catch_up_hurry(struct catch_up *c, struct instant since)
{
	c->hurried_ns = since.ns;
	c->env->inventory.target->is_hurried = since.ns != INSTANT_NEVER.ns;
}

static bool is_catch_up_out_of_time(const struct catch_up *c)
{
	const struct instant since = { MAX(c->hurried_ns, c->usable_at.ns) };

	return standby_state_is_usable(&c->state) &&
	       instant_passed(instant_add(since, span_ms(HURRIED_MS)), catch_up_now(c));
}

/* ERR_DAMAGED would blame a file of the target. */
static enum err tidy_after_deltas(struct catch_up *c)
{
	c->tidied_bytes = c->playback.bytes;
	standby_state_tidy(&c->state);
	return c->state.is_damaged
		   ? target_fail(c->env->inventory.target, ERR_IO, "one is about to be loaded")
		   : ERR_OK;
}

static enum err make_room_for_entries(struct catch_up *c)
{
	const uint64_t due_bytes = MIN(TIDY_BYTES, standby_state_free_bytes(&c->state) / TIDY_SHARE);
	enum err e;

	if (c->playback.bytes - c->tidied_bytes <= due_bytes && !standby_state_is_full(&c->state))
		return ERR_OK;
	if ((e = tidy_after_deltas(c)) != ERR_OK || !standby_state_is_full(&c->state))
		return e;
	return target_fail(
	    c->env->inventory.target, ERR_NO_SPACE, "the standby's disk is full: give it more space");
}

static enum err on_catch_up_progress(struct playback *p, struct kv *kv)
{
	struct catch_up *c = p->arg;
	enum err e;

	log_catch_up_progress(c, kv);
	if (kv != NULL && kv_meta(kv)->applied_index == c->chain.end.index)
		return ERR_OK;
	if (kv != NULL && kv == c->state.kv && (e = make_room_for_entries(c)) != ERR_OK)
		return e;
	return is_catch_up_out_of_time(c) ? ERR_TIMEOUT : ERR_OK;
}

static void log_catch_up_remark(struct playback *p, const char *text)
{
	(void)p;
	log_warnx("%s", text);
}

void catch_up_open(struct catch_up *c, const struct standby_env *env, struct backup_history noted)
{
	*c = (struct catch_up){ .env = env,
		.playback = { .inventory = env->inventory,
		    .identity_option = "[backup] identity_file",
		    .on_progress = on_catch_up_progress,
		    .on_remark = log_catch_up_remark,
		    .arg = c },
		.stride = PAGE_FILES,
		.hurried_ns = INSTANT_NEVER.ns };
	standby_state_open(&c->state, env, noted, &c->playback);
	env->inventory.target->is_hurried = false;
}

void catch_up_close(struct catch_up *c)
{
	standby_state_close(&c->state);
	free(c->bases.list);
	free(c->chain.deltas.list);
}

static bool is_suspect_delta(const struct catch_up *c, const struct chain_file *f)
{
	return f->end.index == c->suspect.index && f->end.time_ms == c->suspect.time_ms;
}

static void condemn_diverged_state(struct catch_up *c, const struct chain_files *deltas)
{
	const struct chain_file *f = deltas->list;

	while (f->end.index <= c->playback.reached.index && f + 1 < deltas->list + deltas->count)
		f++;
	log_warnx(
	    "the standby is rebuilding its state reason=\"%s\"", buf_text(&c->env->inventory.target->why));
	c->shuns_suspect = is_suspect_delta(c, f);
	c->suspect = f->end;
	c->state.is_damaged = true;
}

static enum err apply_next_deltas(struct catch_up *c, struct backup_goal goal)
{
	struct playback *p = &c->playback;
	struct chain *chain = &c->chain;
	enum err e = inventory_chain(&p->inventory, p->reached, goal, chain);
	struct chain_files good = { .list = chain->deltas.list };

	while (good.count < chain->deltas.count &&
	       !(c->shuns_suspect && is_suspect_delta(c, &good.list[good.count])))
		good.count++;
	if (e == ERR_OK && good.count > 0)
		e = make_room_for_entries(c);
	if (e == ERR_OK && good.count > 0 && (e = playback_deltas(p, &good, c->state.kv)) == ERR_OK)
		e = tidy_after_deltas(c);
	/* The next start goes on from the last commit. */
	if (p->has_diverged && e != ERR_DAMAGED)
		fatalx(EX_OSERR, "%s", buf_text(&c->env->inventory.target->why));
	if (p->has_diverged)
		condemn_diverged_state(c, &good);
	if (e == ERR_OK && good.count < chain->deltas.count)
		return target_fail(p->inventory.target, ERR_DAMAGED, "%s has a wrong state hash",
		    chain_file_name(p->inventory.history, &good.list[good.count]).text);
	return e == ERR_OK && chain->stray.entries != 0 ? restore_explain_gap(&p->inventory, chain, NULL) : e;
}

/* It lists about a page at a time, so that a hurry is not spent on names alone. */
static enum err apply_new_deltas(struct catch_up *c)
{
	for (;;) {
		const struct backup_goal goal = { .revision = c->playback.reached.revision + c->stride };
		const enum err e = apply_next_deltas(c, goal);

		if (e != ERR_OK || !backup_goal_is_within(goal, c->chain.end))
			return e;
		if (is_catch_up_out_of_time(c))
			return ERR_TIMEOUT;
		if (c->chain.deltas.count < PAGE_FILES)
			c->stride = MIN(2 * c->stride, UINT32_MAX);
	}
}

/* The state may have the only copy of some writes, so an earlier base needs the deltas that lead as far. */
static enum err load_standby_base(struct catch_up *c, const struct chain_file *base)
{
	struct playback *p = &c->playback;
	const bool had_state = standby_state_is_usable(&c->state);
	const struct backup_goal goal = { .index = MAX(p->reached.index, base->end.index) };
	struct chain chain = { 0 };
	enum err e = inventory_chain(&p->inventory, base->end, goal, &chain);

	if (e == ERR_OK && chain.end.index < goal.index)
		e = target_fail(p->inventory.target, ERR_NOT_FOUND, STANDBY_LAST_COPY_TEXT);
	if (e == ERR_OK)
		e = standby_state_load(&c->state, p, base, &chain.deltas);
	free(chain.deltas.list);
	c->loads += e == ERR_OK;
	if (e == ERR_OK)
		log_info("the standby loaded the full backup at %s", chain_describe_point(base->end).text);
	if (e == ERR_OK && !had_state)
		c->usable_at = catch_up_now(c);
	return e;
}

/* Loads the newest good base beyond the state, or any if that is unusable. Without one it returns `otherwise`. */
static enum err load_newer_base(struct catch_up *c, enum err otherwise)
{
	const uint64_t index = standby_state_is_usable(&c->state) ? c->playback.reached.index : 0;
	enum err e = otherwise;

	for (size_t i = c->bases.count; i > 0 && c->bases.list[i - 1].end.index > index; i--) {
		if ((e = load_standby_base(c, &c->bases.list[i - 1])) == ERR_OK)
			return apply_new_deltas(c);
		if (e != ERR_DAMAGED)
			break;
	}
	return e;
}

/* The names of days of deltas take long to list, so it goes on in growing steps until they outweigh the base. */
static bool is_base_cheaper(struct catch_up *c, const struct chain_file *base)
{
	struct backup_point from = c->playback.reached;
	uint64_t weight = 0;

	for (uint64_t step = PAGE_FILES; from.index < base->end.index; step *= 2, from = c->chain.end) {
		const struct backup_goal goal = { .revision = from.revision + step };

		if (inventory_chain(&c->playback.inventory, from, goal, &c->chain) != ERR_OK)
			return false;
		for (size_t i = 0; i < c->chain.deltas.count; i++)
			if (c->chain.deltas.list[i].end.index <= base->end.index)
				weight += upkeep_weigh(&c->chain.deltas.list[i]);
		if (weight > base->size + LOAD_WEIGHT || c->chain.deltas.count == 0)
			break;
	}
	return weight > base->size + LOAD_WEIGHT;
}

/* If the base fails, the deltas may still lead there. */
static void take_short_cut(struct catch_up *c)
{
	const struct chain_file *base = c->bases.count > 0 ? &c->bases.list[c->bases.count - 1] : NULL;

	if (standby_state_is_usable(&c->state) && base != NULL &&
	    base->size < standby_state_free_bytes(&c->state) && is_base_cheaper(c, base))
		(void)load_standby_base(c, base);
}

static enum err reach_history_end(struct catch_up *c, bool lists_bases)
{
	const struct inventory *v = &c->playback.inventory;
	enum err e = ERR_OK, listing;

	if (lists_bases && (e = inventory_bases(v, &c->bases)) != ERR_OK)
		return e;
	if (lists_bases)
		take_short_cut(c);
	if (standby_state_is_usable(&c->state))
		e = apply_new_deltas(c);
	if (standby_state_is_usable(&c->state) &&
	    (e == ERR_IO || e == ERR_TIMEOUT || e == ERR_NO_SPACE || (e == ERR_OK && !lists_bases)))
		return e;
	if (!lists_bases && (listing = inventory_bases(v, &c->bases)) != ERR_OK)
		return listing;
	if (c->bases.count == 0)
		return target_fail(v->target, ERR_NOT_FOUND, "the target has no full backup in %s",
		    chain_folder(v->history, true).text);
	/* A delta is shunned once it has spoilt two states, and a promotion needs the third. */
	for (unsigned tries = 1;; tries++) {
		const uint64_t loads = c->loads;

		e = load_newer_base(c, e);
		if (!c->playback.has_diverged || c->loads == loads || tries == 3)
			return e;
	}
}

static enum err read_own_heartbeat(struct catch_up *c)
{
	const struct playback *p = &c->playback;
	struct heartbeat read;
	enum err e = heartbeat_read(&p->inventory, &read);

	/* Some servers give an empty file while it is being replaced. */
	if (e == ERR_DAMAGED)
		e = heartbeat_read(&p->inventory, &read);
	c->has_read_heartbeat = e == ERR_OK;
	if (e == ERR_OK && read.complete.index != 0) {
		const bool is_new = c->beaten.index != 0 && (read.shipper != c->heartbeat.shipper ||
								read.sequence != c->heartbeat.sequence);

		c->low_beats = read.complete.index < p->reached.index ? c->low_beats + is_new : 0;
		c->beaten = read.complete;
		/* That of a second shipper may name less, which makes the first no less true. */
		if (read.complete.index < c->heartbeat.complete.index)
			read.complete = c->heartbeat.complete;
		c->heartbeat = read;
	}
	return e;
}

/* It tells how much is left, and whether the primary lives. The first error keeps its explanation. */
static void read_heartbeat_after_error(struct catch_up *c, enum err e)
{
	struct target *t = c->playback.inventory.target;
	char *why = xstrdup(buf_text(&t->why));

	(void)read_own_heartbeat(c);
	(void)target_fail(t, e, "%s", why);
	free(why);
}

/* A heartbeat is written after the files that it names. So if a second look does not find them, they are lost. */
static enum err reach_heartbeat(struct catch_up *c)
{
	const struct playback *p = &c->playback;
	enum err e = read_own_heartbeat(c);

	if (e == ERR_OK && p->reached.index < c->heartbeat.complete.index)
		e = reach_history_end(c, true);
	return e == ERR_OK ? gap_check_heartbeat(&p->inventory, &c->heartbeat, p->reached) : e;
}

/* --- a state that is ahead of its target --- */

/* Sets *end to the newest file, but lists the deltas before the state's last entry only if none has reached that. */
static enum err find_target_end(struct catch_up *c, struct backup_point *end)
{
	const struct playback *p = &c->playback;
	struct chain_files deltas = { 0 };
	enum err e = ERR_OK;

	*end = c->bases.list[c->bases.count - 1].end;
	if (end->index < p->reached.index &&
	    (e = inventory_deltas(&p->inventory, p->reached.index - 1, &deltas)) == ERR_OK &&
	    deltas.count == 0)
		e = inventory_deltas(&p->inventory, end->index, &deltas);
	if (deltas.count > 0)
		*end = deltas.list[deltas.count - 1].end;
	free(deltas.list);
	return e;
}

/*
 * A target that has merely lost its newest files shows nothing later than the state: a living primary ships them again before its next
 * heartbeat. So a target that goes on below the state, or ends with another entry at the same index, has another log.
 */
static enum err check_own_log(struct catch_up *c)
{
	const struct playback *p = &c->playback;
	const struct kv_meta *m = kv_meta(c->state.kv);
	struct backup_point end = c->beaten;
	enum err e = ERR_OK;
	bool is_other;

	if (end.index < m->applied_index && (e = find_target_end(c, &end)) != ERR_OK)
		return e;
	if (end.index < m->applied_index)
		is_other = c->low_beats >= LOW_BEATS_LEAST ||
			   (end.revision != m->revision &&
			       MAX(end.time_ms, c->beaten.time_ms) > MAX(p->reached.time_ms, m->wall_ms));
	else
		is_other = end.index == m->applied_index && end.tag != entry_tag(m->applied_term, m->time_ms);
	if (!is_other)
		return e;
	return target_fail(p->inventory.target, ERR_CONFLICT,
	    "generation %s continues at revision %" PRIu64 " without the standby's revision %" PRIu64
	    ", so the primary's disks were rolled back; to follow it, stop the standby and empty its data "
	    "directory",
	    chain_history_name(p->inventory.history).text, end.revision, m->revision);
}

enum err catch_up_run(struct catch_up *c, bool lists_bases)
{
	const uint64_t index = c->playback.reached.index;
	enum err e;

	c->told = catch_up_now(c);
	c->has_read_heartbeat = false;
	/* A silent target must not delay the round twice. */
	if ((e = reach_history_end(c, lists_bases)) == ERR_OK)
		e = reach_heartbeat(c);
	else if (e != ERR_IO && c->state.kv != NULL)
		read_heartbeat_after_error(c, e);
	if (c->playback.has_diverged)
		standby_state_roll_back(&c->state, &c->playback);
	if (c->playback.reached.index != index)
		c->low_beats = 0;
	else if (e == ERR_OK && lists_bases)
		e = check_own_log(c);
	if (e != ERR_TIMEOUT)
		return e;
	return target_fail(
	    c->env->inventory.target, e, "a forced promotion stops fetching after %d s", HURRIED_MS / 1000);
}

struct backup_point catch_up_horizon(const struct catch_up *c)
{
	const struct backup_point base =
	    c->bases.count > 0 ? c->bases.list[c->bases.count - 1].end : c->chain.end;
	const struct backup_point points[] = { base, c->chain.end, c->chain.stray.end,
		c->heartbeat.complete };
	struct backup_point newest = c->playback.reached;

	for (size_t i = 0; i < countof(points); i++)
		if (points[i].index > newest.index ||
		    (points[i].index == newest.index && points[i].time_ms > newest.time_ms))
			newest = points[i];
	return newest;
}
