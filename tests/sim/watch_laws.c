#include "tests/sim/watch_laws.h"

#include <inttypes.h>
#include <sys/param.h>

#include "tests/sim/universe.h"

void watch_law(struct universe *u, const struct sim_watcher *w, bool holds, const char *law)
{
	if (!holds)
		universe_fail(u, "%s (watch %" PRIu64 " on n%d, at %" PRIu64 "+%" PRIu32 ")", law, w->id,
		    w->node->number + 1, w->at.revision, w->at.part);
}

/* ---- what the model expects ---- */

static bool is_wanted(const struct sim_watcher *w, const struct kv_record *r)
{
	if ((w->flags & (r->version == 0 ? WATCH_DELETES : WATCH_PUTS)) == 0)
		return false;
	if (model_is_lock(r->key) != ((w->flags & WATCH_LOCKS) != 0))
		return false;
	for (const struct kv_keys *k = w->ranges; k < w->ranges + w->range_count; k++)
		if (bytes_compare(r->key, k->key) >= 0 &&
		    model_is_within(r->key, (enum kv_scope)k->scope, k->key, k->to))
			return true;
	return false;
}

/* The watcher's first event behind `at`. NULL: there is none up to the revision `most`. */
static const struct model_change *due_change(
    const struct model *m, const struct sim_watcher *w, struct watch_position at, uint64_t most)
{
	for (size_t i = model_changes_until(m, at.revision);
	    i < m->change_count && m->changes[i].record.modify <= most; i++)
		if (is_wanted(w, &m->changes[i].record) && at.part-- == 0)
			return &m->changes[i];
	return NULL;
}

uint32_t watch_laws_count(const struct universe *u, const struct sim_watcher *w, uint64_t revision)
{
	struct watch_position at = { revision - 1, 0 };

	while (due_change(&u->model, w, at, revision) != NULL)
		at.part++;
	return at.part;
}

static bool is_before(struct watch_position a, struct watch_position b)
{
	return a.revision != b.revision ? a.revision < b.revision : a.part < b.part;
}

/* ---- events ---- */

/* Returns the change that the event must show. */
static const struct model_change *check_place(
    struct universe *u, const struct sim_watcher *w, const struct watch_event *e)
{
	const struct model_change *due = due_change(&u->model, w, w->at, e->record.modify);
	struct watch_position behind = { e->record.modify - 1, e->number };
	bool next = due != NULL && due->record.modify == e->record.modify && e->number == w->at.part + 1;

	watch_law(u, w, next || w->moved, "resumable: the first event is not the one behind the position");
	watch_law(
	    u, w, is_before(w->event, behind) || is_before(behind, w->event), "unique: an event comes twice");
	watch_law(u, w, is_before(w->at, behind), "ordered: an event lies before the position");
	watch_law(u, w, next || w->at.part == 0, "atomic: the rest of a revision is left out");
	watch_law(u, w, next, "reliable: an event is left out");
	return due;
}

/* A compaction or aging that comes while the watch runs may overtake an event or not. */
static void check_previous(struct universe *u, const struct sim_watcher *w, const struct watch_event *e,
    const struct model_change *due)
{
	static const struct kv_record none;
	bool is_absent = model_same_record(&e->previous, &none);

	if ((w->flags & WATCH_PREVIOUS) == 0 || e->record.modify <= w->compacted)
		watch_law(u, w, is_absent,
		    "previous: an event has a record that is compacted, or was not asked for");
	else if (!is_absent || e->record.modify > MAX(model_last(&u->model)->compacted, u->watchable_floor))
		watch_law(u, w, model_same_record(&e->previous, &due->previous),
		    "previous: an event has another record than was replaced");
}

static void check_event(struct universe *u, struct sim_watcher *w, const struct watch_event *e)
{
	const struct model_change *due;
	uint64_t revision = e->record.modify;

	watch_law(u, w, is_wanted(w, &e->record), "filtered: an event was not asked for");
	due = check_place(u, w, e);
	watch_law(u, w, model_same_record(&e->record, &due->record),
	    "reliable: an event has another record than was written");
	check_previous(u, w, e, due);
	w->event = (struct watch_position){ revision - 1, e->number };
	watch_law(u, w, e->last == (due_change(&u->model, w, w->event, revision) == NULL),
	    "atomic: an event is wrong about the end of its revision");
	w->at = e->last ? (struct watch_position){ revision, 0 } : w->event;
	w->moved = true;
}

/* ---- positions ---- */

static void check_beginning(struct universe *u, const struct sim_watcher *w, struct watch_position at)
{
	if (w->at.revision != 0)
		watch_law(u, w, at.revision == w->at.revision && at.part == w->at.part,
		    "resumable: the stream begins at another position");
	else
		watch_law(u, w, at.part == 0 && at.revision >= w->present,
		    "from now: the stream begins before a revision that was known");
}

static void check_bookmark(struct universe *u, const struct sim_watcher *w, struct watch_position at)
{
	watch_law(u, w, !is_before(at, w->at), "ordered: the position goes back");
	watch_law(u, w, due_change(&u->model, w, w->at, at.revision) == NULL && at.part == w->at.part,
	    "bookmarkable: the position is ahead of an event that is due");
}

size_t watch_laws_on_piece(struct universe *u, struct sim_watcher *w, const struct ipc_answer *a)
{
	uint64_t applied = model_last(&u->model)->revision;
	struct reader reader = reader_of(a->result);
	struct watch_position at;
	struct kv_events piece = { 0 };
	struct watch_event e;
	size_t count = 0;

	watch_law(
	    u, w, a->more && kv_events_get(&reader, &piece) && reader_done(&reader), "a piece is malformed");
	at = (struct watch_position){ piece.revision, piece.part };
	story_note(u, w->node->number,
	    "sends watch %" PRIu64 " to %" PRIu64 "+%" PRIu64 ", in %" PRIu64 " bytes",
	    (uint64_t[6]){ w->id, at.revision, at.part, a->result.size });
	/* So a stream from now has every write that begins after its first answer. */
	watch_law(u, w, a->revision <= applied && at.revision <= MAX(applied, w->at.revision),
	    "no future: an answer names a revision that nobody has applied");
	for (; w->begun && kv_events_next(&piece, &e); count++) {
		watch_law(u, w, e.record.modify <= a->revision, "no future: an event is ahead of its answer");
		check_event(u, w, &e);
	}
	watch_law(u, w, piece.events.size == 0, "events are malformed, or in the first answer");
	watch_law(
	    u, w, !w->begun || count > 0 || at.part == 0, "atomic: a progress mark lies inside a revision");
	if (w->begun)
		check_bookmark(u, w, at);
	else
		check_beginning(u, w, at);
	w->at = at;
	return count;
}
