#include "worker/backup/chain/inventory.h"

#include <stdlib.h>

#define FILE_BYTES_LEAST 32 /* zstd's frame, a checksum and a hash take more */
#define STAND_IN_NAMES_MOST 1000

static bool note_listed_history(void *arg, const char *name, uint64_t size)
{
	struct backup_history h = { 0 };

	(void)size;
	if (chain_parse_history(name, &h))
		buf_append(arg, bytes_of(&h, sizeof(h)));
	return true;
}

enum err inventory_histories(struct target *t, struct backup_history **list, size_t *count)
{
	struct buf found = { 0 };
	const enum err e = t->ops->list(t, &(struct target_listing){ "", "", note_listed_history, &found });

	*list = (struct backup_history *)found.data;
	*count = found.size / sizeof(**list);
	return e;
}

static void add_chain_file(struct chain_files *files, const struct chain_file *f)
{
	if (files->count == files->cap) {
		files->cap = 2 * files->cap + 16;
		files->list = xreallocarray(files->list, files->cap, sizeof(*f));
	}
	files->list[files->count++] = *f;
}

struct file_listing {
	const struct inventory *inventory;
	bool (*take)(void *arg, const struct chain_file *f);
	void *arg;
	uint64_t index; /* of the last file */
	bool is_unsorted;
};

static bool on_listed_file(void *arg, const char *name, uint64_t size)
{
	struct file_listing *l = arg;
	const struct inventory *v = l->inventory;
	struct chain_file f = { .size = size };

	if (!chain_parse_file(v->history, name, &f)) {
		if (v->on_foreign != NULL)
			v->on_foreign(v->arg, name);
		return true;
	}
	l->is_unsorted = f.end.index < l->index;
	l->index = f.end.index;
	return !l->is_unsorted && l->take(l->arg, &f);
}

static enum err list_chain_files(struct file_listing l, bool of_bases, const char *after)
{
	const struct chain_text folder = chain_folder(l.inventory->history, of_bases);
	struct target *t = l.inventory->target;
	const enum err e =
	    t->ops->list(t, &(struct target_listing){ folder.text, after, on_listed_file, &l });

	return l.is_unsorted
		   ? target_fail(t, ERR_IO, "the target does not list its files in the order of their names")
		   : e;
}

struct file_selection {
	struct chain_files *files;
	uint64_t index;
	size_t most;
};

static bool select_chain_file(void *arg, const struct chain_file *f)
{
	struct file_selection *s = arg;

	if (f->end.index > s->index)
		return false;
	add_chain_file(s->files, f);
	return s->files->count < s->most;
}

enum err inventory_bases(const struct inventory *v, struct chain_files *out)
{
	struct file_selection s = { out, UINT64_MAX, SIZE_MAX };

	out->count = 0;
	return list_chain_files((struct file_listing){ v, select_chain_file, .arg = &s }, true, "");
}

enum err inventory_old_deltas(const struct inventory *v, uint64_t index, size_t most, struct chain_files *out)
{
	struct file_selection s = { out, index, most };

	out->count = 0;
	return list_chain_files((struct file_listing){ v, select_chain_file, .arg = &s }, false, "");
}

enum err inventory_deltas(const struct inventory *v, uint64_t index, struct chain_files *out)
{
	struct file_selection s = { out, UINT64_MAX, SIZE_MAX };

	out->count = 0;
	return list_chain_files((struct file_listing){ v, select_chain_file, .arg = &s }, false,
	    chain_delta_bound(v->history, index + 1).text);
}

bool chain_file_is_cut(const struct chain_file *f)
{
	return f->size < FILE_BYTES_LEAST;
}

static bool continues_after_index(const struct chain_file *f, uint64_t index)
{
	return f->end.index - f->entries <= index && index < f->end.index && !chain_file_is_cut(f);
}

enum err inventory_stand_in(const struct inventory *v, uint64_t index, struct chain_file *f)
{
	struct chain_files later = { 0 };
	struct file_selection s = { &later, UINT64_MAX, STAND_IN_NAMES_MOST };
	const enum err e = list_chain_files((struct file_listing){ v, select_chain_file, .arg = &s }, false,
	    chain_file_name(v->history, f).text);
	size_t i = 0;

	while (i < later.count && !continues_after_index(&later.list[i], index))
		i++;
	if (i < later.count)
		*f = later.list[i];
	free(later.list);
	return i < later.count ? ERR_OK : e != ERR_OK ? e : ERR_NOT_FOUND;
}

bool backup_goal_is_given(struct backup_goal goal)
{
	return goal.revision != 0 || goal.time_ms != 0;
}

bool backup_goal_is_within(struct backup_goal goal, struct backup_point p)
{
	return goal.revision != 0 ? goal.revision <= p.revision : goal.index != 0 && goal.index <= p.index;
}

/* A later delta may still fill a hole. It then also has all entries of those that were passed over. */
bool chain_advance(struct chain *c, const struct chain_file *f)
{
	if (!continues_after_index(f, c->end.index)) {
		if (c->stray.entries == 0 && f->end.index > c->end.index)
			c->stray = *f;
		return false;
	}
	c->end = f->end;
	c->stray = (struct chain_file){ 0 };
	return true;
}

struct chain_search {
	struct chain *chain;
	struct backup_goal goal;
};

static bool extend_chain(void *arg, const struct chain_file *f)
{
	const struct chain_search *s = arg;

	if (chain_advance(s->chain, f))
		add_chain_file(&s->chain->deltas, f);
	return !backup_goal_is_within(s->goal, s->chain->end);
}

/* False: it is at the goal already. */
static bool begin_chain(const struct chain_search *s, struct backup_point from)
{
	s->chain->deltas.count = 0;
	s->chain->end = from;
	s->chain->stray = (struct chain_file){ 0 };
	return !backup_goal_is_within(s->goal, from);
}

void chain_follow(
    const struct chain_files *deltas, struct backup_point from, struct backup_goal goal, struct chain *out)
{
	struct chain_search s = { out, goal };
	bool goes_on = begin_chain(&s, from);

	for (size_t i = 0; goes_on && i < deltas->count; i++)
		goes_on = extend_chain(&s, &deltas->list[i]);
}

enum err inventory_chain(
    const struct inventory *v, struct backup_point from, struct backup_goal goal, struct chain *out)
{
	struct chain_search s = { out, goal };

	if (!begin_chain(&s, from))
		return ERR_OK;
	return list_chain_files((struct file_listing){ v, extend_chain, .arg = &s }, false,
	    chain_delta_bound(v->history, from.index + 1).text);
}
