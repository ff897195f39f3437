#include "worker/standby/catch_up.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>
#include <sysexits.h>

#include "common/report/log.h"
#include "worker/backup/chain/restore_plan.h"

#define PROGRESS_MS 2000
#define TIDY_BYTES ((uint64_t)32 << 20)
#define BASES_MS 10000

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
		log_info("loading a base bytes=%" PRIu64, c->playback.bytes);
	else
		log_info("applying entries revision=%" PRIu64 " of %" PRIu64, kv_meta(kv)->revision,
		    c->chain.end.revision);
}

static enum err on_catch_up_progress(struct playback *p, struct kv *kv)
{
	struct catch_up *c = p->arg;

	log_catch_up_progress(c, kv);
	if (kv != NULL && p->bytes - c->tidied_bytes > TIDY_BYTES) {
		c->tidied_bytes = p->bytes;
		standby_state_tidy(&c->state);
	}
	return ERR_OK;
}

void catch_up_open(struct catch_up *c, const struct standby_env *env, const struct standby_options *o)
{
	*c = (struct catch_up){ .env = env,
		.playback = { .inventory = env->inventory, .on_progress = on_catch_up_progress, .arg = c },
		.has_named_history = env->inventory.history.timeline != 0 };
	standby_state_open(&c->state, env, o->history, &c->playback);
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

static void discard_diverged_state(struct catch_up *c, const struct chain_files *deltas)
{
	const struct chain_file *f = deltas->list;

	while (f->end.index <= c->playback.reached.index && f + 1 < deltas->list + deltas->count)
		f++;
	log_warnx("the standby rebuilds its state reason=\"%s\"", buf_text(&c->env->inventory.target->why));
	c->shuns_suspect = is_suspect_delta(c, f);
	c->suspect = f->end;
	standby_state_discard(&c->state);
}

static enum err apply_new_deltas(struct catch_up *c)
{
	struct playback *p = &c->playback;
	struct chain *chain = &c->chain;
	enum err e = inventory_chain(&p->inventory, p->reached, p->goal, chain);
	struct chain_files good = { .list = chain->deltas.list };

	while (good.count < chain->deltas.count &&
	       !(c->shuns_suspect && is_suspect_delta(c, &good.list[good.count])))
		good.count++;
	if (e == ERR_OK && good.count > 0 && (e = playback_deltas(p, &good, c->state.kv)) == ERR_OK)
		standby_state_tidy(&c->state);
	/* The next start goes on from the last commit. */
	if (p->has_diverged && e != ERR_DAMAGED)
		fatalx(EX_OSERR, "%s", buf_text(&c->env->inventory.target->why));
	if (p->has_diverged)
		discard_diverged_state(c, &good);
	if (e == ERR_OK && good.count < chain->deltas.count)
		return target_fail(p->inventory.target, ERR_DAMAGED, "%s has a wrong state hash",
		    chain_file_name(p->inventory.history, &good.list[good.count]).text);
	return e == ERR_OK && chain->stray.entries != 0 ? restore_explain_gap(&p->inventory, chain, NULL) : e;
}

/* Loads the newest good base beyond the index. Without one it returns `otherwise`. */
static enum err load_newer_base(struct catch_up *c, uint64_t index, enum err otherwise)
{
	const struct chain_files *bases = &c->bases;
	enum err e = otherwise;

	for (size_t i = bases->count; i > 0 && bases->list[i - 1].end.index > index; i--) {
		if ((e = standby_state_load(&c->state, &c->playback, &bases->list[i - 1])) == ERR_OK) {
			log_info("the standby has loaded the base with %s",
			    chain_describe_point(bases->list[i - 1].end).text);
			return apply_new_deltas(c);
		}
		if (e != ERR_DAMAGED)
			break;
	}
	return e;
}

/* A primary that was restored or recovered ships to another history. Then the silence of this one is no sign of being current. */
static enum err look_for_newer_history(struct catch_up *c)
{
	const struct playback *p = &c->playback;
	const struct backup_history own = p->inventory.history;
	const struct chain_files *own_bases = &c->bases;
	const uint64_t own_ms = MAX(p->reached.time_ms, own_bases->list[own_bases->count - 1].end.time_ms);
	struct inventory v = { .target = p->inventory.target };
	struct chain_files bases = { 0 };
	struct backup_history *list;
	size_t count;
	enum err e = inventory_histories(v.target, &list, &count);

	for (size_t i = 0; e == ERR_OK && i < count; i++) {
		v.history = list[i];
		if (!backup_history_equal(list[i], own) && (e = inventory_bases(&v, &bases)) == ERR_OK &&
		    bases.count > 0 && bases.list[bases.count - 1].end.time_ms > own_ms)
			e = target_fail(v.target, ERR_CONFLICT,
			    "the history %s is newer than %s; append one of them to [backup] follow",
			    chain_history_name(list[i]).text, chain_history_name(own).text);
	}
	free(bases.list);
	free(list);
	return e;
}

/* `so_far` is the result of the deltas. */
static enum err consult_bases(struct catch_up *c, enum err so_far)
{
	struct playback *p = &c->playback;
	struct inventory *v = &p->inventory;
	enum err e;

	if ((e = restore_choose_history(v)) != ERR_OK || (e = inventory_bases(v, &c->bases)) != ERR_OK)
		return e;
	if (c->bases.count == 0)
		return target_fail(v->target, ERR_NOT_FOUND, "the target has no base in %s",
		    chain_folder(v->history, true).text);
	e = load_newer_base(c, c->state.kv != NULL ? p->reached.index : 0, so_far);
	return e != ERR_OK || c->has_named_history ? e : look_for_newer_history(c);
}

enum err catch_up_run(struct catch_up *c, bool is_thorough)
{
	const uint64_t index = c->playback.reached.index;
	enum err e = ERR_OK;
	bool is_quiet;

	c->told = catch_up_now(c);
	if (c->state.kv != NULL && (e = apply_new_deltas(c)) == ERR_IO)
		return e;
	is_quiet = c->playback.reached.index == index;
	if (e == ERR_OK && c->state.kv != NULL && is_quiet && !is_thorough &&
	    !instant_passed(c->bases_at, catch_up_now(c)))
		return ERR_OK;
	if (e != ERR_OK || is_quiet || is_thorough)
		e = consult_bases(c, e);
	c->bases_at = instant_add(catch_up_now(c), span_ms(e == ERR_OK ? BASES_MS : 0));
	return e;
}
