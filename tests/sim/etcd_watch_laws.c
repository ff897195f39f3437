#include "tests/sim/etcd_watch_laws.h"

#include <sys/param.h>

#include "tests/sim/etcd_laws.h"
#include "tests/sim/universe.h"

static bool is_wished(const struct etcd_wish *w, struct bytes key, bool deletion)
{
	return !(deletion ? w->no_deletes : w->no_puts) && etcd_laws_is_within(key, w->key, w->range_end);
}

/* Moves *next to the watch's first change from there on, and returns that. NULL: there is none up to this revision. */
static const struct model_change *seek_due(
    const struct model *m, const struct etcd_wish *w, size_t *next, uint64_t revision)
{
	for (; *next < m->change_count && m->changes[*next].record.modify <= revision; ++*next)
		if (is_wished(w, m->changes[*next].record.key, m->changes[*next].record.version == 0))
			return &m->changes[*next];
	return NULL;
}

static void check_etcd_event(
    struct universe *u, const struct etcd_wish *w, const Etcd__Event *e, size_t *next)
{
	uint64_t revision = (uint64_t)e->kv->mod_revision;
	const struct model_change *due = seek_due(&u->model, w, next, revision);
	bool deletion = e->type == ETCD__EVENT_TYPE__DELETE;

	etcd_law(u, is_wished(w, proto_bytes(e->kv->key), deletion), "filtered: an event was not asked for");
	etcd_law(u, revision >= w->at, "ordered: an event lies before what the watch has had");
	for (size_t i = model_changes_until(&u->model, revision - 1); i < *next; i++)
		etcd_law(u,
		    !etcd_laws_same_record(e->kv, &u->model.changes[i].record) ||
			(due != NULL && etcd_laws_same_record(e->kv, &due->record)),
		    "unique: an event comes twice");
	etcd_law(u,
	    due != NULL && etcd_laws_same_record(e->kv, &due->record) &&
		deletion == (due->record.version == 0),
	    "reliable: an event is left out, or has another record than was written");
	if (!w->previous)
		etcd_law(u, e->prev_kv == NULL, "previous: an event has a record that was not asked for");
	else if (e->prev_kv != NULL || revision > MAX(model_last(&u->model)->compacted, u->watchable_floor))
		etcd_law(u, etcd_laws_same_record(e->prev_kv, &due->previous),
		    "previous: an event has another record than was replaced");
	++*next;
}

void etcd_watch_laws_on_events(struct universe *u, struct etcd_wish *w, const Etcd__WatchResponse *r)
{
	size_t next = model_changes_until(&u->model, w->at);
	uint64_t last = 0;

	for (size_t i = 0; i < r->n_events; i++) {
		check_etcd_event(u, w, r->events[i], &next);
		u->deeds.cases[(uint64_t)r->events[i]->kv->mod_revision == last ? CASE_ETCD_EVENT_SHARED
										: CASE_ETCD_EVENT]++;
		last = (uint64_t)r->events[i]->kv->mod_revision;
	}
	etcd_law(u, seek_due(&u->model, w, &next, last) == NULL, "atomic: a response ends inside a revision");
	w->at = last;
	etcd_watch_laws_on_progress(u, w, (uint64_t)r->header->revision);
}

void etcd_watch_laws_on_progress(struct universe *u, struct etcd_wish *w, uint64_t revision)
{
	size_t next = model_changes_until(&u->model, w->at);

	etcd_law(
	    u, revision <= model_last(&u->model)->revision, "no future: a progress is ahead of all nodes");
	etcd_law(u, revision >= w->at, "ordered: a progress lies before what the watch has had");
	etcd_law(u, seek_due(&u->model, w, &next, revision) == NULL,
	    "bookmarkable: a progress is ahead of an event that is due");
	w->at = revision;
}
