#include "worker/standby/catch_up.h"

#include <stdlib.h>
#include <sys/param.h>
#include <sysexits.h>

#define TIDY_BYTES ((uint64_t)32 << 20)
#define BASES_MS 10000

static enum err on_catch_up_progress(struct playback *p, struct kv *kv)
{
	struct catch_up *c = p->arg;

	target_input_tell(&c->input, kv);
	if (kv != NULL && p->bytes - c->tidied_bytes > TIDY_BYTES) {
		c->tidied_bytes = p->bytes;
		standby_state_tidy(&c->state);
	}
	return ERR_OK;
}

bool catch_up_open(struct catch_up *c, const struct conf *conf)
{
	struct playback *p = &c->input.playback;

	target_input_open(&c->input, conf, conf->backup_follow);
	p->on_progress = on_catch_up_progress;
	p->arg = c;
	c->has_named_history = p->inventory.history.timeline != 0;
	return standby_state_open(&c->state, conf, p);
}

static bool is_suspect_delta(const struct catch_up *c, const struct chain_file *f)
{
	return f->end.index == c->suspect.index && f->end.time_ms == c->suspect.time_ms;
}

static void discard_diverged_state(struct catch_up *c, const struct chain_files *deltas)
{
	const struct chain_file *f = deltas->list;

	while (f->end.index <= c->input.playback.reached.index && f + 1 < deltas->list + deltas->count)
		f++;
	log_warnx("the standby rebuilds its state reason=\"%s\"", target_input_why(&c->input));
	c->shuns_suspect = is_suspect_delta(c, f);
	c->suspect = f->end;
	standby_state_discard(&c->state);
}

static enum err apply_new_deltas(struct catch_up *c)
{
	struct playback *p = &c->input.playback;
	struct chain *chain = &c->input.plan.chain;
	enum err e = inventory_chain(&p->inventory, p->reached, p->goal, chain);
	struct chain_files good = { .list = chain->deltas.list };

	while (good.count < chain->deltas.count &&
	       !(c->shuns_suspect && is_suspect_delta(c, &good.list[good.count])))
		good.count++;
	if (e == ERR_OK && good.count > 0 && (e = playback_deltas(p, &good, c->state.kv)) == ERR_OK)
		standby_state_tidy(&c->state);
	/* The next start goes on from the last commit. */
	if (p->has_diverged && e != ERR_DAMAGED)
		fatalx(EX_OSERR, "%s", target_input_why(&c->input));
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
	const struct chain_files *bases = &c->input.plan.bases;
	enum err e = otherwise;

	for (size_t i = bases->count; i > 0 && bases->list[i - 1].end.index > index; i--) {
		if ((e = standby_state_load(&c->state, &c->input.playback, &bases->list[i - 1])) == ERR_OK) {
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
	const struct playback *p = &c->input.playback;
	const struct backup_history own = p->inventory.history;
	const struct chain_files *own_bases = &c->input.plan.bases;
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
	struct playback *p = &c->input.playback;
	struct inventory *v = &p->inventory;
	enum err e;

	if ((e = restore_choose_history(v)) != ERR_OK ||
	    (e = inventory_bases(v, &c->input.plan.bases)) != ERR_OK)
		return e;
	if (c->input.plan.bases.count == 0)
		return target_fail(v->target, ERR_NOT_FOUND, "the target has no base in %s",
		    chain_folder(v->history, true).text);
	e = load_newer_base(c, c->state.kv != NULL ? p->reached.index : 0, so_far);
	return e != ERR_OK || c->has_named_history ? e : look_for_newer_history(c);
}

enum err catch_up_run(struct catch_up *c, bool is_thorough)
{
	const uint64_t index = c->input.playback.reached.index;
	enum err e = ERR_OK;
	bool is_quiet;

	c->input.told = clock_now();
	if (c->state.kv != NULL && (e = apply_new_deltas(c)) == ERR_IO)
		return e;
	is_quiet = c->input.playback.reached.index == index;
	if (e == ERR_OK && c->state.kv != NULL && is_quiet && !is_thorough &&
	    !instant_passed(c->bases_at, clock_now()))
		return ERR_OK;
	if (e != ERR_OK || is_quiet || is_thorough)
		e = consult_bases(c, e);
	c->bases_at = instant_add(clock_now(), span_ms(e == ERR_OK ? BASES_MS : 0));
	return e;
}
