#include "tests/sim/chronicle.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "common/crc.h"
#include "tests/sim/universe.h"
#include "worker/backup/chain/heartbeat.h"

void chronicle_fini(struct chronicle *c)
{
	free(c->eras[0].facts);
	free(c->eras[1].facts);
	free(c->files);
}

/* ---- entries ---- */

struct bytes chronicle_key(size_t number)
{
	static const char names[CHRONICLE_KEYS] = { 'a', 'b', 'c', 'd' };

	return bytes_of(&names[number], 1);
}

const struct fact *era_at_index(const struct era *e, uint64_t index)
{
	return index - e->facts[0].index < e->count ? &e->facts[index - e->facts[0].index] : NULL;
}

const struct fact *era_at_revision(const struct era *e, uint64_t revision)
{
	for (size_t i = 0; i < e->count; i++)
		if (e->facts[i].revision == revision)
			return &e->facts[i];
	return NULL;
}

const struct fact *era_last(const struct era *e)
{
	return &e->facts[e->count - 1];
}

static void add_fact(struct era *e, const struct fact *f)
{
	e->facts = model_grow(e->facts, e->count, sizeof(*f));
	e->facts[e->count++] = *f;
}

static bool is_same_entry(const struct fact *a, const struct fact *b)
{
	return b != NULL && a->term == b->term && a->log_ms == b->log_ms && a->revision == b->revision &&
	       memcmp(a->checksums, b->checksums, sizeof(a->checksums)) == 0;
}

static void chronicle_point(struct universe *u, const struct model_point *p)
{
	struct chronicle *c = &u->disaster.chronicle;
	struct fact f = { .index = p->index,
		.log_ms = p->time_ms,
		.revision = p->revision,
		.clocks_ms = c->clocks_ms,
		.at = u->now };

	if (p->index % MODEL_RESTORE_STEP < u->laws.index_cap)
		f.term = u->laws.indexes[p->index % MODEL_RESTORE_STEP].term;
	if (p->entry != NULL) {
		struct reader entry = reader_of(blob_bytes(p->entry));
		struct kv_command command;

		kv_command_get(&entry, &command);
		f.wall_ms = command.wall_ms;
	}
	for (size_t k = 0; k < CHRONICLE_KEYS; k++) {
		const struct kv_record r = model_get(&u->model, chronicle_key(k), p->revision);

		f.modified[k] = r.version != 0 ? r.modify : 0;
		f.checksums[k] = crc32c(0, r.value);
	}
	add_fact(&c->eras[c->era], &f);
	/* A log that was set back may get the same entries again. */
	if (c->era == 1 && f.index == c->shared_index + 1 &&
	    is_same_entry(&f, era_at_index(&c->eras[0], f.index)))
		c->shared_index++;
}

void chronicle_follow(struct universe *u)
{
	struct chronicle *c = &u->disaster.chronicle;
	const struct era *e = &c->eras[c->era];

	for (int i = 0; i < u->plan.nodes; i++)
		c->clocks_ms = MAX(c->clocks_ms, node_wall_ms(u, i));
	if (e->count == 0)
		chronicle_point(u, model_last(&u->model));
	while (era_last(e)->index < model_last(&u->model)->index)
		chronicle_point(u, model_at_index(&u->model, era_last(e)->index + 1));
}

void chronicle_begin_era(struct universe *u, uint64_t shared_index)
{
	struct chronicle *c = &u->disaster.chronicle;

	c->era = 1;
	c->shared_index = shared_index;
	for (uint64_t index = 0; shared_index != 0 && index <= shared_index; index++)
		add_fact(&c->eras[1], era_at_index(&c->eras[0], index));
	chronicle_follow(u);
	if (shared_index != 0)
		c->eras[1].shipped = MIN(c->eras[0].shipped, era_last(&c->eras[1])->revision);
}

/* ---- files ---- */

bool chronicle_is_unshared(const struct chronicle *c, const struct known_file *f)
{
	return f->file.end.index > c->shared_index;
}

bool known_file_is_base(const struct known_file *f)
{
	return !f->is_heartbeat && f->file.entries == 0;
}

bool known_file_is_there(const struct known_file *f)
{
	return f->fate != FATE_LOST && f->fate != FATE_PRUNED;
}

/* Is it a base or a delta of that history, and of the log that the history has now? */
static bool is_link_of(const struct chronicle *c, const struct held_history *h, const struct known_file *f)
{
	return !f->is_heartbeat && backup_history_equal(f->history, h->history) &&
	       (&c->eras[f->era] == h->era || !chronicle_is_unshared(c, f));
}

/* Returns how far deltas lead from the newest base up to `most`; 0 without one. */
static uint64_t reach_of(
    const struct chronicle *c, const struct held_history *h, uint64_t most, bool ignores_fates)
{
	uint64_t reach = 0, before;

	for (const struct known_file *f = c->files; f < c->files + c->file_count; f++)
		if (f->file.entries == 0 && f->file.end.index <= most && is_link_of(c, h, f) &&
		    (ignores_fates || f->fate == FATE_WHOLE))
			reach = MAX(reach, f->file.end.index);
	do {
		before = reach;
		for (const struct known_file *f = c->files; reach != 0 && f < c->files + c->file_count; f++)
			if (f->file.end.index - f->file.entries <= reach && is_link_of(c, h, f) &&
			    (ignores_fates || f->fate == FATE_WHOLE))
				reach = MAX(reach, f->file.end.index);
	} while (reach != before);
	return reach;
}

bool chronicle_can_restore(const struct chronicle *c, const struct held_history *h, uint64_t index)
{
	return index != 0 && reach_of(c, h, index, false) >= index;
}

/* No list shows that a delta is cut, so it takes the place of the shorter ones within it. */
static bool lies_within_cut_delta(const struct chronicle *c, const struct known_file *inner)
{
	for (const struct known_file *f = c->files; f < c->files + c->file_count; f++)
		if (f->fate == FATE_CUT && backup_history_equal(f->history, inner->history) &&
		    f->file.end.index > inner->file.end.index &&
		    f->file.end.index - f->file.entries < inner->file.end.index - inner->file.entries)
			return true;
	return false;
}

static bool find_entry(
    const struct chronicle *c, const struct held_history *h, uint64_t index, bool within_cut_ones)
{
	for (const struct known_file *f = c->files; f < c->files + c->file_count; f++)
		if (f->fate == FATE_WHOLE && f->file.end.index - index < f->file.entries &&
		    is_link_of(c, h, f) && (within_cut_ones || !lies_within_cut_delta(c, f)))
			return true;
	return false;
}

bool chronicle_has_entry(const struct chronicle *c, const struct held_history *h, uint64_t index)
{
	return find_entry(c, h, index, true);
}

bool chronicle_shows_entry(const struct chronicle *c, const struct held_history *h, uint64_t index)
{
	return find_entry(c, h, index, false);
}

static void hold_file(const struct chronicle *c, struct held_history *h, const struct known_file *f)
{
	if (!f->is_heartbeat || f->fate == FATE_WHOLE)
		h->told = MAX(h->told, f->file.end.index);
	if (f->is_heartbeat) {
		h->heartbeat_ms = f->fate == FATE_WHOLE ? f->file.end.time_ms : 0;
	} else if (f->fate != FATE_WHOLE || !is_link_of(c, h, f)) {
		h->has_bad_file = true;
	} else if (f->file.entries == 0 && (h->first == 0 || f->file.end.index < h->first)) {
		h->first = f->file.end.index;
		h->first_ms = f->file.end.time_ms;
		h->first_revision = f->file.end.revision;
		h->first_at = f->at;
	}
}

struct held_history chronicle_held(const struct chronicle *c, struct backup_history history)
{
	struct held_history h = { .history = history };
	bool has_log_of[2] = { false, false };

	for (const struct known_file *f = c->files; f < c->files + c->file_count; f++)
		if (backup_history_equal(f->history, history)) {
			has_log_of[f->era] |= chronicle_is_unshared(c, f);
			h.has_two_logs = has_log_of[0] && has_log_of[1];
			h.era = &c->eras[has_log_of[0] && !has_log_of[1] ? 0 : f->era];
			h.grown_at = f->at;
		}
	for (const struct known_file *f = c->files; f < c->files + c->file_count; f++)
		if (backup_history_equal(f->history, history) && known_file_is_there(f))
			hold_file(c, &h, f);
	h.last = reach_of(c, &h, UINT64_MAX, false);
	h.is_flawless = h.first != 0 && !h.has_bad_file && reach_of(c, &h, h.first, false) == h.told;
	return h;
}

static struct known_file read_known_file(struct universe *u, const char *name)
{
	struct known_file f = { .era = u->disaster.chronicle.era, .at = u->now, .writer = u->story.speaker };
	char *folder = bytes_dup_text(bytes_of(name, strcspn(name, "/")));
	struct heartbeat beat;

	snprintf(f.name.text, sizeof(f.name.text), "%s", name);
	if (!chain_parse_history(folder, &f.history))
		universe_fail(u, "a shipper writes %s, which belongs to no history", name);
	free(folder);
	f.is_heartbeat = !chain_parse_file(f.history, name, &f.file);
	if (!f.is_heartbeat)
		return f;
	if (heartbeat_read(
		&(struct inventory){ .target = u->disaster.target, .history = f.history }, &beat) != ERR_OK ||
	    beat.complete.index == 0)
		universe_fail(u, "a shipper writes %s, which is no base, delta or heartbeat", name);
	f.file = (struct chain_file){ .end = beat.complete };
	return f;
}

const struct known_file *chronicle_note_file(struct universe *u, const char *name, bool is_written)
{
	struct chronicle *c = &u->disaster.chronicle;
	struct era *era = &c->eras[c->era];
	const struct fact *reached;
	struct known_file *f = c->files;

	while (f < c->files + c->file_count && strcmp(f->name.text, name) != 0)
		f++;
	if (!is_written) {
		const bool was_whole = f->fate == FATE_WHOLE;

		f->fate = FATE_PRUNED;
		return was_whole ? f : NULL;
	}
	if (f < c->files + c->file_count)
		memmove(f, f + 1, (size_t)(c->files + --c->file_count - f) * sizeof(*f));
	c->files = xreallocarray(c->files, c->file_count + 1, sizeof(*f));
	f = &c->files[c->file_count++];
	*f = read_known_file(u, name);
	reached = era_at_index(
	    era, reach_of(c, &(struct held_history){ .history = f->history, .era = era }, UINT64_MAX, true));
	if (reached != NULL && reached->index != 0)
		era->shipped = MAX(era->shipped, reached->revision);
	return f;
}
