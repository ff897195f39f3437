#include "worker/backup/chain/gap.h"

#include <inttypes.h>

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
	const bool is_cut = c->stray.entries != 0 && missing <= c->end.index;
	struct target *t = v->target;

	if (is_cut)
		(void)target_fail(t, ERR_NOT_FOUND, "there is a gap: %s was truncated to %" PRIu64 " bytes",
		    chain_file_name(v->history, &c->stray).text, c->stray.size);
	else if (c->stray.entries != 0 && (next == NULL || missing != next->end.index))
		(void)target_fail(t, ERR_NOT_FOUND, "there is a gap: %s-* is missing",
		    chain_delta_bound(v->history, missing).text);
	else
		(void)target_fail(t, ERR_NOT_FOUND,
		    "there is a gap: the target lacks the entries after index %" PRIu64, c->end.index);
	buf_printf(&t->why, "; the last good point is %s", chain_describe_point(c->end).text);
	if (next != NULL)
		buf_printf(&t->why, ", and the next one is %s", chain_describe_point(next->end).text);
	return is_cut ? ERR_DAMAGED : ERR_NOT_FOUND;
}

enum err gap_explain_beginning(const struct inventory *v, const struct chain_files *bases)
{
	return target_fail(v->target, ERR_NOT_FOUND,
	    "the target does not reach back that far; its oldest point is %s",
	    chain_describe_point(bases->list[0].end).text);
}

enum err gap_read_heartbeat(const struct inventory *v, struct heartbeat *out)
{
	enum err e = heartbeat_read(v, out);

	/* Some servers give an empty file while it is being replaced. */
	if (e == ERR_DAMAGED)
		e = heartbeat_read(v, out);
	return e == ERR_OK ? e
			   : target_fail(v->target, e,
				 "the heartbeat cannot be read, so it is unknown whether the newest files "
				 "are present: %s",
				 buf_text(&v->target->why));
}

enum err gap_check_heartbeat(const struct inventory *v, const struct heartbeat *h, struct backup_point newest)
{
	if (h->complete.index <= newest.index)
		return ERR_OK;
	return target_fail(v->target, ERR_NOT_FOUND,
	    "the newest files of %s are missing: its heartbeat shows that it had reached %s; the last good "
	    "point is %s, which you can restore with --until %" PRIu64,
	    chain_history_name(v->history).text, chain_describe_point(h->complete).text,
	    chain_describe_point(newest).text, newest.revision);
}

struct marker_search {
	struct backup_history history;
	uint64_t index;
	struct chain_file found;
};

static bool on_deleted_file(void *arg, const char *name, uint64_t size)
{
	struct marker_search *s = arg;
	struct chain_file f = { .size = size };

	if (chain_parse_file(s->history, name, &f) && f.end.index > s->index)
		s->found = f;
	return s->found.end.index == 0;
}

bool gap_find_deleted(const struct inventory *v, uint64_t index, struct buf *text)
{
	const struct chain_text bases = chain_folder(v->history, true),
				deltas = chain_folder(v->history, false);
	const struct chain_text base =
	    chain_file_name(v->history, &(struct chain_file){ .end.index = index });
	const struct chain_text delta = chain_delta_bound(v->history, index + 1);
	struct marker_search s = { v->history, index, .found.size = 0 };
	struct target *t = v->target;
	const struct buf why = t->why;

	t->why = (struct buf){ 0 };
	/* These lists only add a hint to an error, so their own errors are dropped. */
	if (target_list_deleted(t,
		&(struct target_listing){ deltas.text, delta.text, on_deleted_file, .arg = &s }) == ERR_OK &&
	    s.found.end.index == 0)
		(void)target_list_deleted(
		    t, &(struct target_listing){ bases.text, base.text, on_deleted_file, .arg = &s });
	buf_free(&t->why);
	t->why = why;
	if (s.found.end.index != 0)
		buf_printf(text,
		    "newer files were deleted, beginning with %s; the bucket still has them, so remove their "
		    "delete markers",
		    chain_file_name(v->history, &s.found).text);
	return s.found.end.index != 0;
}
