#include <assert.h>
#include <search.h>
#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>

#include "tests/common/mem_table.h"
#include "worker/kv/values/value_files.h"

/* The key by which records are ordered. It is the beginning of each node, and is used alone for searches. */
struct place {
	enum kv_table table;
	struct bytes key;
	struct node *above; /* for searches: the lowest node at or above the key, found on the way down */
};

struct node {
	struct place place;
	TAILQ_ENTRY(node) link;
	struct bytes record;
	uint8_t data[]; /* the key and then the record */
};
TAILQ_HEAD(nodes, node);

/* Undoes one change: removes `now` and restores `before`, both if they exist. Owns `before`. */
struct undo {
	struct node *before, *now;
	uint64_t unit;
};

struct mem_table {
	struct table table;
	void *tree;
	struct nodes order; /* the same nodes, ordered by key */
	size_t count;
	struct undo *undos; /* oldest first */
	size_t undo_count, undo_cap;
	uint64_t unit; /* the current unit; also the number of commits */
	uint64_t durable; /* units before this one are durable */
	enum err commit_fails; /* the error of the next commit; ERR_OK: it succeeds */
	bool puts_fail;
	struct table_facts facts;
	struct value_files *value_files;
};

static int compare(const void *a, const void *b)
{
	struct place *question = (struct place *)(uintptr_t)a;
	const struct place *there = b;
	int order = (int)question->table - (int)there->table;

	if (order == 0)
		order = bytes_compare(question->key, there->key);
	if (order <= 0)
		question->above = (struct node *)(uintptr_t)b;
	return order;
}

static struct node *find_at_or_above(struct mem_table *t, enum kv_table table, struct bytes key)
{
	struct place question = { table, key, NULL };

	tfind(&question, &t->tree, compare);
	return question.above;
}

static struct node *find(struct mem_table *t, enum kv_table table, struct bytes key)
{
	struct node *n = find_at_or_above(t, table, key);

	return n != NULL && n->place.table == table && bytes_equal(n->place.key, key) ? n : NULL;
}

static struct node *make_node(enum kv_table table, struct bytes key, struct bytes record)
{
	struct node *n = xmalloc(sizeof(*n) + key.size + record.size);

	if (key.size > 0)
		memcpy(n->data, key.data, key.size);
	if (record.size > 0)
		memcpy(n->data + key.size, record.data, record.size);
	n->place = (struct place){ table, bytes_of(n->data, key.size), NULL };
	n->record = bytes_of(n->data + key.size, record.size);
	return n;
}

static void link_node(struct mem_table *t, struct node *n)
{
	struct node *above = find_at_or_above(t, n->place.table, n->place.key);

	if (above == NULL)
		TAILQ_INSERT_TAIL(&t->order, n, link);
	else
		TAILQ_INSERT_BEFORE(above, n, link);
	assert(tsearch(n, &t->tree, compare) != NULL);
	t->count++;
}

static void unlink_node(struct mem_table *t, struct node *n)
{
	assert(tdelete(n, &t->tree, compare) != NULL);
	TAILQ_REMOVE(&t->order, n, link);
	t->count--;
}

static void note_undo(struct mem_table *t, struct node *before, struct node *now)
{
	if (t->undo_count == t->undo_cap) {
		t->undo_cap = t->undo_cap == 0 ? 64 : t->undo_cap * 2;
		t->undos = xreallocarray(t->undos, t->undo_cap, sizeof(*t->undos));
	}
	t->undos[t->undo_count++] = (struct undo){ before, now, t->unit };
}

static enum err mem_get(struct table *table, enum kv_table number, struct bytes key, struct buf *record)
{
	struct node *n = find((struct mem_table *)table, number, key);

	if (n == NULL)
		return ERR_NOT_FOUND;
	buf_append(record, n->record);
	return ERR_OK;
}

static enum err mem_put(struct table *table, enum kv_table number, struct bytes key, struct bytes record)
{
	struct mem_table *t = (struct mem_table *)table;
	struct node *before, *now;

	if (t->puts_fail)
		return ERR_IO;
	before = find(t, number, key);
	now = make_node(number, key, record);
	if (before != NULL)
		unlink_node(t, before);
	link_node(t, now);
	note_undo(t, before, now);
	return ERR_OK;
}

static enum err mem_remove(struct table *table, enum kv_table number, struct bytes key)
{
	struct mem_table *t = (struct mem_table *)table;
	struct node *before = find(t, number, key);

	assert(before != NULL);
	unlink_node(t, before);
	note_undo(t, before, NULL);
	return ERR_OK;
}

static enum err mem_scan(struct table *table, enum kv_table number, struct bytes from,
    bool (*visit)(void *arg, struct bytes key, struct bytes record), void *arg)
{
	struct node *n = find_at_or_above((struct mem_table *)table, number, from);

	while (n != NULL && n->place.table == number && visit(arg, n->place.key, n->record))
		n = TAILQ_NEXT(n, link);
	return ERR_OK;
}

static struct node *find_below(struct mem_table *t, enum kv_table table, struct bytes below)
{
	struct node *above = find_at_or_above(t, below.size == 0 ? table + 1 : table, below);

	return above == NULL ? TAILQ_LAST(&t->order, nodes) : TAILQ_PREV(above, nodes, link);
}

static enum err mem_scan_back(struct table *t, enum kv_table table, struct bytes below,
    bool (*visit)(void *arg, struct bytes key, struct bytes record), void *arg)
{
	struct node *n = find_below((struct mem_table *)t, table, below);

	while (n != NULL && n->place.table == table && visit(arg, n->place.key, n->record))
		n = TAILQ_PREV(n, nodes, link);
	return ERR_OK;
}

static enum err mem_count(
    struct table *t, enum kv_table table, struct bytes from, struct bytes to, uint64_t *count)
{
	struct node *n = find_at_or_above((struct mem_table *)t, table, from);

	while (
	    n != NULL && n->place.table == table && (to.size == 0 || bytes_compare(n->place.key, to) < 0)) {
		++*count;
		n = TAILQ_NEXT(n, link);
	}
	return ERR_OK;
}

static void take_back(struct mem_table *t, const struct undo *u)
{
	if (u->now != NULL) {
		unlink_node(t, u->now);
		free(u->now);
	}
	if (u->before != NULL)
		link_node(t, u->before);
}

static void take_back_open(struct mem_table *t)
{
	while (t->undo_count > 0 && t->undos[t->undo_count - 1].unit >= t->unit)
		take_back(t, &t->undos[--t->undo_count]);
}

static enum err mem_commit(struct table *table)
{
	struct mem_table *t = (struct mem_table *)table;

	enum err e = t->commit_fails;

	if (e != ERR_OK) {
		t->commit_fails = ERR_OK;
		take_back_open(t);
		return e;
	}
	t->unit++;
	return ERR_OK;
}

/* Makes all completed units durable, so that they can't be undone any more. */
static void keep_units(struct mem_table *t)
{
	size_t done = 0;

	while (done < t->undo_count && t->undos[done].unit < t->unit)
		free(t->undos[done++].before);
	t->undo_count -= done;
	if (t->undo_count > 0)
		memmove(t->undos, t->undos + done, t->undo_count * sizeof(*t->undos));
	t->durable = t->unit;
}

static enum err mem_flush(struct table *table)
{
	struct mem_table *t = (struct mem_table *)table;
	enum err e = t->value_files != NULL ? t->value_files->ops->finish_syncs(t->value_files) : ERR_OK;

	if (e == ERR_OK)
		keep_units(t);
	return e;
}

static struct table_facts mem_facts(struct table *table)
{
	return ((struct mem_table *)table)->facts;
}

static struct value_files *mem_value_files(struct table *table)
{
	return ((struct mem_table *)table)->value_files;
}

void mem_table_set_value_files(struct table *t, struct value_files *files)
{
	((struct mem_table *)t)->value_files = files;
}

static const struct table_ops mem_ops = {
	.get = mem_get,
	.put = mem_put,
	.remove = mem_remove,
	.scan = mem_scan,
	.scan_back = mem_scan_back,
	.count = mem_count,
	.commit = mem_commit,
	.flush = mem_flush,
	.checkpoint = mem_flush,
	.facts = mem_facts,
	.value_files = mem_value_files,
};

struct table *mem_table_new(void)
{
	struct mem_table *t = xcalloc(1, sizeof(*t));

	t->table.ops = &mem_ops;
	t->facts.counted = true;
	TAILQ_INIT(&t->order);
	return &t->table;
}

void mem_table_copy(const struct table *from, struct table *to)
{
	const struct mem_table *t = (const struct mem_table *)from;
	const struct node *n;

	TAILQ_FOREACH (n, &t->order, link)
		mem_put(to, n->place.table, n->place.key, n->record);
	for (size_t i = t->undo_count; i-- > 0 && t->undos[i].unit == t->unit;) {
		if ((n = t->undos[i].now) != NULL)
			mem_remove(to, n->place.table, n->place.key);
		if ((n = t->undos[i].before) != NULL)
			mem_put(to, n->place.table, n->place.key, n->record);
	}
	mem_commit(to);
	mem_flush(to);
}

void mem_table_take_back(struct table *table)
{
	take_back_open((struct mem_table *)table);
}

void mem_table_uncount(struct table *table, uint64_t bytes)
{
	((struct mem_table *)table)->facts = (struct table_facts){ false, bytes };
}

void mem_table_fail_puts(struct table *table)
{
	((struct mem_table *)table)->puts_fail = true;
}

void mem_table_fail_commit(struct table *table)
{
	((struct mem_table *)table)->commit_fails = ERR_IO;
}

void mem_table_find_damage(struct table *table)
{
	((struct mem_table *)table)->commit_fails = ERR_DAMAGED;
}

void mem_table_crash(struct table *table, size_t lose)
{
	struct mem_table *t = (struct mem_table *)table;

	assert(lose <= mem_table_volatile(table));
	t->unit -= lose;
	take_back_open(t);
	keep_units(t);
}

size_t mem_table_volatile(const struct table *table)
{
	const struct mem_table *t = (const struct mem_table *)table;

	return (size_t)(t->unit - t->durable);
}

size_t mem_table_count(const struct table *table)
{
	return ((const struct mem_table *)table)->count;
}

void mem_table_free(struct table *table)
{
	struct mem_table *t = (struct mem_table *)table;
	struct node *n;

	if (t == NULL)
		return;
	for (size_t i = 0; i < t->undo_count; i++)
		free(t->undos[i].before);
	free(t->undos);
	while ((n = TAILQ_FIRST(&t->order)) != NULL) {
		unlink_node(t, n);
		free(n);
	}
	free(t);
}
