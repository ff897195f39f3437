#include "worker/kv/txn/run.h"

#include <assert.h>
#include <string.h>

#include "worker/kv/access/access_steps.h"
#include "worker/kv/access/cluster_settings.h"
#include "worker/kv/access/issuer_steps.h"
#include "worker/kv/access/login_epoch.h"
#include "worker/kv/txn/conditional.h"
#include "worker/kv/history/change_list.h"
#include "worker/kv/history/events.h"
#include "worker/kv/history/excerpts.h"
#include "worker/kv/history/versions.h"
#include "worker/kv/lease/expiry.h"
#include "worker/kv/txn/guards.h"
#include "worker/kv/txn/key_steps.h"
#include "worker/kv/lease/lease_steps.h"
#include "worker/kv/lease/lifetimes.h"
#include "worker/kv/lease/lock_steps.h"
#include "worker/kv/lease/locks.h"
#include "worker/kv/lease/sessions.h"
#include "worker/kv/meta.h"
#include "worker/kv/txn/page.h"
#include "worker/kv/quota/quota_steps.h"
#include "worker/kv/quota/quota_use.h"
#include "worker/kv/txn/select.h"
#include "worker/kv/txn/slice.h"
#include "worker/kv/txn/usage.h"
#include "worker/kv/settings.h"
#include "worker/kv/tokens.h"
#include "worker/kv/tombstones.h"

static enum err do_txn(struct run *r, struct bytes encoded);

static enum err do_compact(struct run *r, const struct kv_step *s, struct kv_step_result *said)
{
	if (s->revision > r->compacts)
		r->compacts = s->revision;
	said->count = s->revision;
	said->more = r->kv->meta.level >= FEATURE_LEVEL_ETCD && s->revision <= r->kv->meta.compacted;
	return setting_raise(r->kv, SETTING_COMPACTED, &said->count, r->changes);
}

/* The waiters are counted afterwards, because a scan must not read another table. */
static enum err do_list_locks(struct run *r, const struct kv_step *s, struct kv_step_result *said)
{
	size_t start = r->out->size;
	enum err e = step_page(r, s, said);

	return e != ERR_OK ? e : lock_page_add_waiters(r, start);
}

static enum err do_events(struct run *r, const struct kv_step *s, struct kv_step_result *said)
{
	said->hides_authors = r->permit.hides_authors;
	return events_read(r, s->value, s->limit);
}

/* These steps have nothing to say in the head of their result. */

static enum err do_nested_txn(struct run *r, const struct kv_step *s, struct kv_step_result *said)
{
	(void)said;
	return do_txn(r, s->value);
}

static enum err do_excerpts(struct run *r, const struct kv_step *s, struct kv_step_result *said)
{
	(void)said;
	return step_excerpts(r, s);
}

static enum err do_grant(struct run *r, const struct kv_step *s, struct kv_step_result *said)
{
	(void)said;
	return step_grant(r, s);
}

static enum err do_renew(struct run *r, const struct kv_step *s, struct kv_step_result *said)
{
	(void)said;
	return step_renew(r, s);
}

static enum err do_expire(struct run *r, const struct kv_step *s, struct kv_step_result *said)
{
	(void)s;
	(void)said;
	return step_expire(r);
}

static enum err do_open_session(struct run *r, const struct kv_step *s, struct kv_step_result *said)
{
	(void)said;
	return step_open_session(r, s);
}

/* Can the step read the keys as of an earlier revision? */
static bool reads_only_keys(uint8_t kind)
{
	return kind == STEP_GET || kind == STEP_RANGE || kind == STEP_LIST_FOLDER || kind == STEP_COUNT ||
	       kind == STEP_SELECT || kind == STEP_CHECK || kind == STEP_LAST_CHANGE;
}

/* These read the window up to the run's revision, or nothing themselves. */
static bool reads_no_present(uint8_t kind)
{
	return kind == STEP_TXN || kind == STEP_EVENTS || kind == STEP_HISTORY || kind == STEP_LIST_CHANGES ||
	       kind == STEP_EXCERPTS || kind == STEP_GET_REVISION;
}

static enum err aim_at_present(struct run *r, uint8_t kind)
{
	view_present(r->view, r->changes);
	if (reads_only_keys(kind))
		return slice_is_behind(r) ? slice_aim_behind(r) : ERR_OK;
	return reads_no_present(kind) ? ERR_OK : slice_require_present(r);
}

/* The base itself is out of reach, because a purge may have blanked the values that the next revision has replaced. */
static bool is_spared_revision(const struct run *r, uint64_t revision)
{
	return r->slice != NULL && r->slice->spared != 0 && revision >= r->slice->spared &&
	       revision > window_extent(r->kv->window).base;
}

/* Lets the view show what the step asks for. */
static enum err aim_view(struct run *r, const struct kv_step *s)
{
	uint64_t present = r->changes == NULL ? r->revision : r->kv->meta.revision;

	if (s->revision > present)
		return ERR_FUTURE;
	if (s->revision == 0 || s->revision == present || s->kind == STEP_COMPACT)
		return aim_at_present(r, s->kind);
	if (s->revision < kv_floor(r->kv) && !is_spared_revision(r, s->revision)) {
		view_present(r->view, NULL);
		return s->kind == STEP_GET ? versions_aim_below_floor(r, s) : ERR_COMPACTED;
	}
	view_past(r->view, s->revision);
	return ERR_OK;
}

static enum err do_kind(struct run *r, const struct kv_step *s, struct kv_step_result *said)
{
	static enum err (*const functions[])(
	    struct run *, const struct kv_step *, struct kv_step_result *) = {
#define STEP_KIND(NAME, number, access, subject, reach, clock, function) [number] = (function),
#include "worker/kv/format/steps.def"
	};

	assert(s->kind < countof(functions) && functions[s->kind] != NULL);
	return functions[s->kind](r, s, said);
}

/* If a read of the past finds damage in a value that has been replaced, the window gives way past that value's file. */
static enum err do_kind_or_give_way(struct run *r, const struct kv_step *s, struct kv_step_result *said)
{
	bool is_past = r->changes == NULL && (r->view->revision != 0 || s->kind == STEP_EVENTS ||
						 s->kind == STEP_HISTORY || s->kind == STEP_EXCERPTS);
	struct values *v = &r->kv->values;
	struct ledger_file *f;
	enum err e;

	v->damaged.file = 0;
	if ((e = do_kind(r, s, said)) != ERR_DAMAGED || !is_past)
		return e;
	if ((f = values_find_past_damage(v)) == NULL || f->now.replaced <= window_floor(r->kv->window))
		return e;
	values_mark_damaged(v, f);
	window_drop_below(r->kv->window, f->now.replaced + 1);
	return ERR_COMPACTED;
}

/* The encoded message ends with an empty field. Turns the bytes that were appended after it into the content of that
 * field. */
static void close_last_field(struct buf *out, size_t content_at)
{
	wire_store_u32(out->data + content_at - 4, (uint32_t)(out->size - content_at));
}

/* Offsets count from the beginning of the run's result. */
struct step_place {
	struct kv_step_result said;
	size_t at, content_at;
	size_t counted_at; /* run_result_bytes() before the step */
};

static void tally_step(struct kv_tally *t, const struct kv_step *s)
{
	if (s->kind == STEP_PUT || s->kind == STEP_SET) {
		t->puts++;
		t->put_bytes += s->key.size + s->value.size;
	} else if (s->kind == STEP_DELETE || s->kind == STEP_DELETE_RANGE || s->kind == STEP_DELETE_IF) {
		t->deletes++;
	}
}

struct kv_tally kv_take_tally(struct kv *kv)
{
	const struct kv_tally tally = kv->tally;

	kv->tally = (struct kv_tally){ 0 };
	return tally;
}

/* Writes the head of the result twice: first to reserve its place, then with the number of records that follow it. */
static enum err do_step(struct run *r, const struct kv_step *s)
{
	struct step_place place = {
		.said.kind = s->kind, .at = r->out->size - r->out_start, .counted_at = run_result_bytes(r)
	};
	struct buf *head = &r->kv->scratch;
	enum err e;

	if (!slice_resume(r, &place, sizeof(place))) {
		kv_step_result_put(r->out, &place.said);
		place.content_at = r->out->size - r->out_start;
	}
	if ((e = aim_view(r, s)) != ERR_OK || (e = do_kind_or_give_way(r, s, &place.said)) != ERR_OK ||
	    (e = lifetimes_follow(r)) != ERR_OK)
		return slice_pause(r, e, bytes_of(&place, sizeof(place)));
	tally_step(&r->kv->tally, s);
	/* Not earlier: the steps of a nested txn use the same buffer. */
	buf_clear(head);
	kv_step_result_put(head, &place.said);
	memcpy(r->out->data + r->out_start + place.at, head->data, head->size);
	close_last_field(r->out, r->out_start + place.content_at);
	if (s->kind != STEP_TXN && s->kind != STEP_SELECT && s->kind != STEP_DELETE_RANGE)
		budget_exempt_large(&r->budget, r->kv, run_result_bytes(r) - place.counted_at);
	if ((e = budget_check_result(&r->budget, r->kv, r->out->size - r->out_start)) != ERR_OK)
		return e;
	return budget_check_view(&r->budget, r->kv);
}

struct txn_place {
	bool has_branch, otherwise; /* the guards have chosen one; which */
	size_t left; /* the bytes of that branch that are still to do */
	size_t content_at; /* as in struct step_place */
};

/* Evaluates the guards, and appends the head of the txn's result. */
static enum err choose_branch(struct run *r, const struct kv_txn *txn, struct txn_place *place)
{
	struct kv_result head = { .revision = r->revision };
	enum err e = ERR_OK;

	/* The table does not change while a txn runs. So without the changes, nested guards see the state before it. */
	view_present(r->view, r->kv->meta.level >= FEATURE_LEVEL_REVISIONS ? NULL : r->changes);
	if (txn->guards.size > 0 && (!slice_is_behind(r) || (e = slice_aim_behind(r)) == ERR_OK))
		e = guards_evaluate(r, txn->guards, &head);
	if (e != ERR_OK && e != ERR_CONDITION && e != ERR_FENCE)
		return e;
	place->has_branch = true;
	place->otherwise = e != ERR_OK;
	place->left = e == ERR_OK ? txn->steps.size : e == ERR_CONDITION ? txn->otherwise.size : 0;
	head.otherwise = place->otherwise && place->left > 0;
	head.error = (uint16_t)(head.otherwise ? ERR_OK : e);
	kv_result_put(r->out, &head);
	place->content_at = r->out->size - r->out_start;
	return ERR_OK;
}

static enum err do_branch(struct run *r, struct bytes branch, struct txn_place *place)
{
	while (place->left > 0) {
		struct reader reader =
		    reader_of(bytes_of(branch.data + branch.size - place->left, place->left));
		struct kv_step step;
		enum err e;

		kv_step_get(&reader, &step);
		if ((e = do_step(r, &step)) != ERR_OK)
			return e;
		place->left = reader.left;
		if (place->left > 0 && slice_is_over(r))
			return ERR_BUSY;
	}
	close_last_field(r->out, r->out_start + place->content_at);
	return ERR_OK;
}

static enum err do_txn(struct run *r, struct bytes encoded)
{
	struct reader reader = reader_of(encoded);
	struct txn_place place = { 0 };
	struct kv_txn txn;
	enum err e = ERR_OK;

	kv_txn_get(&reader, &txn);
	slice_resume(r, &place, sizeof(place));
	if (place.has_branch || (e = choose_branch(r, &txn, &place)) == ERR_OK)
		e = do_branch(r, place.otherwise ? txn.otherwise : txn.steps, &place);
	return slice_pause(r, e, bytes_of(&place, sizeof(place)));
}

/* Sets the revision of the encoded result at this offset, and of all nested ones. */
static void correct_revision(struct buf *out, size_t at, uint64_t revision)
{
	struct reader reader = reader_of(buf_bytes_from(out, at));
	struct kv_step_result step;
	struct kv_result result;

	kv_result_get(&reader, &result);
	wire_store_u64(out->data + at + sizeof(result.error), revision);
	reader = reader_of(result.steps);
	while (reader.left > 0 && kv_step_result_get(&reader, &step))
		if (step.kind == STEP_TXN)
			correct_revision(out, (size_t)(step.records.data - out->data), revision);
}

/* The changes of the token sweep are dropped too, but the next command makes them again. */
static void refuse_txn(struct run *r, enum err e)
{
	struct kv_result refusal = {
		.error = (uint16_t)e,
		.revision = r->revision,
		.failed_guard = r->budget.exceeded,
		.present = e == ERR_COMPACTED      ? kv_floor(r->kv)
			   : e == ERR_NOT_HOLDER   ? r->holder
			   : e == ERR_NO_PRINCIPAL ? r->failed_rule
						   : r->budget.too_many,
	};

	if (r->changes != NULL)
		kv_changes_clear(r->changes);
	r->out->size = r->out_start;
	placeholders_cut(slice_placeholders(r), r->out_start);
	if (permit_is_refusal(e))
		permit_put_refusal(&r->permit, e, r->revision, r->out);
	else if (e == ERR_QUOTA)
		quota_refuse(r);
	else
		kv_result_put(r->out, &refusal);
}

/* The results of the steps stay, because they tell which have failed. */
static void undo_failed_txn(struct run *r)
{
	struct buf *error = &r->kv->scratch;

	if (r->changes != NULL)
		kv_changes_clear(r->changes);
	buf_clear(error);
	wire_put_u16(error, ERR_CONFLICT);
	memcpy(r->out->data + r->out_start, error->data, error->size);
}

static bool is_refusal(enum err e)
{
	return e == ERR_TOO_LARGE || e == ERR_COMPACTED || e == ERR_FUTURE || e == ERR_NO_LEASE ||
	       e == ERR_LEASE_EXISTS || e == ERR_NOT_HOLDER || e == ERR_ENDING || e == ERR_NEEDS_ENTRY ||
	       permit_is_refusal(e) || e == ERR_NO_PRINCIPAL || e == ERR_NO_ADMIN ||
	       e == ERR_CREDENTIAL_IN_USE || e == ERR_NO_KEY || e == ERR_QUOTA || e == ERR_NO_QUOTA ||
	       e == ERR_NO_ROLE || e == ERR_NAME_IN_USE || e == ERR_NOT_GRANTED || e == ERR_NO_ISSUER ||
	       e == ERR_AUDIENCE_IN_USE;
}

enum err run_txn(
    struct kv *kv, struct bytes txn, const struct run_entry *entry, struct buf *result, bool *done)
{
	struct run r = run_begin(kv, entry, result);
	const struct kv_tally before = kv->tally;
	enum err e;

	if ((r.slice == NULL || run_ok(&r, slice_begin(&r))) && run_ok(&r, do_txn(&r, txn))) {
		locks_hand_over(&r);
		tombstones_follow(&r);
		quota_follow(&r);
		if (r.compacts != 0 && r.error == ERR_OK && kv->meta.level >= FEATURE_LEVEL_PURGE)
			run_ok(&r, tokens_forget_values(kv, r.index, r.compacts, r.changes));
	}
	buf_free(&r.vacated);
	e = r.error;
	if (r.slice != NULL && (e == ERR_OK || e == ERR_BUSY || is_refusal(e)) && slice_end(&r))
		return ERR_BUSY;
	if (e == ERR_OK && entry->for_token && run_result_bytes(&r) > r.limits->token_result_bytes)
		e = budget_exceed(&r.budget, BOUND_TOKEN_RESULT);
	*done = e == ERR_OK && !r.failed;
	if (!*done)
		kv->tally = before;
	if (is_refusal(e))
		refuse_txn(&r, e);
	else if (e != ERR_OK)
		return e;
	else if (r.failed)
		undo_failed_txn(&r);
	if (r.changes != NULL && !changes_make_revision(r.changes))
		correct_revision(result, r.out_start, meta_next_revision(&kv->meta, false));
	return ERR_OK;
}
