#include "ctl/data/revert_compare.h"

#include <sys/param.h>

#include "ctl/client/failover.h"
#include "ctl/client/pages.h"
#include "ctl/data/kubernetes_key.h"

#define READ_KEYS_MOST (TRANSACTION_KEYS_MOST / 2)
#define PROGRESS_KEYS 1000

/* A key that was written since the plan's revision. */
struct candidate {
	json_t *name;
	json_t *listed; /* its present record without the value, if that is enough; else NULL */
	bool gets_old, gets_present; /* the records that must be read */
	const struct authored_key *authored; /* has the revision of the old one; NULL: the plan has */
};

struct planning {
	struct revert_plan *plan;
	struct target_reading *past; /* NULL: the cluster has the old records */
	struct candidate candidates[READ_KEYS_MOST]; /* the keys whose records have not been read yet */
	size_t candidate_count;
	long long deletions; /* among all candidates so far */
	size_t read_keys; /* how many candidates one request reads; adapts to the size of the answers */
};

static void add_get_step(json_t *steps, const json_t *name, long long revision)
{
	json_t *get = revert_copy_name(name);

	json_object_set_new(get, "revision", json_integer(revision));
	json_array_append_new(steps, json_pack("{so}", "get", get));
}

/* Up to two steps for each candidate from `first` on: its present record, and its old one. */
static struct verdict fetch_candidates(const struct planning *g, size_t first, size_t count)
{
	struct query q = query_new("POST", "/v1/txn");
	json_t *steps = json_array();

	for (const struct candidate *s = g->candidates + first; s < g->candidates + first + count; s++) {
		if (s->gets_present)
			add_get_step(steps, s->name, g->plan->from);
		if (s->gets_old)
			add_get_step(steps, s->name, s->authored != NULL ? s->authored->before : g->plan->to);
	}
	q.repeat = REPEAT_FREELY;
	query_json(&q, json_pack("{so}", "then", steps));
	return failover_try(&q);
}

static json_t *found_record(const json_t *answer, size_t step)
{
	json_t *result = doc_at(answer, "results", step);

	if (!doc_has(result, "found"))
		quit(EXIT_FAILED, "the response lacks a result");
	return doc_is(result, "found") ? result : NULL;
}

/* Frees the candidate, and moves *step past its results. */
static void plan_candidate(struct planning *g, struct candidate *s, const json_t *answer, size_t *step)
{
	const json_t *present = s->gets_present ? found_record(answer, (*step)++) : s->listed;
	json_t *old = s->gets_old ? json_incref(found_record(answer, (*step)++)) : NULL;
	SCOPED_BUF key = { 0 };

	if (g->past != NULL && doc_bytes(s->name, "key", &key))
		old = past_state_get(g->past, buf_bytes(&key));
	revert_plan_key(g->plan, s->name, old, present, s->authored != NULL ? s->authored->overwriter : NULL);
	json_decref(old);
	json_decref(s->name);
	json_decref(s->listed);
}

/* Nothing tells the size of a value before it is read. So a refused read is halved, and a small answer doubles the next. */
static void plan_candidates(struct planning *g)
{
	for (size_t done = 0; done < g->candidate_count;) {
		size_t count = MIN(g->read_keys, g->candidate_count - done), step = 0;
		struct verdict v = fetch_candidates(g, done, count);

		if (v.trip->status == 413 && count > 1) {
			g->read_keys = count / 2;
			verdict_free(&v);
			continue;
		}
		if (v.status == EXIT_COMPACTED && !v.foreign && g->past == NULL)
			quit(EXIT_COMPACTED,
			    "history is retained only from revision %lld on, and what the key held at "
			    "revision %lld is no longer known; holdfastctl history KEY shows the retained "
			    "versions",
			    doc_number(trip_json(v.trip), "oldest"), g->plan->to);
		verdict_require(&v);
		if (v.trip->body.size < TRANSACTION_BYTES_MOST / 2)
			g->read_keys = MIN(2 * g->read_keys, READ_KEYS_MOST);
		for (size_t i = 0; i < count; i++)
			plan_candidate(g, &g->candidates[done++], trip_json(v.trip), &step);
		verdict_free(&v);
	}
	g->candidate_count = 0;
}

/* The arguments are the key's records in both listings. One may be NULL. A backup has keys that the user's grants hide from
 * the listing, and only a read tells those from absent ones. */
static void add_candidate(struct planning *g, const json_t *old, json_t *present)
{
	bool is_unshown_deletion = old == NULL && g->deletions++ >= g->plan->shown_deletions;

	g->candidates[g->candidate_count++] =
	    (struct candidate){ .name = revert_copy_name(old != NULL ? old : present),
		    .listed = is_unshown_deletion ? json_incref(present) : NULL,
		    .gets_old = old != NULL && g->past == NULL,
		    .gets_present = (present != NULL || g->past != NULL) && !is_unshown_deletion };
	if (g->candidate_count == READ_KEYS_MOST)
		plan_candidates(g);
}

/* Goes through the keys of the prefix at one revision. */
struct key_cursor {
	struct pages pages;
	json_t *record; /* NULL: the end */
	struct buf key;
};

static void advance_key_cursor(struct key_cursor *l)
{
	l->record = pages_next(&l->pages);
	doc_bytes(l->record, "key", &l->key);
}

static struct key_cursor open_key_cursor(struct bytes prefix, long long revision, bool quiet)
{
	struct key_cursor l = { .pages = pages_new("/v1/kv", "keys") };

	query_parameter(&l.pages.first, "prefix", prefix);
	query_number(&l.pages.first, "keys", 1);
	l.pages.revision = revision;
	l.pages.quiet = quiet;
	advance_key_cursor(&l);
	return l;
}

static void close_key_cursor(struct key_cursor *l)
{
	pages_free(&l->pages);
	buf_free(&l->key);
}

static void show_comparison(long long keys)
{
	char line[64];

	snprintf(line, sizeof(line), "compared %lld keys", keys);
	output_live(line);
}

/* Counts the key too. */
static bool select_key(struct revert_plan *p, struct bytes key)
{
	const bool is_selected =
	    p->namespace.size == 0 || kubernetes_key_is_in(bytes_from(key, p->key.size), p->namespace);

	p->matches += is_selected;
	return is_selected;
}

static void compare_listings(struct planning *g)
{
	struct key_cursor old = open_key_cursor(g->plan->key, g->plan->to, true);
	struct key_cursor present = open_key_cursor(g->plan->key, g->plan->from, false);

	for (long long keys = 1; old.record != NULL || present.record != NULL; keys++) {
		int order = old.record == NULL ? 1
			    : present.record == NULL
				? -1
				: bytes_compare(buf_bytes(&old.key), buf_bytes(&present.key));

		if (select_key(g->plan, buf_bytes(order <= 0 ? &old.key : &present.key)) &&
		    (order != 0 || doc_number(old.record, "modify") != doc_number(present.record, "modify")))
			add_candidate(g, order <= 0 ? old.record : NULL, order >= 0 ? present.record : NULL);
		if (keys % PROGRESS_KEYS == 0)
			show_comparison(keys);
		if (order <= 0)
			advance_key_cursor(&old);
		if (order >= 0)
			advance_key_cursor(&present);
	}
	close_key_cursor(&old);
	close_key_cursor(&present);
}

static bool seek_past_key(const struct planning *g, struct bytes prefix, struct buf *key)
{
	return past_state_seek(g->past, key) && bytes_begins(buf_bytes(key), prefix);
}

/* The target may be of another cluster, so equal revisions prove nothing. */
static void compare_with_past_state(
    struct planning *g, struct bytes prefix, const struct key_patterns *patterns)
{
	struct key_cursor present = open_key_cursor(prefix, g->plan->from, false);
	SCOPED_BUF old = { 0 };
	bool has_old;

	buf_append(&old, prefix);
	has_old = seek_past_key(g, prefix, &old);
	for (long long keys = 1; has_old || present.record != NULL; keys++) {
		const int order = !has_old ? 1
				  : present.record == NULL
				      ? -1
				      : bytes_compare(buf_bytes(&old), buf_bytes(&present.key));
		const struct bytes key = buf_bytes(order <= 0 ? &old : &present.key);

		if (key_patterns_match(patterns, key) && select_key(g->plan, key)) {
			json_t *name = json_object();

			doc_set_bytes(name, "key", key);
			add_candidate(g, order <= 0 ? name : NULL, order >= 0 ? present.record : NULL);
			json_decref(name);
		}
		if (keys % PROGRESS_KEYS == 0)
			show_comparison(keys);
		if (order <= 0) {
			buf_extend(&old, 1); /* the lowest key above it */
			has_old = seek_past_key(g, prefix, &old);
		}
		if (order >= 0)
			advance_key_cursor(&present);
	}
	close_key_cursor(&present);
}

/* An empty transaction is a linearizable read that needs no grant. */
static long long read_present_revision(void)
{
	struct query q = query_new("POST", "/v1/txn");
	json_t *answer;
	long long revision;

	q.repeat = REPEAT_FREELY;
	query_json(&q, json_object());
	answer = failover_ask(&q);
	revision = doc_number(answer, "revision");
	json_decref(answer);
	return revision;
}

static void end_comparison(struct planning *g)
{
	plan_candidates(g);
	output_live("");
	revert_plan_seal(g->plan);
}

static void begin_with_present(struct revert_plan *p)
{
	p->from = read_present_revision();
	if (p->to > p->from)
		quit(EXIT_FAILED, "there is no revision %lld yet; the latest is %lld", p->to, p->from);
}

struct authored_key *revert_compare_by_author(struct revert_plan *p)
{
	struct planning g = { .plan = p, .read_keys = READ_KEYS_MOST };
	struct authored_key *keys = NULL;

	begin_with_present(p);
	keys = revert_author_find(p);
	for (const struct authored_key *k = keys; k != NULL; k = k->hh.next) {
		if (!select_key(p, buf_bytes(&k->key)))
			continue;
		g.candidates[g.candidate_count] = (struct candidate){
			.name = json_object(), .gets_old = true, .gets_present = true, .authored = k
		};
		doc_set_bytes(g.candidates[g.candidate_count].name, "key", buf_bytes(&k->key));
		if (++g.candidate_count == READ_KEYS_MOST)
			plan_candidates(&g);
	}
	end_comparison(&g);
	return keys;
}

void revert_compare_with_window(struct revert_plan *p)
{
	struct planning g = { .plan = p, .read_keys = READ_KEYS_MOST };

	begin_with_present(p);
	if (p->to < p->from && p->is_prefix) {
		compare_listings(&g);
	} else if (p->to < p->from) {
		g.candidates[g.candidate_count++] =
		    (struct candidate){ .name = json_object(), .gets_old = true, .gets_present = true };
		doc_set_bytes(g.candidates[0].name, "key", p->key);
	}
	end_comparison(&g);
}

void revert_compare_with_target(
    struct revert_plan *p, struct target_reading *past, const struct key_patterns *patterns)
{
	struct planning g = { .plan = p, .past = past, .read_keys = READ_KEYS_MOST };
	struct bytes prefix;

	p->from = read_present_revision();
	for (size_t at = 0; key_patterns_next_prefix(patterns, &at, &prefix);)
		compare_with_past_state(&g, prefix, patterns);
	end_comparison(&g);
}
