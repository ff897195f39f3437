#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>

#include "tests/common/mem_table.h"
#include "tests/common/mem_tables.h"
#include "tests/sim/sim_disk.h"
#include "tests/sim/sim_tables.h"
#include "tests/sim/universe.h"
#include "worker/kv/hash.h"
#include "worker/kv/state.h"

/* Of one life: what is behind it may outlive it. */
struct sim_table {
	struct table table;
	struct table *inside;
	struct sim_tables *of;
	bool rebuilt; /* it was prepared, which an image is not, and is not adopted yet */
};

static struct sim_table *table_of(struct table *t)
{
	return (struct sim_table *)t;
}

static bool dead(struct table *t)
{
	return sim_disk_dead(table_of(t)->of->node->disk);
}

/* ---- a table ---- */

static enum err sim_get(struct table *t, enum kv_table table, struct bytes key, struct buf *record)
{
	return dead(t) ? ERR_IO : table_get(table_of(t)->inside, table, key, record);
}

static enum err sim_put(struct table *t, enum kv_table table, struct bytes key, struct bytes record)
{
	return dead(t) ? ERR_IO : table_put(table_of(t)->inside, table, key, record);
}

static enum err sim_remove(struct table *t, enum kv_table table, struct bytes key)
{
	return dead(t) ? ERR_IO : table_remove(table_of(t)->inside, table, key);
}

static enum err sim_scan(struct table *t, enum kv_table table, struct bytes from,
    bool (*visit)(void *arg, struct bytes key, struct bytes record), void *arg)
{
	return dead(t) ? ERR_IO : table_scan(table_of(t)->inside, table, from, visit, arg);
}

static enum err sim_scan_back(struct table *t, enum kv_table table, struct bytes below,
    bool (*visit)(void *arg, struct bytes key, struct bytes record), void *arg)
{
	return dead(t) ? ERR_IO : table_scan_back(table_of(t)->inside, table, below, visit, arg);
}

static enum err sim_count(
    struct table *t, enum kv_table table, struct bytes from, struct bytes to, uint64_t *count)
{
	return dead(t) ? ERR_IO : table_count(table_of(t)->inside, table, from, to, count);
}

/* What was committed is read back as the next start would read it. */
static void tell_laws(
    struct sim_table *t, void (*law)(struct universe *u, struct node *n, const struct kv_meta *meta))
{
	struct node *n = t->of->node;
	struct kv *kv;
	enum err e = kv_open(&kv, t->inside);

	if (e != ERR_OK)
		universe_fail(
		    n->universe, "n%d: what was committed cannot be read: %s", n->number + 1, err_text(e));
	law(n->universe, n, kv_meta(kv));
	kv_close(kv);
}

static enum err sim_commit(struct table *t)
{
	struct sim_table *s = table_of(t);

	if (dead(t))
		return ERR_IO;
	table_commit(s->inside);
	if (s->inside == sim_tables_look(s->of))
		tell_laws(s, laws_on_commit);
	return ERR_OK;
}

/* As the store does it: after a failed sync of the state in force, none succeeds. */
static bool fails_to_sync(struct table *t)
{
	struct sim_tables *s = table_of(t)->of;

	if (dead(t))
		return true;
	if (!s->writeback_failed || table_of(t)->inside != sim_tables_look(s))
		return false;
	sim_disk_report_failure(s->node->disk);
	return true;
}

static enum err sim_flush(struct table *t)
{
	return fails_to_sync(t) ? ERR_IO : table_flush(table_of(t)->inside);
}

static enum err sim_checkpoint(struct table *t)
{
	return fails_to_sync(t) ? ERR_IO : table_checkpoint(table_of(t)->inside);
}

static struct table_facts sim_facts(struct table *t)
{
	return table_facts(table_of(t)->inside);
}

static const struct table_ops table_ops = { sim_get, sim_put, sim_remove, sim_scan, sim_scan_back, sim_count,
	sim_commit, sim_flush, sim_checkpoint, sim_facts, NULL };

/* ---- the tables ---- */

static struct sim_tables *tables_of(struct tables *ts)
{
	return (struct sim_tables *)ts;
}

static enum err give(struct tables *ts, struct table *inside, struct table **out)
{
	struct sim_table *t = xmalloc(sizeof(*t));

	*t = (struct sim_table){ { &table_ops }, inside, tables_of(ts), false };
	*out = &t->table;
	return ERR_OK;
}

static enum err obtain(
    struct tables *ts, enum err (*how)(struct tables *, struct table **), struct table **out)
{
	struct sim_tables *s = tables_of(ts);
	struct table *inside;
	enum err e = sim_disk_dead(s->node->disk) ? ERR_IO : how(s->inside, &inside);

	*out = NULL;
	return e == ERR_OK ? give(ts, inside, out) : e;
}

static bool exist(struct tables *ts)
{
	return tables_exist(tables_of(ts)->inside);
}

static enum err open_state(struct tables *ts, struct table **out)
{
	enum err e = obtain(ts, tables_open, out);

	/* In every life, so that rebuilds meet states of all sizes and faults of all kinds. */
	if (e == ERR_OK && tables_of(ts)->node->universe->plan.rebuild_bytes > 0)
		mem_table_uncount(table_of(*out)->inside, 0);
	return e;
}

static enum err make(struct tables *ts, struct table **out)
{
	return obtain(ts, tables_make, out);
}

static enum err scratch(struct tables *ts, struct table **out)
{
	return obtain(ts, tables_scratch, out);
}

static enum err prepare(struct tables *ts, struct table *t)
{
	table_of(t)->rebuilt = true;
	return dead(t) ? ERR_IO : tables_prepare(tables_of(ts)->inside, table_of(t)->inside);
}

static bool dump_record(void *arg, struct bytes key, struct bytes record)
{
	wire_put_bytes(arg, key);
	wire_put_bytes(arg, record);
	return true;
}

/* A rebuilt state equals the one that it replaces, with its position and its marks. */
static void check_rebuilt(struct sim_tables *s, struct table *rebuilt)
{
	struct buf is = { 0 }, was = { 0 };

	for (enum kv_table number = 0; number <= TABLE_ACCESS; number++) {
		table_scan(rebuilt, number, (struct bytes){ NULL, 0 }, dump_record, &is);
		table_scan(sim_tables_look(s), number, (struct bytes){ NULL, 0 }, dump_record, &was);
		if (!bytes_equal(buf_bytes(&is), buf_bytes(&was)))
			universe_fail(s->node->universe, "n%d: a rebuild has changed table %d",
			    s->node->number + 1, number);
	}
	s->node->universe->deeds.rebuilds++;
	buf_free(&is);
	buf_free(&was);
}

static enum err adopt(struct tables *ts, struct table *t)
{
	struct sim_tables *s = tables_of(ts);
	enum err e;

	if (sim_disk_changes(s->node->disk, &e)) {
		if (table_of(t)->rebuilt)
			check_rebuilt(s, table_of(t)->inside);
		tables_adopt(s->inside, table_of(t)->inside);
		tell_laws(table_of(t), table_of(t)->rebuilt ? laws_on_commit : laws_on_adopt);
		table_of(t)->rebuilt = false;
	}
	return e;
}

/* TABLE_META is copied last. After that, only a wrong hash keeps a rebuilt state from being adopted. */
static bool was_found_wrong(struct table *t)
{
	const struct bytes all = { NULL, 0 };
	uint64_t count;

	return table_of(t)->rebuilt && table_count(t, TABLE_META, all, all, &count) == ERR_OK && count > 0;
}

static void drop(struct tables *ts, struct table *t)
{
	struct sim_tables *s = tables_of(ts);

	if (was_found_wrong(t) && !(s->node->rotten && s->node->universe->plan.decays))
		universe_fail(
		    s->node->universe, "n%d: a rebuilt state has a wrong hash", s->node->number + 1);
	if (sim_disk_dead(s->node->disk))
		tables_close(s->inside, table_of(t)->inside);
	else
		tables_drop(s->inside, table_of(t)->inside);
	free(t);
}

static void close_table(struct tables *ts, struct table *t)
{
	tables_close(tables_of(ts)->inside, table_of(t)->inside);
	free(t);
}

static enum err set_aside(struct tables *ts, const char *suffix)
{
	struct sim_tables *s = tables_of(ts);
	enum err e, done = ERR_OK;

	if (sim_disk_changes(s->node->disk, &e))
		done = tables_set_aside(s->inside, suffix);
	return e == ERR_OK ? done : e;
}

static const struct tables_ops tables_ops = { exist, open_state, make, prepare, adopt, drop, close_table,
	scratch, set_aside };

void sim_tables_init(struct sim_tables *s, struct node *n)
{
	*s = (struct sim_tables){ { &tables_ops }, mem_tables_new(), n, false };
}

struct tables *sim_tables_copy(const struct sim_tables *s)
{
	struct tables *copy = mem_tables_new();

	mem_table_copy(sim_tables_look(s), mem_tables_in_force(copy));
	return copy;
}

void sim_tables_put_back(struct sim_tables *s, struct tables *copy)
{
	mem_tables_free(s->inside);
	s->inside = copy;
}

void sim_tables_fini(struct sim_tables *s)
{
	mem_tables_free(s->inside);
}

struct table *sim_tables_look(const struct sim_tables *s)
{
	return mem_tables_in_force(s->inside);
}

static bool take_key(void *arg, struct bytes key, struct bytes record)
{
	(void)record;
	buf_append(arg, key);
	return false;
}

/* For a control. */
static void lose_a_record(struct table *t)
{
	struct buf key = { 0 };

	table_scan(t, TABLE_KEYS, (struct bytes){ NULL, 0 }, take_key, &key);
	if (key.size > 0)
		table_remove(t, TABLE_KEYS, buf_bytes(&key));
	table_commit(t);
	buf_free(&key);
}

void sim_tables_crash(struct sim_tables *s, bool power)
{
	struct universe *u = s->node->universe;
	size_t most = mem_table_volatile(sim_tables_look(s)), lose = 0;

	/* The next start drops the cache, and so finds what a loss of power would leave. */
	u->deeds.cases[CASE_STATE_UNSYNCED] += s->writeback_failed && most > 0;
	if (power || s->writeback_failed)
		lose = (size_t)random_below(&s->node->dice, most + 1);
	s->writeback_failed = false;
	u->deeds.commits_lost += lose;
	mem_tables_crash(s->inside, lose);
	if (u->sabotage == SABOTAGE_TABLE && power)
		lose_a_record(sim_tables_look(s));
}

struct found {
	struct buf key, record;
};

/* Nobody writes to such a key a second time, so it does not come right again by itself. */
static bool take_record(void *arg, struct bytes key, struct bytes record)
{
	struct found *f = arg;

	if (!op_is_unique(key))
		return true;
	buf_append(&f->key, key);
	buf_append(&f->record, record);
	return false;
}

bool sim_tables_rot(struct sim_tables *s, bool decays)
{
	struct table *t = sim_tables_look(s);
	struct found f = { 0 };
	bool found;
	struct kv *kv;
	enum err e;

	table_scan(t, TABLE_KEYS, (struct bytes){ NULL, 0 }, take_record, &f);
	found = f.key.size > 0;
	if (found && kv_open(&kv, t) == ERR_OK) {
		table_remove(t, TABLE_KEYS, buf_bytes(&f.key));
		if (!decays)
			hash_subtract(&kv->meta.hash, TABLE_KEYS, buf_bytes(&f.key), buf_bytes(&f.record));
		kv->unwritten = true;
		e = kv_commit(kv);
		assert(e == ERR_OK);
		table_flush(t);
		kv_close(kv);
	}
	buf_free(&f.key);
	buf_free(&f.record);
	return found;
}

bool sim_tables_copied(const struct sim_tables *s)
{
	struct kv *kv;
	bool copied = kv_open(&kv, sim_tables_look(s)) == ERR_OK && kv_is_copy(kv);

	kv_close(kv);
	return copied;
}
