#include "ctl/data/revert_author.h"

#include <stdlib.h>
#include <string.h>

#include "ctl/client/failover.h"

#define PAGE_CHANGES 1000

/* Goes through the changes of the plan's keys, newest first. */
struct change_search {
	const struct revert_plan *plan;
	long long newest, oldest; /* the revisions to visit; a `newest` of 0 is the present */
	const char *author, *only; /* filters, or NULL */
	void (*visit)(struct change_search *s, const json_t *change, struct bytes key);
	struct authored_key *keys;
	long long lowest; /* revision that was visited */
};

/* A key's history goes on below a revision, and that of a prefix after a text. */
static json_t *fetch_change_page(const struct change_search *s, const json_t *last)
{
	struct query q = query_new("GET", s->plan->is_prefix ? "/v1/history" : "/v1/history/");

	if (s->plan->is_prefix) {
		query_parameter(&q, "prefix", s->plan->key);
	} else {
		percent_encode(&q.target, s->plan->key);
		query_number(&q, "keys", 1);
	}
	query_number(&q, "limit", PAGE_CHANGES);
	if (s->author != NULL)
		query_parameter(&q, "by", bytes_text(s->author));
	if (s->author != NULL && *s->plan->issuer != '\0')
		query_parameter(&q, "by_issuer", bytes_text(s->plan->issuer));
	if (s->only != NULL && s->plan->is_prefix)
		query_parameter(&q, "only", bytes_text(s->only));
	if (last != NULL && s->plan->is_prefix)
		query_parameter(&q, "after", bytes_text(doc_text(last, "next")));
	else if (last != NULL || s->newest != 0)
		query_number(&q, "before", last != NULL ? doc_number(last, "next") : s->newest + 1);
	return failover_ask(&q);
}

/* Returns the revision in or below which the next page begins; 0 if there is none. */
static long long revision_of_next_page(const json_t *page)
{
	return json_is_string(json_object_get(page, "next")) ? strtoll(doc_text(page, "next"), NULL, 10)
							     : doc_number(page, "next");
}

static void visit_change_page(struct change_search *s, const json_t *page)
{
	SCOPED_BUF key = { 0 };
	const json_t *change = NULL;

	for (size_t i = 0; (change = doc_at(page, s->plan->is_prefix ? "changes" : "versions", i)) != NULL;
	    i++)
		if (doc_number(change, "revision") >= s->oldest) {
			s->lowest = doc_number(change, "revision");
			s->visit(s, change,
			    s->plan->is_prefix && doc_bytes(change, "key", &key) ? buf_bytes(&key)
										 : s->plan->key);
		}
}

static void search_changes(struct change_search *s)
{
	json_t *page = NULL;
	char progress[64];

	do {
		json_t *next = fetch_change_page(s, page);

		if (page != NULL && json_equal(json_object_get(page, "next"), json_object_get(next, "next")))
			quit(EXIT_FAILED, "the node repeats a page of the history");
		json_decref(page);
		page = next;
		visit_change_page(s, page);
		snprintf(progress, sizeof(progress), "searched down to revision %lld",
		    revision_of_next_page(page));
		output_live(revision_of_next_page(page) >= s->oldest ? progress : "");
	} while (revision_of_next_page(page) >= s->oldest);
	if (revision_of_next_page(page) == 0 && doc_number(page, "floor") >= s->oldest)
		quit(EXIT_COMPACTED,
		    "history is retained only from revision %lld on, so the authors of earlier changes are "
		    "unknown",
		    doc_number(page, "floor"));
	json_decref(page);
}

static struct authored_key *find_authored_key(struct authored_key *keys, struct bytes key)
{
	struct authored_key *found = NULL;

	HASH_FIND(hh, keys, key.data, (unsigned)key.size, found);
	return found;
}

static void collect_authored_key(struct change_search *s, const json_t *change, struct bytes key)
{
	struct authored_key *k = NULL;

	(void)change;
	if (find_authored_key(s->keys, key) != NULL)
		return;
	k = xcalloc(1, sizeof(*k));
	buf_append(&k->key, key);
	HASH_ADD_KEYPTR(hh, s->keys, k->key.data, (unsigned)k->key.size, k);
}

static char *describe_overwriter(const json_t *change)
{
	const char *verb = doc_is(change, "deleted") ? "deleted" : "written";

	if (doc_is(change, "expired"))
		return xasprintf("%s has expired since", doc_is(change, "deleted") ? "it" : "its lease");
	/* The issuer comes last, where no part of a principal's name can stand. */
	if (doc_has(change, "by_issuer"))
		return xasprintf("%s has %s it since (issuer %s)", doc_text(change, "by"), verb,
		    doc_text(change, "by_issuer"));
	return xasprintf(
	    "%s has %s it since", doc_has(change, "by") ? doc_text(change, "by") : "somebody else", verb);
}

static void follow_authored_key(struct change_search *s, const json_t *change, struct bytes key)
{
	struct authored_key *k = find_authored_key(s->keys, key);
	SCOPED_BUF author = { 0 };

	if (k == NULL || k->is_run_over)
		return;
	if (doc_bytes(change, "by", &author) &&
	    bytes_equal(buf_bytes(&author), bytes_text(s->plan->author)) &&
	    strcmp(doc_text(change, "by_issuer"), s->plan->issuer) == 0)
		k->before = doc_number(change, "revision") - 1;
	else if (k->before != 0)
		k->is_run_over = true;
	else if (k->overwriter == NULL)
		k->overwriter = describe_overwriter(change);
}

static int compare_authored_keys(const struct authored_key *a, const struct authored_key *b)
{
	return bytes_compare(buf_bytes(&a->key), buf_bytes(&b->key));
}

/* The first search is filtered by the nodes, and bounds both the memory and the length of the second. */
struct authored_key *revert_author_find(const struct revert_plan *p)
{
	struct change_search s = { .plan = p,
		.newest = p->from,
		.oldest = p->to + 1,
		.author = p->author,
		.visit = collect_authored_key };

	search_changes(&s);
	if (s.keys == NULL)
		return NULL;
	s.oldest = s.lowest;
	s.author = NULL;
	s.visit = follow_authored_key;
	search_changes(&s);
	for (struct authored_key *k = s.keys; k != NULL; k = k->hh.next)
		if (k->before == 0)
			quit(EXIT_FAILED, "the history no longer shows who has changed %s; run it again",
			    buf_text(&k->key));
	HASH_SORT(s.keys, compare_authored_keys);
	return s.keys;
}

static void refuse_deleted_key(struct change_search *s, const json_t *change, struct bytes key)
{
	struct authored_key *k = find_authored_key(s->keys, key);

	if (k != NULL && k->overwriter == NULL && doc_is(change, "deleted"))
		quit(EXIT_CONDITION,
		    "%s has changed since the plan was made, so nothing is reverted; run it again",
		    buf_text(&k->key));
}

void revert_author_confirm(const struct revert_plan *p, struct authored_key *keys)
{
	search_changes(&(struct change_search){
	    .plan = p, .oldest = p->from + 1, .only = "delete", .visit = refuse_deleted_key, .keys = keys });
}

void revert_author_free(struct authored_key *keys)
{
	struct authored_key *k = keys;

	HASH_CLEAR(hh, keys);
	while (k != NULL) {
		struct authored_key *next = k->hh.next;

		buf_free(&k->key);
		free(k->overwriter);
		free(k);
		k = next;
	}
}
