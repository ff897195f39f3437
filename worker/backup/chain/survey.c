#include "worker/backup/chain/survey.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>

static bool note_deleted_base(void *arg, const char *name, uint64_t size)
{
	struct surveyed *x = arg;
	struct chain_file f = { .size = size };

	if (chain_parse_file(x->history, name, &f)) {
		x->is_deleted = true;
		x->last_ms = f.end.time_ms;
	}
	return true;
}

/* The heartbeat spares it the list of all but the newest deltas. One that cannot be read counts as none. */
static enum err date_history(struct target *t, struct surveyed *x)
{
	const struct inventory v = { .target = t, .history = x->history };
	const struct chain_text bases = chain_folder(x->history, true);
	struct chain_files files = { 0 };
	struct backup_point newest = { 0 };
	struct heartbeat beat;
	enum err e = inventory_bases(&v, &files);

	if (files.count > 0) {
		x->oldest = files.list[0].end;
		newest = files.list[files.count - 1].end;
	}
	(void)heartbeat_read(&v, &beat);
	if (e == ERR_OK && !heartbeat_counts(&beat, newest) &&
	    (e = inventory_deltas(&v, newest.index, &files)) == ERR_OK && files.count > 0)
		newest = files.list[files.count - 1].end;
	x->last_ms = MAX(newest.time_ms, MAX(beat.written_ms, beat.complete.time_ms));
	x->last_revision = MAX(newest.revision, beat.complete.revision);
	if (e == ERR_OK && heartbeat_counts(&beat, newest) &&
	    (e = inventory_deltas(&v, MAX(newest.index, beat.complete.index), &files)) == ERR_OK &&
	    files.count > 0)
		x->last_revision = MAX(x->last_revision, files.list[files.count - 1].end.revision);
	/* A new cluster has revision 1 until its first write. */
	x->is_empty = e == ERR_OK && x->oldest.index != 0 && x->last_revision <= 1;
	/* Without this list, the history has no date. */
	if (e == ERR_OK && x->last_ms == 0)
		(void)target_list_deleted(
		    t, &(struct target_listing){ bases.text, "", note_deleted_base, .arg = x });
	free(files.list);
	return e == ERR_PERMISSION ? ERR_OK : e;
}

static bool holds_other_history(const struct history_list *all, struct backup_history h)
{
	for (size_t i = 0; i < all->count; i++)
		if (backup_history_is_within(all->list[i], h))
			return true;
	return false;
}

static void mark_discarded_histories(struct survey *s)
{
	uint64_t sound_ms = 0;

	for (size_t i = 0; i < s->count; i++)
		if (s->list[i].oldest.index != 0)
			sound_ms = MAX(sound_ms, s->list[i].last_ms);
	for (size_t i = 0; i < s->count; i++)
		s->list[i].is_discarded = s->list[i].is_deleted && s->list[i].last_ms < sound_ms;
}

enum err survey_take(struct target *t, struct backup_history top, struct survey *out)
{
	struct history_list all;
	enum err e = inventory_tree(t, top, &all);
	const size_t listed = all.count;

	if (e == ERR_OK)
		inventory_add_hidden(t, top, &all);
	*out = (struct survey){ .list = xcalloc(all.count + 1, sizeof(*out->list)) };
	for (size_t i = 0; e == ERR_OK && i < all.count; i++) {
		struct surveyed x = { .history = all.list[i] };

		if (all.count > 1 || listed == 0)
			e = date_history(t, &x);
		/* An empty folder counts, because its cluster may have failed to ship, unless it only holds another history. */
		if (x.last_ms != 0 || (i < listed && !holds_other_history(&all, x.history)))
			out->list[out->count++] = x;
	}
	mark_discarded_histories(out);
	free(all.list);
	return e;
}

struct surveyed survey_find(const struct survey *s, struct backup_history h)
{
	for (size_t i = 0; i < s->count; i++)
		if (backup_history_equal(s->list[i].history, h))
			return s->list[i];
	return (struct surveyed){ .history = h };
}

void survey_describe(const struct surveyed *x, struct buf *to)
{
	if (x->oldest.index == 0)
		buf_append_text(to, "has no full backup");
	else if (x->is_empty)
		buf_append_text(to, "is empty, because its cluster never had a key");
	else
		buf_printf(to, "has revisions %" PRIu64 " to %" PRIu64, x->oldest.revision, x->last_revision);
}

/* A later timeline, and a history within another, have begun later whatever the clocks say. */
bool survey_compare(const struct surveyed *other, const struct surveyed *own, struct buf *to)
{
	const struct backup_history h = other->history;
	const bool is_newer = other->last_ms > own->last_ms;
	const bool began_later =
	    backup_history_is_within(h, own->history) || backup_history_supersedes(h, own->history);

	if (other->is_empty) {
		buf_printf(to, "the target also has generation %s, which ", chain_history_name(h).text);
		survey_describe(other, to);
		return false;
	}
	buf_printf(to, "the target also has generation %s, which %s", chain_history_name(h).text,
	    is_newer      ? "has newer files"
	    : began_later ? "began later"
			  : "is older");
	if (other->last_ms != 0)
		buf_printf(to, ", and ends at %s", chain_describe_time(other->last_ms).text);
	if (other->is_deleted)
		buf_append_text(to, "; delete markers hide all its files");
	if (other->oldest.index != 0) {
		buf_append_text(to, "; it ");
		survey_describe(other, to);
	}
	return is_newer || began_later || (own->is_empty && other->oldest.index != 0);
}

static bool has_begun_before_end(const struct surveyed *x, const struct surveyed *other)
{
	return x->oldest.index != 0 && !x->is_empty && x->oldest.time_ms < other->last_ms;
}

/* The files cannot tell which of the two has served the clients, so the sentence recommends neither. */
bool survey_tell_overlap(
    const struct surveyed *a, const struct surveyed *b, const char *prefix, struct buf *to)
{
	if (a->history.cluster == b->history.cluster || !has_begun_before_end(a, b) ||
	    !has_begun_before_end(b, a))
		return false;
	buf_printf(to,
	    "%sgenerations %s and %s were written at the same time, so the one with the higher revisions may "
	    "come from a test restore; check which one your clients used",
	    prefix, chain_history_name(a->history).text, chain_history_name(b->history).text);
	return true;
}
