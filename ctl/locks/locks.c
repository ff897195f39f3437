/* The commands that list, show and release locks. */
#include "ctl/command.h"
#include "ctl/io/confirm.h"
#include "ctl/client/failover.h"
#include "ctl/io/grid.h"
#include "ctl/locks/key_locks.h"
#include "ctl/locks/lease.h"
#include "ctl/client/pages.h"

/* The caller owns the result. If the lock is not held, its member `key_lock` may be that of a client of etcd or Consul. */
static json_t *read_lock_state(const char *name)
{
	struct query q = query_new("GET", "/v1/locks/");
	json_t *lock, *other;

	if (*name == '\0')
		quit(EXIT_USAGE, "the name of a lock must not be empty");
	percent_encode(&q.target, bytes_text(name));
	lock = failover_ask(&q);
	doc_set_bytes(lock, "lock", bytes_text(name));
	if (!doc_is(lock, "held") && (other = key_locks_find(name)) != NULL) {
		remark("this lock is the key %s of a Consul or etcd client; to release it, try: holdfastctl "
		       "lease revoke %s, which also deletes that lease's other keys and releases its locks",
		    doc_text(other, "key"), doc_text(other, "lease"));
		json_object_set_new(lock, "key_lock", other);
	}
	return lock;
}

static void add_bytes_cell(struct grid *g, const json_t *lock, const char *member)
{
	SCOPED_BUF b = { 0 };

	doc_bytes(lock, member, &b);
	grid_add_bytes(g, buf_bytes(&b));
}

/* Adds all cells but the holder, which is free text and so comes last. */
static void add_lock_cells(struct grid *g, const json_t *lock)
{
	add_bytes_cell(g, lock, "lock");
	grid_add(g, COLOUR_NONE, "%lld", doc_number(lock, "token"));
	grid_add(g, COLOUR_NONE, "%lld", doc_number(lock, "waiters"));
	grid_add_text(g, doc_text(lock, "lease"));
}

/* `g` is NULL for JSON. */
static void show_listed_lock(struct grid *g, const json_t *lock)
{
	if (g == NULL) {
		doc_print(stdout, lock);
		return;
	}
	add_lock_cells(g, lock);
	add_bytes_cell(g, lock, "value");
}

int command_locks_list(const struct call *call)
{
	const char *prefix = call->words[0] != NULL ? call->words[0] : "";
	struct pages p = pages_new("/v1/locks", "locks");
	struct grid table, *g = NULL;
	json_t *others;

	output_require();
	if (*prefix != '\0')
		query_parameter(&p.first, "prefix", bytes_text(prefix));
	if (option_given(OPT_LIMIT))
		p.left = option_number(OPT_LIMIT);
	p.present = true;
	if (!option_wants_json()) {
		table = grid_new("LOCK TOKEN WAITERS LEASE HOLDER");
		g = &table;
	}
	for (const json_t *lock; !ferror(stdout) && (lock = pages_next(&p)) != NULL;)
		show_listed_lock(g, lock);
	others = p.left > 0 && !ferror(stdout) && !option_given(OPT_NATIVE) ? key_locks_list(prefix) : NULL;
	for (size_t i = 0; i < json_array_size(others) && i < p.left; i++)
		show_listed_lock(g, json_array_get(others, i));
	if (g != NULL)
		grid_finish(g);
	json_decref(others);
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
	json_t *lock, *held;
	struct grid g;

	output_require();
	lock = read_lock_state(call->words[0]);
	held = doc_is(lock, "held") ? lock : json_object_get(lock, "key_lock");
	if (held != NULL)
		add_lease_time(held);
	if (held == NULL || option_wants_json())
		return doc_report(lock, "%s is %s", call->words[0],
		    doc_is(lock, "delayed") ? "not held, but delayed since its holder's lease ran out"
					    : "free");
	g = grid_new("LOCK TOKEN WAITERS LEASE LEFT HOLDER");
	add_lock_cells(&g, held);
	grid_add_text(&g, lease_duration(held, "left", true).text);
	add_bytes_cell(&g, held, "value");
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

	if (wanted != NULL && doc_has(lock, "key_lock"))
		quit(EXIT_CONDITION,
		    "nothing is released: this command releases only the locks of /v1, which "
		    "holdfastctl locks --native lists");
	if (wanted != NULL && (!doc_is(lock, "held") || token != doc_number(lock, "token")))
		quit(EXIT_CONDITION,
		    "the token %lld does not hold the lock; try: holdfastctl locks show NAME", token);
	if (!doc_is(lock, "held")) {
		answer = json_pack("{sIsb}", "revision", doc_number(lock, "revision"), "released", false);
		json_decref(lock);
		return doc_report(answer, "%s is not held", name);
	}
	confirm_ask(
	    "Take the lock %s from \"%.200s\", which may still be running?", name, doc_text(lock, "value"));
	q = query_new_keyed("DELETE", "/v1/locks/");
	percent_encode(&q.target, bytes_text(name));
	query_number(&q, "token", doc_number(lock, "token"));
	json_decref(lock);
	answer = failover_ask(&q);
	return doc_report(answer, "released, revision %lld", doc_number(answer, "revision"));
}
