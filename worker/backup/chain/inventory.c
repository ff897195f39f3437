#include "worker/backup/chain/inventory.h"

/* An entry has the leader's time, and a file the shipper's. So an entry of a given time may lie in a somewhat later file. */
#define CLOCK_SKEW_MS 600000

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

bool backup_goal_is_within(struct backup_goal goal, struct backup_point p)
{
	return goal.revision != 0 ? goal.revision <= p.revision
				  : goal.time_ms != 0 && goal.time_ms <= p.time_ms;
}

struct chain_search {
	struct chain *chain;
	struct backup_goal goal;
};

/* A later delta may still fill a hole. It then also has all entries of those that were passed over. */
static bool extend_chain(void *arg, const struct chain_file *f)
{
	const struct chain_search *s = arg;
	struct chain *c = s->chain;

	if (f->end.index - f->entries > c->end.index) {
		if (c->stray.entries == 0)
			c->stray = *f;
	} else if (f->end.index > c->end.index) {
		add_chain_file(&c->deltas, f);
		c->end = f->end;
		c->stray = (struct chain_file){ 0 };
	}
	return !backup_goal_is_within(s->goal, c->end);
}

enum err inventory_chain(
    const struct inventory *v, struct backup_point from, struct backup_goal goal, struct chain *out)
{
	struct chain_search s = { out,
		{ goal.revision, goal.time_ms != 0 ? goal.time_ms + CLOCK_SKEW_MS : 0 } };

	out->deltas.count = 0;
	out->end = from;
	out->stray = (struct chain_file){ 0 };
	return list_chain_files((struct file_listing){ v, extend_chain, .arg = &s }, false,
	    chain_delta_bound(v->history, from.index + 1).text);
}
