#include "tests/sim/version_laws.h"

#include <inttypes.h>

#include "tests/sim/sim_disk.h"
#include "tests/sim/universe.h"
#include "worker/kv/history/versions.h"
#include "worker/replica/base/context.h"

#define PROBED_KEYS 3
#define PAGES_MOST 4

/* Returns the last version of a key from before a revision. NULL: there is none, or it is a deletion at or below the floor. */
static const struct kv_record *find_model_version(
    const struct model *m, struct bytes key, uint64_t before, uint64_t floor)
{
	size_t at = model_seek(m, key);

	if (before <= floor || at == m->key_count || !bytes_equal(m->keys[at].name, key))
		return NULL;
	for (size_t i = m->keys[at].count; i-- > 0;) {
		const struct kv_record *v = &m->keys[at].versions[i];

		if (v->modify < before)
			return v->version > 0 || v->modify > floor ? v : NULL;
	}
	return NULL;
}

/* Moves s->number to the next page. False: there is none. */
static bool check_version_page(struct node *n, struct kv_step *s, const struct kv_result *result)
{
	struct universe *u = n->universe;
	struct kv_step_result page;
	struct kv_record record;
	struct kv_reach reach;
	struct kv_stamp stamp;
	struct reader r;

	if (!reach_of_result(result, &page, &reach))
		universe_fail(
		    u, "n%d refuses a history with %s", n->number + 1, err_name((enum err)result->error));
	r = reader_of(page.records);
	kv_reach_get(&r, &reach);
	while (r.left > 0 && kv_stamp_get(&r, &stamp) && kv_record_get(&r, &record)) {
		const struct kv_record *wanted =
		    find_model_version(&u->model, s->key, s->number, reach.floor);

		if (wanted == NULL || !model_same_record(wanted, &record) || stamp.revision != record.modify)
			universe_fail(u, "n%d has a wrong version before %" PRIu64, n->number + 1, s->number);
		s->number = stamp.revision;
		u->deeds.cases[CASE_VERSION]++;
	}
	if (page.more != (find_model_version(&u->model, s->key, s->number, reach.floor) != NULL))
		universe_fail(
		    u, "n%d is wrong about the end of a history at %" PRIu64, n->number + 1, s->number);
	return page.more != 0;
}

/* Runs a step on the window. False: damage has shortened that, which windows_look() judges. *out borrows from `encoded`. */
static bool probe_window(struct node *n, const struct kv_step *s, struct buf *encoded, struct kv_result *out)
{
	struct buf step = { 0 }, txn = { 0 };
	uint64_t floor = kv_floor(n->replica->kv);
	struct reader r;
	enum err e;

	kv_step_put(&step, s);
	kv_txn_put(&txn, &(struct kv_txn){ .steps = buf_bytes(&step) });
	e = kv_read(n->replica->kv, CALLER_NODE, buf_bytes(&txn), encoded);
	if (e != ERR_OK && !sim_disk_spot_was_read(n->disk))
		universe_fail(n->universe, "n%d cannot read a history: %s", n->number + 1, err_text(e));
	windows_look(n);
	buf_free(&step);
	buf_free(&txn);
	r = reader_of(buf_bytes(encoded));
	return e == ERR_OK && kv_floor(n->replica->kv) == floor && kv_result_get(&r, out);
}

static bool probe_version_page(struct node *n, struct kv_step *s)
{
	struct buf encoded = { 0 };
	struct kv_result result;
	bool more = probe_window(n, s, &encoded, &result) && check_version_page(n, s, &result);

	buf_free(&encoded);
	return more;
}

/* Takes from `listed` the changes of one revision under a prefix, up to `most`. */
static void check_listed_revision(
    struct node *n, struct bytes prefix, uint64_t revision, uint32_t most, struct reader *listed)
{
	const struct model *m = &n->universe->model;
	size_t end = model_changes_until(m, revision);

	for (size_t i = model_changes_until(m, revision - 1); i < end && most > 0; i++) {
		const struct model_change *due = &m->changes[i];
		struct kv_listed_change c;

		if (!bytes_begins(due->record.key, prefix) ||
		    bytes_begins(due->record.key, bytes_text(MODEL_LOCK)))
			continue;
		if (!kv_listed_change_get(listed, &c) || c.revision != revision ||
		    !bytes_equal(c.key, due->record.key) || c.exists != (due->record.version > 0) ||
		    ((c.flags & LISTED_EXISTED) != 0) != (due->previous.version > 0) ||
		    (!bytes_equal(c.byline, due->record.byline) && !byline_of(c.byline).is_expiry))
			universe_fail(
			    n->universe, "n%d lists a wrong change at %" PRIu64, n->number + 1, revision);
		most--;
	}
}

static void check_change_page(
    struct node *n, struct bytes prefix, uint64_t first, const struct kv_result *result)
{
	struct kv_step_result step;
	struct kv_events page = { 0 };
	struct kv_reach reach;
	struct reader r;

	if (!reach_of_result(result, &step, &reach))
		universe_fail(n->universe, "n%d refuses a list of changes with %s", n->number + 1,
		    err_name((enum err)result->error));
	r = reader_of(step.records);
	kv_reach_get(&r, &reach);
	kv_events_get(&r, &page);
	r = reader_of(page.events);
	for (uint64_t revision = first; revision >= page.revision; revision--)
		check_listed_revision(
		    n, prefix, revision, revision > page.revision ? UINT32_MAX : page.part, &r);
	if (r.left > 0 || page.revision < reach.floor || step.more != (page.revision > reach.floor))
		universe_fail(n->universe, "n%d is wrong about the end of a list of changes", n->number + 1);
}

static void probe_change_page(struct node *n, struct bytes prefix, uint64_t first, uint32_t limit)
{
	struct buf keys = { 0 }, wants = { 0 }, encoded = { 0 };
	struct kv_result result;

	kv_keys_put(&keys, &(struct kv_keys){ .scope = SCOPE_PREFIX, .key = prefix });
	kv_watch_put(
	    &wants, &(struct kv_watch){
			.revision = first, .flags = WATCH_PUTS | WATCH_DELETES, .keys = buf_bytes(&keys) });
	if (probe_window(n,
		&(struct kv_step){ .kind = STEP_LIST_CHANGES, .value = buf_bytes(&wants), .limit = limit },
		&encoded, &result))
		check_change_page(n, prefix, first, &result);
	buf_free(&keys);
	buf_free(&wants);
	buf_free(&encoded);
}

void version_laws_probe(struct node *n)
{
	const struct kv_meta *meta = kv_meta(n->replica->kv);

	for (int i = 0; i < PROBED_KEYS && meta->level >= FEATURE_LEVEL_BROWSING; i++) {
		struct kv_step s = { .kind = STEP_HISTORY, .key = txns_key(&n->dice), .flags = KV_EXTENDED };

		s.limit = (uint32_t)dice_between(&n->dice, 1, 8);
		s.number = 1 + dice_between(&n->dice, kv_floor(n->replica->kv), meta->revision);
		if (i == 0 && meta->level > FEATURE_LEVEL_BROWSING)
			probe_change_page(
			    n, bytes_of(s.key.data, s.limit % (s.key.size + 1)), s.number - 1, s.limit);
		/* That may have met damage. */
		if (s.number <= kv_floor(n->replica->kv))
			continue;
		for (int page = 0; page < PAGES_MOST && probe_version_page(n, &s); page++)
			;
	}
}
