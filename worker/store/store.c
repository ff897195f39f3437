#include <assert.h>
#include <db.h>
#include <inttypes.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "common/report/log.h"
#include "common/mem.h"
#include "worker/store/dir.h"
#include "worker/store/environment.h"
#include "worker/store/files.h"
#include "worker/store/page_file.h"
#include "worker/store/state_copy.h"
#include "worker/store/state_dir.h"
#include "worker/store/store.h"
#include "worker/store/value_dir.h"

/* Smaller values stay in the btree (docs/decisions/0049). */
#define VALUE_BYTES_LEAST 128
/* The doublewrite file has this part of the size of a log file, and so shrinks on a small disk too. */
#define DOUBLEWRITE_PARTS 4

struct store {
	struct tables tables;
	char *data_dir;
	struct disk *disk;
	struct environment_size size;
	uint32_t value_file_bytes;
	_Atomic(struct table *) in_force; /* NULL: not open */
	_Atomic bool is_link_in_doubt; /* a change of it has failed, so it may name either state */
	uint64_t kept; /* the state that a sweep spares; STATE_DIR_NONE: none has passed its checks */
	uint64_t next; /* the least number of the next state */
};

static struct store *store_of(struct tables *ts)
{
	return (struct store *)ts;
}

static void give_value_files(const struct store *s, struct table *t)
{
	const struct value_dir_options o = { s->disk, strrchr(environment_home(t), '/') + 1,
		VALUE_BYTES_LEAST, s->value_file_bytes };

	if (s->disk != NULL)
		environment_take_value_files(t, value_dir_new(&o));
}

static uint64_t number_of_state(const struct table *t)
{
	const char *home = environment_home(t);

	return strtoull(strrchr(home, '.') + 1, NULL, 10);
}

static void put_in_force(struct store *s, struct table *t)
{
	environment_use_reserve(t);
	s->in_force = t;
	s->kept = number_of_state(t);
}

static enum err store_make(struct tables *ts, struct table **out)
{
	struct store *s = store_of(ts);
	enum err e = state_dir_make(s->data_dir, &s->next);
	char *home = state_dir_path(s->data_dir, s->next);

	*out = NULL;
	if (e == ERR_OK)
		e = environment_make(out, home);
	if (e == ERR_OK) {
		give_value_files(s, *out);
		s->next++;
	}
	free(home);
	return e;
}

static enum err store_prepare(struct tables *ts, struct table *t)
{
	return environment_start(t, &store_of(ts)->size);
}

static enum err store_adopt(struct tables *ts, struct table *t)
{
	struct store *s = store_of(ts);
	enum err e = environment_is_started(t) ? table_flush(t) : store_prepare(ts, t);

	/* The state must be durable before the link names it. */
	if (e != ERR_OK)
		return e;
	if ((e = state_dir_link(s->data_dir, number_of_state(t))) == ERR_OK)
		put_in_force(s, t);
	s->is_link_in_doubt = e != ERR_OK;
	return e;
}

/* The first state is built and adopted like any later one. */
static enum err make_first(struct store *s, struct table **out)
{
	enum err e = store_make(&s->tables, out);

	if (e == ERR_OK && (e = store_adopt(&s->tables, *out)) != ERR_OK) {
		environment_close(*out);
		*out = NULL;
	}
	return e;
}

static enum err open_one(struct store *s, uint64_t number, struct table **out)
{
	char *home = state_dir_path(s->data_dir, number);
	enum err e = environment_open(out, home, &s->size);

	if (e == ERR_OK) {
		give_value_files(s, *out);
		put_in_force(s, *out);
	} else if (e == ERR_NO_SPACE) {
		/* Its files are checked before the first write. */
		s->kept = number;
	}
	free(home);
	return e;
}

static enum err read_state_link(const struct store *s, uint64_t *number)
{
	const enum err e = state_copy_mend(s->data_dir);

	return e != ERR_OK ? e : state_dir_find(s->data_dir, number);
}

/* If there is no link, there is no state yet, or a crash came before the first link, or somebody removed the link. */
static enum err find_state(const struct store *s, uint64_t *number)
{
	enum err e = read_state_link(s, number);

	if (e != ERR_OK || *number != STATE_DIR_NONE)
		return e;
	if ((e = state_dir_guess(s->data_dir, number)) != ERR_OK || *number == STATE_DIR_NONE)
		return e;
	log_warnx("the link to the state was missing and now points to state.%" PRIu64, *number);
	return state_dir_link(s->data_dir, *number);
}

static bool store_exists(struct tables *ts)
{
	const struct store *s = store_of(ts);
	uint64_t number;
	enum err e = read_state_link(s, &number);

	if (e == ERR_OK && number == STATE_DIR_NONE)
		e = state_dir_guess(s->data_dir, &number);
	return e == ERR_OK && number != STATE_DIR_NONE;
}

static enum err store_open(struct tables *ts, struct table **out)
{
	struct store *s = store_of(ts);
	uint64_t number;
	enum err e;

	*out = NULL;
	assert(s->in_force == NULL);
	if ((e = find_state(s, &number)) != ERR_OK)
		return e;
	s->next = number == STATE_DIR_NONE ? 0 : number + 1;
	e = number == STATE_DIR_NONE ? make_first(s, out) : open_one(s, number, out);
	if (e == ERR_OK)
		log_info("state opened directory=%s cache=%" PRIu64 "MiB", environment_home(*out),
		    s->size.cache_bytes / (1024 * 1024));
	return e;
}

static enum err store_sweep(struct tables *ts)
{
	const struct store *s = store_of(ts);

	return s->kept == STATE_DIR_NONE ? ERR_OK : state_dir_sweep(s->data_dir, s->kept);
}

static void store_close(struct tables *ts, struct table *t)
{
	struct store *s = store_of(ts);
	struct table *closed = t;

	/* Another thread may put a new state in force at the same time, so only remove this one. */
	atomic_compare_exchange_strong(&s->in_force, &closed, NULL);
	environment_close(t);
}

static bool store_drop(struct tables *ts, struct table *t)
{
	struct store *s = store_of(ts);
	bool stays = environment_home(t) == NULL || t == s->in_force || s->is_link_in_doubt;
	uint64_t number = stays ? STATE_DIR_NONE : number_of_state(t);

	if (!stays)
		environment_discard(t);
	store_close(ts, t);
	/* If this fails, the next start removes the directory (state_dir_sweep). */
	return stays || (state_dir_remove(s->data_dir, number) == ERR_OK && dir_sync(s->data_dir) == ERR_OK);
}

static enum err store_scratch(struct tables *ts, struct table **out)
{
	return environment_scratch(out, store_of(ts)->data_dir);
}

static enum err store_set_aside(struct tables *ts, const char *suffix)
{
	struct store *s = store_of(ts);

	assert(s->in_force == NULL);
	return state_dir_set_aside(s->data_dir, suffix);
}

static const struct tables_ops store_ops = {
	.exist = store_exists,
	.open = store_open,
	.sweep = store_sweep,
	.make = store_make,
	.prepare = store_prepare,
	.adopt = store_adopt,
	.drop = store_drop,
	.close = store_close,
	.scratch = store_scratch,
	.set_aside = store_set_aside,
};

/* Berkeley DB clears only the head of a new page. The rest would take to the disk whatever the process had there, such as values
 * that a purge has removed. */
static void *allocate_cleared(size_t size)
{
	return calloc(1, size);
}

struct tables *store_new(const struct store_options *o)
{
	struct store *s = xcalloc(1, sizeof(*s));

	s->tables.ops = &store_ops;
	s->data_dir = xstrdup(o->data_dir);
	s->disk = o->disk;
	s->kept = STATE_DIR_NONE;
	s->value_file_bytes = o->value_file_bytes;
	s->size = (struct environment_size){ o->cache_bytes, o->log_file_bytes,
		o->has_atomic_pages ? 0 : o->log_file_bytes / DOUBLEWRITE_PARTS, o->progress,
		o->progress_arg };
	files_take_over();
	page_file_take_over();
	db_env_set_func_malloc(allocate_cleared);
	files_relieve(o->disk);
	return &s->tables;
}

void store_hurry(void)
{
	files_hurry();
}

void store_free(struct tables *ts)
{
	struct store *s = store_of(ts);

	if (s == NULL)
		return;
	free(s->data_dir);
	free(s);
}
