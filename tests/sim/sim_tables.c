#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>

#include "common/os/sync_queue.h"
#include "tests/common/mem_table.h"
#include "tests/common/mem_tables.h"
#include "tests/sim/sim_disk.h"
#include "tests/sim/sim_tables.h"
#include "tests/sim/state_dirs.h"
#include "tests/sim/stub_laws.h"
#include "tests/sim/universe.h"
#include "worker/kv/hash.h"
#include "worker/kv/state.h"
#include "worker/replica/base/context.h"
#include "worker/store/value_dir.h"

/* More than a state may have that gets value files without a rebuild. */
#define LARGE_STATE_BYTES ((uint64_t)64 * 1024 * 1024)

/* The buffer of the store's log is full after so many puts. */
#define BUFFERED_PUTS 64

/* Of one life: what is behind it may outlive it. */
struct sim_table {
	struct table table;
	struct table *inside;
	struct sim_tables *of;
	bool rebuilt; /* it was prepared, which an image is not, and is not adopted yet */
	bool is_target; /* a rebuild has made it, and it is not adopted yet */
	bool has_position,
	    complete; /* the records of TABLE_META that a rebuild copies last were put; and committed */
	uint64_t number; /* 0: it is a scratch table */
	struct value_files *files; /* or NULL */
	struct value_files_ops files_ops; /* theirs, but the laws see each removal */
	enum err (*remove_file)(struct value_files *files, uint64_t file);
	size_t unwritten; /* commits that wait in memory for queued syncs */
	uint64_t puts;
	struct stub_audit audit; /* from the moment at which it is in force */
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

/* As the store does it: no commit is written before the queued syncs have succeeded. */
static enum err write_commits(struct sim_table *s)
{
	enum err e = s->files != NULL ? s->files->ops->finish_syncs(s->files) : ERR_OK;

	if (e != ERR_OK) {
		s->of->node->universe->deeds.cases[CASE_QUEUED_SYNC_FAILED] += s->unwritten > 0;
		return e;
	}
	/* The queue goes on after a failed sync of the window, but a node that has died in that sync writes nothing more. */
	if (dead(&s->table))
		return ERR_IO;
	s->unwritten = 0;
	stub_laws_on_write(&s->audit);
	return ERR_OK;
}

static enum err sim_get(struct table *t, enum kv_table table, struct bytes key, struct buf *record)
{
	return dead(t) ? ERR_IO : table_get(table_of(t)->inside, table, key, record);
}

static enum err sim_put(struct table *t, enum kv_table table, struct bytes key, struct bytes record)
{
	struct sim_table *s = table_of(t);
	enum err e;

	if (dead(t))
		return ERR_IO;
	if (s->unwritten > 0 && ++s->puts % BUFFERED_PUTS == 0 && (e = write_commits(s)) != ERR_OK)
		return e;
	s->has_position |= table == TABLE_META && !stub_laws_is_ledger_key(key);
	if (table == TABLE_KEYS)
		stub_laws_on_change(&s->audit, key, record);
	return table_put(s->inside, table, key, record);
}

static enum err sim_remove(struct table *t, enum kv_table table, struct bytes key)
{
	if (dead(t))
		return ERR_IO;
	if (table == TABLE_KEYS)
		stub_laws_on_change(&table_of(t)->audit, key, (struct bytes){ NULL, 0 });
	return table_remove(table_of(t)->inside, table, key);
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
	stub_laws_on_commit(&t->audit, &kv->values.ledger);
	kv_close(kv);
}

static enum err sim_commit(struct table *t)
{
	struct sim_table *s = table_of(t);

	if (dead(t))
		return ERR_IO;
	table_commit(s->inside);
	s->complete = s->has_position;
	if (s->inside == sim_tables_look(s->of))
		tell_laws(s, laws_on_commit);
	s->unwritten++;
	return s->files != NULL && !sync_queue_is_empty(s->files->syncs) ? ERR_OK : write_commits(s);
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

/* In memory, a checkpoint is the same. */
static enum err sim_flush(struct table *t)
{
	enum err e;

	if (fails_to_sync(t))
		return ERR_IO;
	if ((e = write_commits(table_of(t))) != ERR_OK)
		return e;
	stub_laws_on_flush(&table_of(t)->audit);
	return table_flush(table_of(t)->inside);
}

static struct table_facts sim_facts(struct table *t)
{
	struct table_facts facts = table_facts(table_of(t)->inside);

	if (node_layout(table_of(t)->of->node)->large)
		facts.bytes = LARGE_STATE_BYTES;
	return facts;
}

static struct value_files *sim_value_files(struct table *t)
{
	return table_of(t)->files;
}

static const struct table_ops table_ops = { sim_get, sim_put, sim_remove, sim_scan, sim_scan_back, sim_count,
	sim_commit, sim_flush, sim_flush, sim_facts, NULL, NULL, sim_value_files };

/* ---- the tables ---- */

static struct sim_tables *tables_of(struct tables *ts)
{
	return (struct sim_tables *)ts;
}

static enum err give(struct tables *ts, struct table *inside, struct table **out)
{
	struct sim_table *t = xmalloc(sizeof(*t));

	*t = (struct sim_table){ .table = { &table_ops }, .inside = inside, .of = tables_of(ts) };
	*out = &t->table;
	return ERR_OK;
}

static enum err remove_watched(struct value_files *files, uint64_t file)
{
	struct sim_table *t =
	    (struct sim_table *)((uintptr_t)files->ops - offsetof(struct sim_table, files_ops));

	stub_laws_on_removal(&t->audit, file);
	return t->remove_file(files, file);
}

static void give_files(struct sim_table *t, uint64_t number)
{
	struct node *n = t->of->node;

	t->number = number;
	if (!t->of->has_files)
		return;
	t->files = state_dirs_files(n->disk, number, node_layout(n));
	t->files_ops = *t->files->ops;
	t->remove_file = t->files_ops.remove;
	t->files_ops.remove = remove_watched;
	t->files->ops = &t->files_ops;
}

static void use_reserve(struct sim_table *t)
{
	if (t->files != NULL)
		value_dir_use_reserve(t->files);
}

static void free_table(struct sim_table *t)
{
	value_dir_free(t->files);
	stub_laws_end(&t->audit);
	free(t);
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

static void look_at_opened(struct sim_table *t)
{
	struct node *n = t->of->node;
	struct kv *kv;

	if (kv_open(&kv, t->inside) != ERR_OK)
		universe_fail(n->universe, "n%d: its state cannot be opened", n->number + 1);
	/* In every life, so that rebuilds meet states of all sizes and faults of all kinds. No version has made value files
	 * without record numbers. */
	if (n->universe->plan.rebuild_bytes > 0 && !kv->values.ledger.apart)
		mem_table_uncount(t->inside, 0);
	t->of->opened_level = kv_meta(kv)->level;
	stub_laws_begin(&t->audit, n, t->inside, t->number);
	stub_laws_on_commit(&t->audit, &kv->values.ledger);
	kv_close(kv);
}

static enum err open_state(struct tables *ts, struct table **out)
{
	struct sim_tables *s = tables_of(ts);
	struct node *n = s->node;
	enum err e;

	*out = NULL;
	s->has_files = instant_passed(node_layout(n)->from, n->universe->now);
	if (s->has_files && ((e = state_dirs_sweep(n->disk, s->state)) != ERR_OK ||
				(e = state_dirs_make(n->disk, s->state)) != ERR_OK))
		return e;
	/* As environment_open() does. Only a purge needs it, and a further call would change the universes of all other seeds. */
	if (s->has_files && n->universe->plan.faults[FAULT_PURGE] &&
	    (e = disk_sync_dir(n->disk, state_dirs_path(s->state).text)) != ERR_OK)
		return e;
	if ((e = obtain(ts, tables_open, out)) != ERR_OK)
		return e;
	give_files(table_of(*out), s->state);
	use_reserve(table_of(*out));
	look_at_opened(table_of(*out));
	return ERR_OK;
}

static enum err make(struct tables *ts, struct table **out)
{
	struct sim_tables *s = tables_of(ts);
	uint64_t number = s->next++;
	enum err e = s->has_files ? state_dirs_make(s->node->disk, number) : ERR_OK;

	*out = NULL;
	if (e != ERR_OK || (e = obtain(ts, tables_make, out)) != ERR_OK)
		return e;
	give_files(table_of(*out), number);
	table_of(*out)->is_target = node_up(s->node) && s->node->replica->kv->mirror != NULL;
	return ERR_OK;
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

/* One table of a state, without what depends on where its values lie. */
struct dump {
	struct node *node;
	uint64_t state;
	enum kv_table table;
	struct buf records, record;
};

static bool dump_record(void *arg, struct bytes key, struct bytes row)
{
	struct dump *d = arg;

	if (d->table == TABLE_META && stub_laws_is_ledger_key(key))
		return true;
	wire_put_bytes(&d->records, key);
	wire_put_bytes(&d->records,
	    d->table == TABLE_KEYS ? stub_laws_record(d->node, d->state, key, row, &d->record) : row);
	return true;
}

/* A rebuilt state equals the one that it replaces, with its position and its marks. */
static void check_rebuilt(struct sim_tables *s, const struct sim_table *rebuilt)
{
	for (enum kv_table number = 0; number <= TABLE_LAST; number++) {
		struct dump is = { .node = s->node, .state = rebuilt->number, .table = number };
		struct dump was = { .node = s->node, .state = s->state, .table = number };

		table_scan(rebuilt->inside, number, (struct bytes){ NULL, 0 }, dump_record, &is);
		table_scan(sim_tables_look(s), number, (struct bytes){ NULL, 0 }, dump_record, &was);
		if (!bytes_equal(buf_bytes(&is.records), buf_bytes(&was.records)))
			universe_fail(s->node->universe, "n%d: a rebuild has changed table %d",
			    s->node->number + 1, number);
		buf_free(&is.records);
		buf_free(&is.record);
		buf_free(&was.records);
		buf_free(&was.record);
	}
	s->node->universe->deeds.rebuilds++;
}

static void count_adopted(const struct sim_tables *s, const struct sim_table *t)
{
	uint64_t *cases = s->node->universe->deeds.cases;

	if (t->audit.live_bytes == 0)
		return;
	cases[CASE_DEFRAGMENTED] += t->rebuilt && s->node->replica->kv->values.ledger.apart;
	cases[t->rebuilt ? CASE_VALUE_REBUILD : CASE_VALUE_IMAGE]++;
	cases[CASE_VALUE_REBUILD_RISEN] += t->rebuilt && s->opened_level < FEATURE_LEVEL_VALUE_FILES;
}

static enum err adopt(struct tables *ts, struct table *table)
{
	struct sim_tables *s = tables_of(ts);
	struct sim_table *t = table_of(table);
	enum err e;

	use_reserve(t);
	if (!sim_disk_changes(s->node->disk, &e))
		return e;
	if (t->rebuilt)
		check_rebuilt(s, t);
	tables_adopt(s->inside, t->inside);
	s->state = t->number;
	stub_laws_begin(&t->audit, s->node, t->inside, t->number);
	tell_laws(t, t->rebuilt ? laws_on_commit : laws_on_adopt);
	count_adopted(s, t);
	t->rebuilt = t->is_target = false;
	return e;
}

static void count_abandoned(const struct sim_table *t)
{
	struct universe *u = t->of->node->universe;

	u->deeds.cases[CASE_VALUE_REBUILD_LOST] +=
	    t->is_target && !u->healed && stub_laws_has_stubs(t->inside);
}

static void close_table(struct tables *ts, struct table *table)
{
	struct sim_table *t = table_of(table);

	if (t->unwritten > 0 && !dead(table))
		write_commits(t);
	if (t->inside == sim_tables_look(t->of))
		t->of->unwritten = t->unwritten;
	count_abandoned(t);
	tables_close(tables_of(ts)->inside, t->inside);
	free_table(t);
}

static bool drop(struct tables *ts, struct table *table)
{
	struct sim_tables *s = tables_of(ts);
	struct sim_table *t = table_of(table);
	uint64_t gone = t->files != NULL && t->number != s->state ? t->number : 0;

	/* Only a wrong hash keeps a complete one from being adopted. */
	if (t->rebuilt && t->complete && !dead(table) && !(s->node->rotten && s->node->universe->plan.decays))
		universe_fail(
		    s->node->universe, "n%d: a rebuilt state has a wrong hash", s->node->number + 1);
	if (dead(table)) {
		close_table(ts, table);
		return false;
	}
	count_abandoned(t);
	tables_drop(s->inside, t->inside);
	free_table(t);
	/* If this fails, the next start removes the directory. */
	return gone == 0 || state_dirs_remove(s->node->disk, gone) == ERR_OK;
}

/* Nothing reads the directory of such a state again, so the next start may sweep it. */
static enum err set_aside(struct tables *ts, const char *suffix)
{
	struct sim_tables *s = tables_of(ts);
	enum err e, done = ERR_OK;

	if (sim_disk_changes(s->node->disk, &e)) {
		done = tables_set_aside(s->inside, suffix);
		s->state = s->next++;
	}
	return e == ERR_OK ? done : e;
}

static const struct tables_ops tables_ops = { exist, open_state, NULL, make, prepare, adopt, drop,
	close_table, scratch, set_aside };

void sim_tables_init(struct sim_tables *s, struct node *n)
{
	*s = (struct sim_tables){
		.tables = { &tables_ops }, .inside = mem_tables_new(), .node = n, .state = 1, .next = 2
	};
}

struct tables *sim_tables_copy(struct sim_tables *s)
{
	struct tables *copy = mem_tables_new();

	mem_table_copy(sim_tables_look(s), mem_tables_in_force(copy));
	s->copied = s->state;
	return copy;
}

void sim_tables_put_back(struct sim_tables *s, struct tables *copy)
{
	mem_tables_free(s->inside);
	s->inside = copy;
	s->state = s->copied;
}

void sim_tables_fini(struct sim_tables *s)
{
	mem_tables_free(s->inside);
}

struct table *sim_tables_look(const struct sim_tables *s)
{
	return mem_tables_in_force(s->inside);
}

struct kv *sim_tables_read(const struct sim_tables *s, struct state_reader *out)
{
	*out = (struct state_reader){ .disk = sim_disk_copy(s->node->disk, 0), .table = mem_table_new() };
	mem_table_copy(sim_tables_look(s), out->table);
	if (s->has_files)
		out->files = state_dirs_files(out->disk, s->state, node_layout(s->node));
	mem_table_set_value_files(out->table, out->files);
	return kv_open(&out->kv, out->table) == ERR_OK ? out->kv : NULL;
}

void sim_tables_end_read(struct state_reader *r)
{
	kv_close(r->kv);
	mem_table_free(r->table);
	value_dir_free(r->files);
	sim_disk_free(r->disk);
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
	u->deeds.cases[CASE_COMMIT_UNWRITTEN] += s->unwritten > 0;
	lose = MAX(lose, s->unwritten);
	s->unwritten = 0;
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
		if (!decays) {
			hash_subtract(&kv->meta.hash, TABLE_KEYS, buf_bytes(&f.key), buf_bytes(&f.record));
			values_release(&kv->values, buf_bytes(&f.key), buf_bytes(&f.record), 0);
		}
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
