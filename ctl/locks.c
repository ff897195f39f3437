/* The commands that list, show and release locks. */
#include <stdlib.h>
#include <string.h>

#include "ctl/command.h"
#include "ctl/confirm.h"
#include "ctl/failover.h"
#include "ctl/grid.h"
#include "ctl/lease.h"
#include "ctl/pages.h"

#define LOCK_KEYS_SEEN_MOST 100

/* Consul's clients hold NAME or NAME/.lock. Those of etcd hold NAME/LEASE, with the lease in hexadecimal. */
static bool is_key_of_lock(const json_t *record, const char *name)
{
	const char *key = doc_text(record, "key"), *lease = doc_text(record, "lease");
	const size_t size = strlen(name);
	char etcd_ending[24];

	if (*lease == '\0' || strncmp(key, name, size) != 0)
		return false;
	snprintf(etcd_ending, sizeof(etcd_ending), "/%llx", strtoull(lease, NULL, 10));
	return key[size] == '\0' || strcmp(key + size, "/.lock") == 0 || strcmp(key + size, etcd_ending) == 0;
}

/* Looks at the first keys that begin with `name` and `ending`. Returns true if it is worth looking further. */
static bool remark_on_lock_key(const char *name, const char *ending, int limit)
{
	struct query q = query_new("GET", "/v1/kv?keys=1");
	const json_t *page, *record, *oldest = NULL;
	struct verdict v;

	query_parameter(&q, "prefix", bytes_text(name));
	percent_encode(&q.target, bytes_text(ending));
	query_number(&q, "limit", limit);
	v = failover_try(&q);
	page = v.status == EXIT_OK ? trip_json(v.trip) : NULL;
	/* The younger keys of etcd's clients only wait. */
	for (size_t i = 0; (record = doc_at(page, "keys", i)) != NULL; i++)
		if (is_key_of_lock(record, name) &&
		    (oldest == NULL || doc_number(record, "create") < doc_number(oldest, "create")))
			oldest = record;
	if (oldest != NULL)
		remark("the key %s has the lease %s, and may be the lock of a client of Consul or etcd; to "
		       "take it away, try: holdfastctl lease revoke %s",
		    doc_text(oldest, "key"), doc_text(oldest, "lease"), doc_text(oldest, "lease"));
	verdict_free(&v);
	return oldest == NULL && v.status != EXIT_UNAVAILABLE;
}

/* The caller owns the result. If the lock is not held, remarks on a key that may be meant. */
static json_t *read_lock_state(const char *name)
{
	struct query q = query_new("GET", "/v1/locks/");
	json_t *lock;

	if (*name == '\0')
		quit(EXIT_USAGE, "the name of a lock must not be empty");
	percent_encode(&q.target, bytes_text(name));
	lock = failover_ask(&q);
	doc_set_bytes(lock, "lock", bytes_text(name));
	if (!doc_is(lock, "held") && remark_on_lock_key(name, "/", LOCK_KEYS_SEEN_MOST))
		remark_on_lock_key(name, "", 1);
	return lock;
}

static void add_bytes_cell(struct grid *g, const json_t *lock, const char *member)
{
	struct buf b = { 0 };

	doc_bytes(lock, member, &b);
	grid_add_bytes(g, buf_bytes(&b));
	buf_free(&b);
}

/* All but the holder, which is free text and so comes last. */
static void add_lock_cells(struct grid *g, const json_t *lock)
{
	add_bytes_cell(g, lock, "lock");
	grid_add(g, COLOUR_NONE, "%lld", doc_number(lock, "token"));
	grid_add(g, COLOUR_NONE, "%lld", doc_number(lock, "waiters"));
	grid_add_text(g, doc_text(lock, "lease"));
}

int command_locks_list(const struct call *call)
{
	struct pages p = pages_new("/v1/locks", "locks");
	struct grid g;

	output_require();
	if (call->words[0] != NULL)
		query_parameter(&p.first, "prefix", bytes_text(call->words[0]));
	if (option_given(OPT_LIMIT))
		p.left = option_number(OPT_LIMIT);
	p.feature = "list locks";
	p.present = true;
	if (option_wants_json()) {
		for (const json_t *lock; !ferror(stdout) && (lock = pages_next(&p)) != NULL;)
			doc_print(stdout, lock);
	} else {
		g = grid_new("LOCK TOKEN WAITERS LEASE HOLDER");
		for (const json_t *lock; (lock = pages_next(&p)) != NULL;) {
			add_lock_cells(&g, lock);
			add_bytes_cell(&g, lock, "value");
		}
		if (g.count == g.columns && output_is_terminal(stdout))
			remark("the locks of Consul's and etcd's clients are keys, and are not listed here");
		grid_finish(&g);
	}
	pages_free(&p);
	return EXIT_OK;
}

/* The lease may be another principal's, or have ended meanwhile. */
static void add_lease_time(json_t *lock)
{
	struct query q = query_new("GET", "/v1/leases/");
	struct verdict v;

	percent_encode(&q.target, bytes_text(doc_text(lock, "lease")));
	query_number(&q, "limit", 1);
	v = failover_try(&q);
	if (v.status == EXIT_OK)
		json_object_set(lock, "left", json_object_get(trip_json(v.trip), "left"));
	verdict_free(&v);
}

int command_locks_show(const struct call *call)
{
	json_t *lock;
	struct grid g;

	output_require();
	lock = read_lock_state(call->words[0]);
	if (doc_is(lock, "held"))
		add_lease_time(lock);
	if (!doc_is(lock, "held") || option_wants_json())
		return doc_report(lock, "%s is %s", call->words[0],
		    doc_is(lock, "delayed") ? "not held, but delayed since its holder's lease ran out"
					    : "free");
	g = grid_new("LOCK TOKEN WAITERS LEASE LEFT HOLDER");
	add_lock_cells(&g, lock);
	grid_add_text(&g, lease_duration(lock, "left", true).text);
	add_bytes_cell(&g, lock, "value");
	grid_finish(&g);
	json_decref(lock);
	return EXIT_OK;
}

/* The token makes sure that the holder whom the question has named is the one who loses the lock. */
int command_locks_release(const struct call *call)
{
	const char *name = call->words[0], *wanted = call->words[1];
	const long long token = wanted != NULL ? (long long)argument_number(wanted, "TOKEN") : 0;
	json_t *lock = read_lock_state(name), *answer;
	struct query q;

	if (wanted != NULL && (!doc_is(lock, "held") || token != doc_number(lock, "token")))
		quit(EXIT_CONDITION,
		    "the token %lld does not hold the lock; try: holdfastctl locks show NAME", token);
	if (!doc_is(lock, "held")) {
		answer = json_pack("{sIsb}", "revision", doc_number(lock, "revision"), "released", false);
		json_decref(lock);
		return doc_report(answer, "%s is not held", name);
	}
	confirm_ask(
	    "Take the lock %s from \"%.200s\", which may still be at work?", name, doc_text(lock, "value"));
	q = query_new_keyed("DELETE", "/v1/locks/");
	percent_encode(&q.target, bytes_text(name));
	query_number(&q, "token", doc_number(lock, "token"));
	json_decref(lock);
	answer = failover_ask(&q);
	return doc_report(answer, "released, revision %lld", doc_number(answer, "revision"));
}
