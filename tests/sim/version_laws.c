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

static bool probe_version_page(struct node *n, struct kv_step *s)
{
	struct buf step = { 0 }, txn = { 0 }, encoded = { 0 };
	uint64_t floor = kv_floor(n->replica->kv);
	struct kv_result result;
	struct reader r;
	bool more = false;
	enum err e;

	kv_step_put(&step, s);
	kv_txn_put(&txn, &(struct kv_txn){ .steps = buf_bytes(&step) });
	e = kv_read(n->replica->kv, CALLER_NODE, buf_bytes(&txn), &encoded);
	if (e != ERR_OK && !sim_disk_spot_was_read(n->disk))
		universe_fail(n->universe, "n%d cannot read a history: %s", n->number + 1, err_text(e));
	/* Damage may have shortened the window; windows_look() judges that. */
	windows_look(n);
	r = reader_of(buf_bytes(&encoded));
	if (e == ERR_OK && kv_floor(n->replica->kv) == floor && kv_result_get(&r, &result))
		more = check_version_page(n, s, &result);
	buf_free(&step);
	buf_free(&txn);
	buf_free(&encoded);
	return more;
}

void version_laws_probe(struct node *n)
{
	const struct kv_meta *meta = kv_meta(n->replica->kv);

	for (int i = 0; i < PROBED_KEYS && meta->level >= FEATURE_LEVEL_BROWSING; i++) {
		struct kv_step s = { .kind = STEP_HISTORY, .key = txns_key(&n->dice), .flags = KV_EXTENDED };

		s.limit = (uint32_t)dice_between(&n->dice, 1, 8);
		s.number = 1 + dice_between(&n->dice, kv_floor(n->replica->kv), meta->revision);
		for (int page = 0; page < PAGES_MOST && probe_version_page(n, &s); page++)
			;
	}
}
