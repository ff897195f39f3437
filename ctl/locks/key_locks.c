#include "ctl/locks/key_locks.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "ctl/client/failover.h"

#define PAGE_RECORDS 1000
#define LISTED_PAGES_MOST 1000
#define HINT_TIMEOUT_MS 2000
#define CONSUL_ENDING "/.lock"

struct lock_search {
	json_t *locks; /* by name */
	json_t *sessions; /* NULL: not read yet */
	const char *own_key; /* only this key counts, with any lease; or NULL */
	struct span timeout; /* of each request */
	bool unavailable;
};

/* A list that may be refused, or unknown to the node. Returns the page, which the caller owns, or NULL. Takes the query. */
static json_t *try_list_page(struct lock_search *s, struct query *q, int limit, const json_t *previous)
{
	SCOPED_BUF after = { 0 };
	struct verdict v;
	json_t *page;

	if (doc_bytes(previous, "next", &after))
		query_parameter(q, "after", buf_bytes(&after));
	query_number(q, "limit", limit);
	q->timeout = s->timeout;
	v = failover_try(q);
	page = v.status == EXIT_OK ? json_incref(trip_json(v.trip)) : NULL;
	s->unavailable |= v.status == EXIT_UNAVAILABLE;
	verdict_free(&v);
	return page;
}

static bool has_next_page(const json_t *page)
{
	return doc_has(page, "next") || doc_has(page, "next64");
}

static json_t *read_session_names(struct lock_search *s)
{
	json_t *names = json_object(), *page = NULL;

	do {
		struct query q = query_new("GET", "/v1/sessions");
		json_t *next = try_list_page(s, &q, PAGE_RECORDS, page), *session;

		json_decref(page);
		page = next;
		for (size_t i = 0; (session = doc_at(page, "sessions", i)) != NULL; i++)
			json_object_set(names, doc_text(session, "lease"), json_object_get(session, "name"));
	} while (has_next_page(page));
	json_decref(page);
	return names;
}

json_t *key_locks_sessions(void)
{
	return read_session_names(&(struct lock_search){ .timeout = option_span(OPT_TIMEOUT) });
}

/* Returns the size of the key without the ending, or 0 if it has another one. */
static size_t size_before_ending(const char *key, const char *ending)
{
	const size_t size = strlen(key), less = strlen(ending);

	return size > less && strcmp(key + size - less, ending) == 0 ? size - less : 0;
}

static json_t *describe_key_lock(const json_t *record, size_t name_size, bool of_etcd, json_t *session)
{
	const char *key = doc_text(record, "key");
	json_t *holder =
	    session != NULL
		? json_sprintf("Consul's session \"%s\", with the key %s", json_string_value(session), key)
		: json_sprintf("%s, with the key %s",
		      of_etcd ? "a client of etcd" : "a lease or a session of Consul", key);

	return json_pack("{ss%sIsssosisssssO*}", "lock", key, name_size, "token",
	    doc_number(record, of_etcd ? "create" : "modify"), "lease", doc_text(record, "lease"), "value",
	    holder, "waiters", 0, "api", of_etcd ? "etcd" : "consul", "key", key, "session", session);
}

/* Takes the lock. The younger keys of etcd's clients only wait. */
static void add_key_lock(struct lock_search *s, json_t *lock)
{
	const bool of_etcd = strcmp(doc_text(lock, "api"), "etcd") == 0;
	SCOPED_TEXT id = xasprintf("%s %s", doc_text(lock, "api"), doc_text(lock, of_etcd ? "lock" : "key"));
	json_t *other = json_object_get(s->locks, id);
	const long long waiters = other == NULL ? 0 : doc_number(other, "waiters") + 1;

	if (other == NULL || doc_number(lock, "token") < doc_number(other, "token"))
		json_object_set(s->locks, id, lock);
	json_object_set_new(json_object_get(s->locks, id), "waiters", json_integer(waiters));
	json_decref(lock);
}

static void note_leased_key(struct lock_search *s, const json_t *record)
{
	const char *key = doc_text(record, "key"), *lease = doc_text(record, "lease");
	char *etcd_ending =
	    xasprintf(*lease == '-' ? "/-%llx" : "/%llx", strtoull(lease + (*lease == '-'), NULL, 10));
	const size_t of_etcd = size_before_ending(key, etcd_ending),
		     of_consul = size_before_ending(key, CONSUL_ENDING);
	json_t *session;

	free(etcd_ending);
	if (of_etcd > 0) {
		add_key_lock(s, describe_key_lock(record, of_etcd, true, NULL));
		return;
	}
	if (s->sessions == NULL)
		s->sessions = read_session_names(s);
	/* Only an admin sees the sessions of others, so the name of the key counts too. */
	session = json_object_get(s->sessions, lease);
	if (session != NULL || of_consul > 0 || s->own_key != NULL)
		add_key_lock(
		    s, describe_key_lock(record, of_consul > 0 ? of_consul : strlen(key), false, session));
}

/* Returns false if there are more keys than it has looked at. */
static bool search_key_locks(struct lock_search *s, const char *prefix, int page_keys, int pages)
{
	json_t *page = NULL;
	bool more = true;

	for (; more && pages > 0 && !s->unavailable; pages--) {
		struct query q = query_new("GET", "/v1/kv?keys=1");
		json_t *next, *record;

		query_parameter(&q, "prefix", bytes_text(prefix));
		next = try_list_page(s, &q, page_keys, page);
		json_decref(page);
		page = next;
		for (size_t i = 0; (record = doc_at(page, "keys", i)) != NULL; i++)
			if (doc_has(record, "lease") && *doc_text(record, "key") != '\0' &&
			    (s->own_key == NULL || strcmp(doc_text(record, "key"), s->own_key) == 0))
				note_leased_key(s, record);
		more = has_next_page(page);
	}
	json_decref(page);
	return !more && !s->unavailable;
}

/* Returns the locks whose names begin with `name`, or with `whole` are equal to it. */
static json_t *end_lock_search(struct lock_search *s, const char *name, bool whole)
{
	json_t *locks = json_array();

	for (void *at = json_object_iter(s->locks); at != NULL; at = json_object_iter_next(s->locks, at))
		if (strncmp(doc_text(json_object_iter_value(at), "lock"), name, strlen(name) + whole) == 0)
			json_array_append(locks, json_object_iter_value(at));
	json_decref(s->locks);
	json_decref(s->sessions);
	return locks;
}

json_t *key_locks_list(const char *prefix)
{
	struct lock_search s = { .locks = json_object(), .timeout = option_span(OPT_TIMEOUT) };

	if (!search_key_locks(&s, prefix, PAGE_RECORDS, LISTED_PAGES_MOST))
		remark("locks held by etcd and Consul clients may be missing, because %s",
		    s.unavailable ? "no node has answered" : "there are too many keys; give a longer prefix");
	return end_lock_search(&s, prefix, false);
}

json_t *key_locks_find(const char *name)
{
	struct lock_search s = { .locks = json_object(),
		.timeout = { MIN(option_span(OPT_TIMEOUT).ns, span_ms(HINT_TIMEOUT_MS).ns) } };
	SCOPED_TEXT folder = xasprintf("%s/", name);
	json_t *locks, *lock;

	/* Keys such as NAME-old lie between the two places. */
	search_key_locks(&s, folder, PAGE_RECORDS, 1);
	s.own_key = name;
	search_key_locks(&s, name, 1, 1);
	locks = end_lock_search(&s, name, true);
	lock = json_incref(json_array_get(locks, 0));
	json_decref(locks);
	return lock;
}
