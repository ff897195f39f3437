#define _GNU_SOURCE
#include "ctl/data/revert_plan.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "ctl/io/draft.h"
#include "ctl/client/failover.h"
#include "ctl/io/input.h"
#include "ctl/client/pages.h"

/* A node's default limits, less the frame of the body. */
#define TRANSACTION_KEYS_MOST 1000
#define TRANSACTION_BYTES_MOST ((3u << 20) - 1024)
#define READ_KEYS_MOST (TRANSACTION_KEYS_MOST / 2)
#define PROGRESS_KEYS 1000

/* A key that was written since the plan's revision. */
struct candidate {
	json_t *name;
	json_t *listed; /* its present record without the value, if that is enough; else NULL */
	bool gets_old, gets_present; /* the records that must be read */
};

struct planning {
	struct revert_plan *plan;
	void (*on_change)(void *arg, const struct revert_change *c);
	void *arg;
	struct candidate candidates[READ_KEYS_MOST]; /* the keys whose records have not been read yet */
	size_t candidate_count;
	long long deletions; /* among all candidates so far */
	size_t read_keys; /* how many candidates one request reads; adapts to the size of the answers */
};

/* --- Transactions --- */

static FILE *open_spool(void)
{
	const char *directory = draft_temporary_directory();
	char *path = xasprintf("%s/holdfast-revert-XXXXXX", directory);
	int fd = mkostemp(path, O_CLOEXEC);
	FILE *f = fd >= 0 && unlink(path) == 0 ? fdopen(fd, "w+") : NULL;

	if (f == NULL)
		quit(EXIT_FAILED, "cannot make a temporary file in %s: %s; name another folder in TMPDIR",
		    directory, strerror(errno));
	free(path);
	return f;
}

static void spool_transaction(struct revert_queue *q)
{
	struct buf line = { 0 };

	if (q->earlier == NULL)
		q->earlier = open_spool();
	doc_put(q->last, &line);
	buf_append_text(&line, "\n");
	if (fwrite(line.data, 1, line.size, q->earlier) != line.size || fflush(q->earlier) != 0)
		quit(EXIT_FAILED, "cannot write the temporary file: %s; name another folder in TMPDIR",
		    strerror(errno));
	buf_free(&line);
	json_decref(q->last);
	q->last = NULL;
}

static size_t count_last_steps(const struct revert_queue *q)
{
	return json_array_size(json_object_get(q->last, "then"));
}

static bool has_room_for_steps(const struct revert_queue *q, size_t steps, size_t bytes)
{
	return count_last_steps(q) + steps <= TRANSACTION_KEYS_MOST &&
	       q->last_bytes + bytes <= TRANSACTION_BYTES_MOST;
}

/* Takes the compare and the step. */
static void add_guarded_step(struct revert_plan *p, struct revert_queue *q, json_t *compare, json_t *step)
{
	size_t bytes =
	    json_dumpb(compare, NULL, 0, JSON_COMPACT) + json_dumpb(step, NULL, 0, JSON_COMPACT) + 2;

	if (q->last != NULL && !has_room_for_steps(q, 1, bytes))
		spool_transaction(q);
	if (q->last == NULL) {
		q->last = json_pack("{s[]s[]}", "if", "then");
		q->last_bytes = 0;
		p->transactions++;
	}
	json_array_append_new(json_object_get(q->last, "if"), compare);
	json_array_append_new(json_object_get(q->last, "then"), step);
	q->last_bytes += bytes;
}

/* A revert that fits one transaction must stay one. */
static void join_queues(struct revert_plan *p)
{
	struct revert_queue *first = &p->shrinking, *second = &p->others;

	if (first->last == NULL || second->last == NULL || second->earlier != NULL ||
	    !has_room_for_steps(first, count_last_steps(second), second->last_bytes))
		return;
	json_array_extend(json_object_get(first->last, "if"), json_object_get(second->last, "if"));
	json_array_extend(json_object_get(first->last, "then"), json_object_get(second->last, "then"));
	json_decref(second->last);
	second->last = NULL;
	p->transactions--;
}

static void rewind_queue(struct revert_queue *q)
{
	if (q->earlier != NULL && fseek(q->earlier, 0, SEEK_SET) != 0)
		quit(EXIT_FAILED, "cannot read the temporary file: %s", strerror(errno));
}

static json_t *take_transaction(struct revert_queue *q)
{
	struct buf line = { 0 };
	json_t *next = q->last;

	if (q->earlier == NULL || !input_line(q->earlier, &line))
		q->last = NULL;
	else if ((next = doc_parse(buf_bytes(&line))) == NULL)
		quit(EXIT_FAILED, "the temporary file is damaged");
	buf_free(&line);
	return next;
}

static void free_queue(struct revert_queue *q)
{
	json_decref(q->last);
	if (q->earlier != NULL)
		fclose(q->earlier);
}

/* Returns a new object that has only the key of this one. */
static json_t *copy_name(const json_t *record)
{
	return json_pack(
	    "{sO*sO*}", "key", json_object_get(record, "key"), "key64", json_object_get(record, "key64"));
}

static json_t *make_restoring_put(const json_t *old)
{
	static const char *const kept[] = { "content_type", "flags", "lease" };
	json_t *put = copy_name(old);
	struct buf value = { 0 };

	/* With JSON's escapes, a large value could exceed the limit of a body. */
	doc_bytes(old, "value", &value);
	doc_set_base64(put, "value", buf_bytes(&value));
	buf_free(&value);
	for (size_t i = 0; i < sizeof(kept) / sizeof(kept[0]); i++)
		if (doc_has(old, kept[i]))
			json_object_set(put, kept[i], json_object_get(old, kept[i]));
	return json_pack("{so}", "put", put);
}

static size_t size_of_record_value(const json_t *record)
{
	struct buf value = { 0 };
	const size_t size = doc_bytes(record, "value", &value) ? value.size : 0;

	buf_free(&value);
	return size;
}

static bool is_shrinking(const struct revert_change *c)
{
	return c->old == NULL ||
	       (c->present != NULL && size_of_record_value(c->old) < size_of_record_value(c->present));
}

static void plan_change(struct revert_plan *p, const struct revert_change *c)
{
	json_t *compare = copy_name(c->name);

	json_object_set_new(compare, "modify", json_pack("{sI}", "=", doc_number(c->present, "modify")));
	add_guarded_step(p, is_shrinking(c) ? &p->shrinking : &p->others, compare,
	    c->old != NULL ? make_restoring_put(c->old) : json_pack("{so}", "delete", copy_name(c->name)));
}

/* --- What becomes of one key --- */

/* Returns why no key can be put on this lease, as a string. Otherwise it returns whether the lease's keys outlast it. */
static const json_t *look_up_lease(struct revert_plan *p, const char *id)
{
	if (json_object_get(p->leases, id) == NULL) {
		struct query q = query_new("GET", "/v1/leases/");
		struct verdict v;

		percent_encode(&q.target, bytes_text(id));
		query_number(&q, "limit", 1);
		v = failover_try(&q);
		if (v.status != EXIT_ABSENT && v.trip->status != 403)
			verdict_require(&v);
		json_object_set_new(p->leases, id,
		    v.status == EXIT_OK
			? json_boolean(strcmp(doc_text(trip_json(v.trip), "end"), "detach") == 0)
			: json_sprintf(
			      "its lease %s %s", id, v.status == EXIT_ABSENT ? "has ended" : "is not yours"));
		verdict_free(&v);
	}
	return json_object_get(p->leases, id);
}

static bool are_records_alike(const json_t *a, const json_t *b)
{
	static const char *const members[] = { "value", "value64", "content_type", "content_type64", "flags",
		"lease", "expires" };

	if (a == NULL || b == NULL)
		return a == b;
	for (size_t i = 0; i < sizeof(members) / sizeof(members[0]); i++) {
		const json_t *ours = json_object_get(a, members[i]), *theirs = json_object_get(b, members[i]);

		if (ours != theirs && !json_equal(ours, theirs))
			return false;
	}
	return true;
}

/* Removes a time to live, or a lease that cannot be used any more, from the old record. Returns the reason, or NULL. */
static const char *drop_lost_lifetime(struct revert_plan *p, json_t *old)
{
	const char *why =
	    doc_has(old, "lease") ? json_string_value(look_up_lease(p, doc_text(old, "lease"))) : NULL;

	if (why != NULL)
		json_object_del(old, "lease");
	return json_object_del(old, "expires") == 0 ? "it had a time to live" : why;
}

/* A lease whose keys outlast it acts as a lock on them, like a session. If its owner has released the key since, the revert must not
 * lock it again: the owner would never release it a second time. */
static bool drop_released_hold(struct revert_plan *p, json_t *old, const json_t *present)
{
	const char *id = doc_text(old, "lease");

	return *id != '\0' && strcmp(id, doc_text(present, "lease")) != 0 &&
	       json_is_true(look_up_lease(p, id)) && json_object_del(old, "lease") == 0;
}

/* To take a key from a session would leave its owner believing that it has the lock. Another principal's lease may be one. */
static bool is_newly_held(struct revert_plan *p, const json_t *old, const json_t *present)
{
	const char *id = doc_text(present, "lease");

	return *id != '\0' && strcmp(id, doc_text(old, "lease")) != 0 && !json_is_false(look_up_lease(p, id));
}

/* A record is NULL if the key is absent at its revision. */
static void plan_key(struct planning *g, const json_t *name, json_t *old, const json_t *present)
{
	struct revert_change c = { .name = name, .old = old, .present = present };
	const char *lost;

	if (are_records_alike(old, present))
		return;
	c.note = lost = drop_lost_lifetime(g->plan, old);
	if (drop_released_hold(g->plan, old, present))
		c.note = "without the lease that held it";
	if (doc_drop_unprintable_type(old) && lost == NULL)
		c.note = "without its content type, which is not printable ASCII";
	/* An earlier run may have done all that can be done. */
	if (are_records_alike(old, present))
		return;
	c.action = lost != NULL && !g->plan->detaches ? REVERT_SKIP
		   : old == NULL                      ? REVERT_DELETE
		   : present == NULL                  ? REVERT_RESTORE
						      : REVERT_CHANGE;
	if (is_newly_held(g->plan, old, present)) {
		c.action = REVERT_SKIP;
		c.note = "a session or another principal's lease holds it now";
		g->plan->held++;
	}
	g->plan->keys[c.action]++;
	if (c.action != REVERT_SKIP)
		plan_change(g->plan, &c);
	g->on_change(g->arg, &c);
}

/* --- Reading --- */

static void add_get_step(json_t *steps, const json_t *name, long long revision)
{
	json_t *get = copy_name(name);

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
			add_get_step(steps, s->name, g->plan->to);
	}
	q.repeat = REPEAT_FREELY;
	query_json(&q, json_pack("{so}", "then", steps));
	return failover_try(&q);
}

static json_t *found_record(const json_t *answer, size_t step)
{
	json_t *result = doc_at(answer, "results", step);

	if (!doc_has(result, "found"))
		quit(EXIT_FAILED, "the answer lacks a result");
	return doc_is(result, "found") ? result : NULL;
}

/* Frees the candidate, and moves *step past its results. */
static void plan_candidate(struct planning *g, struct candidate *s, const json_t *answer, size_t *step)
{
	const json_t *present = s->gets_present ? found_record(answer, (*step)++) : s->listed;

	plan_key(g, s->name, s->gets_old ? found_record(answer, (*step)++) : NULL, present);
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
		if (v.status == EXIT_COMPACTED && !v.foreign)
			quit(EXIT_COMPACTED,
			    "the past is kept only from revision %lld on, and what the key held at revision "
			    "%lld "
			    "is no longer known; holdfastctl history KEY shows the versions that are",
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

/* The arguments are the key's records in both listings. One may be NULL. */
static void add_candidate(struct planning *g, const json_t *old, json_t *present)
{
	bool is_unshown_deletion = old == NULL && g->deletions++ >= g->plan->shown_deletions;

	g->candidates[g->candidate_count++] =
	    (struct candidate){ .name = copy_name(old != NULL ? old : present),
		    .listed = is_unshown_deletion ? json_incref(present) : NULL,
		    .gets_old = old != NULL,
		    .gets_present = present != NULL && !is_unshown_deletion };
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

static void compare_listings(struct planning *g)
{
	struct key_cursor old = open_key_cursor(g->plan->key, g->plan->to, true);
	struct key_cursor present = open_key_cursor(g->plan->key, g->plan->from, false);

	for (long long keys = 1; old.record != NULL || present.record != NULL; keys++) {
		int order = old.record == NULL ? 1
			    : present.record == NULL
				? -1
				: bytes_compare(buf_bytes(&old.key), buf_bytes(&present.key));

		if (order != 0 || doc_number(old.record, "modify") != doc_number(present.record, "modify"))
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

void revert_plan_make(
    struct revert_plan *p, void (*on_change)(void *arg, const struct revert_change *c), void *arg)
{
	struct planning g = { .plan = p, .on_change = on_change, .arg = arg, .read_keys = READ_KEYS_MOST };

	p->leases = json_object();
	p->from = read_present_revision();
	if (p->to > p->from)
		quit(EXIT_FAILED, "there is no revision %lld yet; the latest is %lld", p->to, p->from);
	if (p->to < p->from && p->is_prefix) {
		compare_listings(&g);
	} else if (p->to < p->from) {
		g.candidates[g.candidate_count++] =
		    (struct candidate){ .name = json_object(), .gets_old = true, .gets_present = true };
		doc_set_bytes(g.candidates[0].name, "key", p->key);
	}
	plan_candidates(&g);
	output_live("");
	join_queues(p);
	rewind_queue(&p->shrinking);
	rewind_queue(&p->others);
}

json_t *revert_plan_next(struct revert_plan *p)
{
	json_t *next = take_transaction(&p->shrinking);

	return next != NULL ? next : take_transaction(&p->others);
}

void revert_plan_free(struct revert_plan *p)
{
	json_decref(p->leases);
	free_queue(&p->shrinking);
	free_queue(&p->others);
}
