#include "worker/kv/access/reach.h"

#include <stdlib.h>
#include <sys/param.h>
#include <sys/queue.h>
#include <uthash.h>

#include "common/soft_assert.h"

/* One for each realm, and for reading, writing and either. */
#define COVERAGES 6
/* A search in one source takes about as long as this many bytes of grants take to join. */
#define SEARCH_BYTES 32

/* Each is made when it is first needed. */
struct coverages {
	struct coverage of[COVERAGES];
	unsigned made; /* one bit for each */
};

/* The grants of a role, or the own grants that some principals have in common. That of a role that does not exist is empty. */
struct grant_source {
	struct bytes grants;
	uint64_t written; /* of the role; 0 for own grants */
	bool is_role, is_stored;
	struct coverages coverages;
	LIST_HEAD(, source_link) holders;
	size_t holder_count;
	UT_hash_handle hh;
	uint8_t key[]; /* the role's name, or the own grants */
};

struct reach_union {
	struct coverages coverages; /* they borrow from those of the sources */
	uint64_t role_changes; /* it is valid while struct reaches has the same */
	size_t bytes;
	struct reach *reach;
	TAILQ_ENTRY(reach_union) by_age;
};

struct reach {
	struct reaches *all;
	const struct kv_principal *holder;
	struct reach_union *joined; /* NULL: there is none */
	size_t searches; /* in single sources, since a union was last made */
	size_t count;
	struct source_link {
		struct grant_source *source;
		const struct kv_principal *holder;
		LIST_ENTRY(source_link) in_holders;
	} links[];
};

struct reaches {
	struct grant_source *roles, *own;
	TAILQ_HEAD(, reach_union) unions;
	size_t union_bytes, source_bytes;
	uint64_t role_changes; /* of roles that had a holder */
};

static size_t measure_coverage(const struct coverage *c)
{
	return (c->count * sizeof(*c->ranges)) + c->ends.cap;
}

/* Returns the bytes that were freed. */
static size_t clear_coverages(struct coverages *c)
{
	size_t bytes = 0;

	for (size_t i = 0; i < COVERAGES; i++) {
		bytes += measure_coverage(&c->of[i]);
		coverage_free(&c->of[i]);
	}
	*c = (struct coverages){ 0 };
	return bytes;
}

/* --- sources --- */

static struct grant_source *find_grant_source(struct grant_source *table, struct bytes key)
{
	struct grant_source *s;

	HASH_FIND(hh, table, key.data, (unsigned)key.size, s);
	return s;
}

static struct grant_source *get_grant_source(struct reaches *all, bool is_role, struct bytes key)
{
	struct grant_source **table = is_role ? &all->roles : &all->own;
	struct grant_source *s = find_grant_source(*table, key);

	if (s != NULL)
		return s;
	s = xcalloc(1, sizeof(*s) + key.size);
	if (key.size > 0)
		memcpy(s->key, key.data, key.size);
	s->is_role = is_role;
	s->grants = bytes_of(s->key, is_role ? 0 : key.size);
	HASH_ADD_KEYPTR(hh, *table, s->key, (unsigned)key.size, s);
	return s;
}

static void drop_source_if_unused(struct reaches *all, struct grant_source *s)
{
	struct grant_source **table = s->is_role ? &all->roles : &all->own;

	if (s->holder_count > 0 || s->is_stored)
		return;
	/* NOLINTNEXTLINE(clang-analyzer-core.NullDereference): the table has this source */
	HASH_DELETE(hh, *table, s);
	all->source_bytes -= clear_coverages(&s->coverages);
	free(s);
}

struct reaches *reaches_new(void)
{
	struct reaches *all = xcalloc(1, sizeof(*all));

	TAILQ_INIT(&all->unions);
	return all;
}

void reaches_free(struct reaches *all)
{
	soft_assert(all->roles == NULL && all->own == NULL && reaches_bytes(all) == 0);
	free(all);
}

void reaches_set_role(struct reaches *all, struct bytes name, const struct kv_principal *role)
{
	struct grant_source *s = get_grant_source(all, true, name);

	all->source_bytes -= clear_coverages(&s->coverages);
	all->role_changes += s->holder_count > 0;
	s->is_stored = role != NULL;
	s->grants = role != NULL ? role->grants : bytes_of(NULL, 0);
	s->written = role != NULL ? role->written : 0;
	drop_source_if_unused(all, s);
}

size_t reaches_count_holders(const struct reaches *all, struct bytes role)
{
	const struct grant_source *s = find_grant_source(all->roles, role);

	return s != NULL ? s->holder_count : 0;
}

void reaches_visit_holders(const struct reaches *all, struct bytes role,
    void (*visit)(void *arg, const struct kv_principal *holder), void *arg)
{
	const struct grant_source *s = find_grant_source(all->roles, role);
	const struct source_link *link;

	if (s != NULL)
		LIST_FOREACH (link, &s->holders, in_holders)
			visit(arg, link->holder);
}

size_t reaches_bytes(const struct reaches *all)
{
	return all->union_bytes + all->source_bytes;
}

/* --- one principal --- */

static void link_source(struct reach *reach, bool is_role, struct bytes key)
{
	struct source_link *link = &reach->links[reach->count++];

	link->source = get_grant_source(reach->all, is_role, key);
	link->holder = reach->holder;
	link->source->holder_count++;
	LIST_INSERT_HEAD(&link->source->holders, link, in_holders);
}

struct reach *reach_new(struct reaches *all, const struct kv_principal *holder)
{
	size_t count = holder->grants.size > 0;
	struct reach *reach;

	for (struct reader r = reader_of(holder->roles); r.left > 0 && !r.bad; wire_get_bytes(&r))
		count++;
	reach = xcalloc(1, sizeof(*reach) + (count * sizeof(reach->links[0])));
	reach->all = all;
	reach->holder = holder;
	if (holder->grants.size > 0)
		link_source(reach, false, holder->grants);
	for (struct reader r = reader_of(holder->roles); reach->count < count;)
		link_source(reach, true, wire_get_bytes(&r));
	return reach;
}

static void drop_union(struct reach *reach)
{
	struct reach_union *u = reach->joined;

	if (u == NULL)
		return;
	TAILQ_REMOVE(&reach->all->unions, u, by_age);
	reach->all->union_bytes -= u->bytes;
	clear_coverages(&u->coverages);
	free(u);
	reach->joined = NULL;
}

void reach_free(struct reach *reach)
{
	drop_union(reach);
	for (struct source_link *link = reach->links; link < reach->links + reach->count; link++) {
		LIST_REMOVE(link, in_holders);
		link->source->holder_count--;
		drop_source_if_unused(reach->all, link->source);
	}
	free(reach);
}

uint64_t reach_written(const struct reach *reach)
{
	uint64_t written = reach->holder->written;

	for (size_t i = 0; i < reach->count; i++)
		written = MAX(written, reach->links[i].source->written);
	return written;
}

void reach_put_grants(const struct reach *reach, size_t bytes_most, struct buf *to)
{
	for (size_t i = 0; i < reach->count && to->size <= bytes_most; i++)
		buf_append(to, reach->links[i].source->grants);
}

/* --- coverages --- */

struct reach_question {
	enum kv_realm realm;
	unsigned rights;
	unsigned place; /* in struct coverages */
};

static struct reach_question pose_question(enum kv_realm realm, unsigned rights)
{
	if (realm == REALM_LOCKS && rights == RIGHT_READ)
		rights = RIGHT_READ | RIGHT_WRITE;
	return (struct reach_question){ realm, rights, (realm * COVERAGES / 2) + rights - 1 };
}

static bool is_coverage_made(const struct coverages *c, struct reach_question q)
{
	return (c->made & (1U << q.place)) != 0;
}

/* Returns its bytes. */
static size_t keep_coverage(struct coverages *c, struct reach_question q, struct coverage made)
{
	c->of[q.place] = made;
	c->made |= 1U << q.place;
	return measure_coverage(&made);
}

static const struct coverage *cover_source(struct reach *reach, size_t i, struct reach_question q)
{
	struct grant_source *s = reach->links[i].source;

	if (!is_coverage_made(&s->coverages, q))
		reach->all->source_bytes +=
		    keep_coverage(&s->coverages, q, coverage_of(s->grants, q.realm, q.rights));
	return &s->coverages.of[q.place];
}

/* Joins the sources in [from, to), of which there is at least one. */
/* NOLINTNEXTLINE(misc-no-recursion): it halves them */
static struct coverage join_sources(struct reach *reach, size_t from, size_t to, struct reach_question q)
{
	const size_t middle = from + ((to - from) / 2);
	struct coverage low = { 0 }, high = { 0 }, both;

	if (middle - from > 1)
		low = join_sources(reach, from, middle, q);
	if (to - middle > 1)
		high = join_sources(reach, middle, to, q);
	both = coverage_join(middle - from > 1 ? &low : cover_source(reach, from, q),
	    to - middle > 1 ? &high : cover_source(reach, middle, q));
	coverage_free(&low);
	coverage_free(&high);
	return both;
}

static const struct coverage *make_union(struct reach *reach, struct reach_question q)
{
	struct reaches *all = reach->all;
	struct reach_union *u = reach->joined;
	size_t bytes = 0;

	if (u == NULL) {
		u = reach->joined = xcalloc(1, sizeof(*u));
		u->reach = reach;
		u->role_changes = all->role_changes;
		bytes = sizeof(*u);
	} else {
		TAILQ_REMOVE(&all->unions, u, by_age);
	}
	bytes += keep_coverage(&u->coverages, q, join_sources(reach, 0, reach->count, q));
	u->bytes += bytes;
	all->union_bytes += bytes;
	while (all->union_bytes > REACH_UNION_BYTES_MAX && !TAILQ_EMPTY(&all->unions))
		drop_union(TAILQ_FIRST(&all->unions)->reach);
	TAILQ_INSERT_TAIL(&all->unions, u, by_age);
	reach->searches = 0;
	return &u->coverages.of[q.place];
}

/* A union is made once the searches in single sources have cost as much as it does. So a busy principal needs one search for a question,
 * however many roles it has, and a quiet one no memory. */
__attribute__((noinline)) static const struct coverage *make_whole_coverage_if_due(
    struct reach *reach, struct reach_question q)
{
	static const struct coverage nothing;
	size_t grant_bytes = sizeof(struct reach_union);

	if (reach->count <= 1)
		return reach->count == 1 ? cover_source(reach, 0, q) : &nothing;
	if (reach->joined != NULL && reach->joined->role_changes != reach->all->role_changes)
		drop_union(reach);
	for (size_t i = 0; i < reach->count; i++)
		grant_bytes += reach->links[i].source->grants.size;
	reach->searches += reach->count;
	return reach->searches * SEARCH_BYTES > grant_bytes ? make_union(reach, q) : NULL;
}

/* Returns the coverage of all sources together, or NULL if the caller is to search each. Nearly every check finds it made. */
static inline const struct coverage *find_whole_coverage(struct reach *reach, struct reach_question q)
{
	const struct reach_union *u = reach->joined;
	const struct coverages *c = NULL;

	if (reach->count == 1)
		c = &reach->links[0].source->coverages;
	else if (u != NULL && u->role_changes == reach->all->role_changes)
		c = &u->coverages;
	return c != NULL && is_coverage_made(c, q) ? &c->of[q.place] : make_whole_coverage_if_due(reach, q);
}

/* --- questions --- */

bool reach_has_some(struct reach *reach, enum kv_realm realm, unsigned rights)
{
	return reach_has_any(reach, realm, rights, (struct range){ 0 });
}

__attribute__((noinline)) static bool has_source_with_key(
    struct reach *reach, struct reach_question q, struct bytes key)
{
	for (size_t i = 0; i < reach->count; i++)
		if (coverage_has_key(cover_source(reach, i, q), key))
			return true;
	return false;
}

bool reach_has_key(struct reach *reach, enum kv_realm realm, unsigned rights, struct bytes key)
{
	const struct reach_question q = pose_question(realm, rights);
	const struct coverage *whole = find_whole_coverage(reach, q);

	return whole != NULL ? coverage_has_key(whole, key) : has_source_with_key(reach, q, key);
}

bool reach_has_any(struct reach *reach, enum kv_realm realm, unsigned rights, struct range range)
{
	const struct reach_question q = pose_question(realm, rights);
	const struct coverage *whole = find_whole_coverage(reach, q);

	if (whole != NULL)
		return coverage_within(whole, range).count > 0;
	for (size_t i = 0; i < reach->count; i++)
		if (coverage_within(cover_source(reach, i, q), range).count > 0)
			return true;
	return false;
}

bool reach_has_all(struct reach *reach, enum kv_realm realm, unsigned rights, struct range range)
{
	const struct reach_question q = pose_question(realm, rights);
	const struct coverage *whole = find_whole_coverage(reach, q);
	bool has_beginning = false;
	struct coverage parts;

	if (whole != NULL)
		return coverage_has_all(whole, range);
	for (size_t i = 0; i < reach->count; i++) {
		if (coverage_has_all(cover_source(reach, i, q), range))
			return true;
		has_beginning = has_beginning || coverage_has_key(cover_source(reach, i, q), range.from);
	}
	if (!has_beginning)
		return false;
	/* Another source may go on where one ends. */
	parts = reach_within(reach, realm, rights, range);
	return coverage_has_all(&parts, range);
}

struct coverage reach_within(struct reach *reach, enum kv_realm realm, unsigned rights, struct range range)
{
	const struct reach_question q = pose_question(realm, rights);
	const struct coverage *whole = find_whole_coverage(reach, q);
	struct coverage found = { 0 };

	for (size_t i = 0; whole == NULL && i < reach->count; i++) {
		const struct coverage parts = coverage_within(cover_source(reach, i, q), range);

		if (parts.count > 0 && found.count > 0)
			whole = make_union(reach, q);
		else if (parts.count > 0)
			found = parts;
	}
	return whole != NULL ? coverage_within(whole, range) : found;
}
