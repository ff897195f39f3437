#include "worker/backup/chain/inventory.h"

#include <stdlib.h>

#define FILE_BYTES_LEAST 32 /* zstd's frame, a checksum and a hash take more */
#define STAND_IN_NAMES_MOST 1000

static bool note_listed_history(void *arg, const char *name, uint64_t size)
{
	struct history_list *all = arg;
	struct backup_history h;

	(void)size;
	if (!chain_parse_history(name, &h))
		return true;
	for (size_t i = 0; i < all->count; i++)
		if (backup_history_equal(all->list[i], h))
			return true;
	all->list = xreallocarray(all->list, all->count + 1, sizeof(h));
	all->list[all->count++] = h;
	return true;
}

/* `outer` is zeros for the root. */
static enum err list_histories_within(
    struct target *t, struct backup_history outer, bool of_versions, struct history_list *all)
{
	char *folder = outer.timeline != 0 ? xasprintf("%s/", chain_history_name(outer).text) : xstrdup("");
	const struct target_listing l = { folder, "", note_listed_history, all, .of_folders = true };
	const enum err e = of_versions ? target_list_deleted(t, &l) : t->ops->list(t, &l);

	free(folder);
	return e;
}

enum err inventory_histories(struct target *t, struct history_list *out)
{
	*out = (struct history_list){ 0 };
	return list_histories_within(t, (struct backup_history){ 0 }, false, out);
}

/* The rights may cover only the folders that a history has itself. */
enum err inventory_tree(struct target *t, struct backup_history top, struct history_list *out)
{
	enum err e = ERR_OK;

	*out = (struct history_list){ 0 };
	if (top.timeline != 0)
		note_listed_history(out, chain_history_name(top).text, 0);
	else
		e = inventory_histories(t, out);
	for (size_t i = 0; e == ERR_OK && i < out->count; i++)
		if ((e = list_histories_within(t, out->list[i], false, out)) == ERR_PERMISSION)
			e = ERR_OK;
	return e;
}

void inventory_add_hidden(struct target *t, struct backup_history top, struct history_list *all)
{
	if (top.timeline == 0)
		(void)list_histories_within(t, top, true, all);
	for (size_t i = 0; i < all->count; i++)
		(void)list_histories_within(t, all->list[i], true, all);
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
	    t->ops->list(t, &(struct target_listing){ folder.text, after, on_listed_file, .arg = &l });

	return l.is_unsorted ? target_fail(t, ERR_IO, "the target does not list its files sorted by name")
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
	return inventory_deltas_until(v, index, UINT64_MAX, out);
}

enum err inventory_deltas_until(
    const struct inventory *v, uint64_t index, uint64_t last, struct chain_files *out)
{
	struct file_selection s = { out, last, SIZE_MAX };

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
	bool has_twin; /* another delta ends where the chain does, but with another entry */
};

static bool extend_chain(void *arg, const struct chain_file *f)
{
	struct chain_search *s = arg;
	struct chain_files *deltas = &s->chain->deltas;
	const struct backup_point end = s->chain->end;
	struct chain_file next = *f;

	if (chain_advance(s->chain, f)) {
		next.is_joint = s->has_twin || (deltas->count > 0 && f->end.index - f->entries < end.index);
		s->has_twin = false;
		add_chain_file(deltas, &next);
	} else if (f->end.index == end.index && f->end.tag != end.tag) {
		s->has_twin = true;
	}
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
	struct chain_search s = { out, .goal = goal };
	bool goes_on = begin_chain(&s, from);

	for (size_t i = 0; goes_on && i < deltas->count; i++)
		goes_on = extend_chain(&s, &deltas->list[i]);
}

enum err inventory_chain(
    const struct inventory *v, struct backup_point from, struct backup_goal goal, struct chain *out)
{
	struct chain_search s = { out, .goal = goal };

	if (!begin_chain(&s, from))
		return ERR_OK;
	return list_chain_files((struct file_listing){ v, extend_chain, .arg = &s }, false,
	    chain_delta_bound(v->history, from.index + 1).text);
}
