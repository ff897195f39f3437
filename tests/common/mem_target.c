#include "tests/common/mem_target.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/param.h>

struct mem_target {
	struct target target;
	struct mem_files *files;
	bool (*fails)(void *arg);
	void *arg;
	struct buf name, content;
};

static struct mem_target *mem_of(struct target *t)
{
	return (struct mem_target *)t;
}

static enum err fault_of(struct target *t)
{
	return mem_of(t)->fails != NULL && mem_of(t)->fails(mem_of(t)->arg)
		   ? target_fail(t, ERR_IO, "on purpose")
		   : ERR_OK;
}

static bool find_file(const struct mem_files *f, const char *name, size_t *at)
{
	for (*at = 0; *at < f->count && strcmp(f->list[*at].name, name) < 0;)
		++*at;
	return *at < f->count && strcmp(f->list[*at].name, name) == 0;
}

static void drop_file(struct mem_files *f, size_t at)
{
	free(f->list[at].name);
	blob_unref(f->list[at].content);
	memmove(f->list + at, f->list + at + 1, (--f->count - at) * sizeof(*f->list));
}

void mem_files_put(struct mem_files *f, const char *name, struct bytes content)
{
	const struct mem_file file = { xstrdup(name), blob_new(content) };
	size_t at;

	if (find_file(f, name, &at))
		drop_file(f, at);
	f->list = xreallocarray(f->list, f->count + 1, sizeof(file));
	memmove(f->list + at + 1, f->list + at, (f->count++ - at) * sizeof(file));
	f->list[at] = file;
}

void mem_files_remove(struct mem_files *f, const char *name)
{
	size_t at;

	if (find_file(f, name, &at))
		drop_file(f, at);
}

void mem_files_free(struct mem_files *f)
{
	while (f->count > 0)
		drop_file(f, f->count - 1);
	free(f->list);
	f->list = NULL;
}

static enum err list_files(struct target *t, const struct target_listing *l)
{
	const struct mem_files *f = mem_of(t)->files;
	const enum err e = fault_of(t);
	bool goes_on = e == ERR_OK;

	for (size_t i = 0; goes_on && i < f->count; i++) {
		const char *name = f->list[i].name;
		size_t top;

		if (!bytes_begins(bytes_text(name), bytes_text(l->folder)))
			continue;
		top = strlen(l->folder) + strcspn(name + strlen(l->folder), "/");
		if (l->of_folders && name[top] == '/' &&
		    (i == 0 || strncmp(name, f->list[i - 1].name, top + 1) != 0)) {
			char *folder = bytes_dup_text(bytes_of(name, top));

			goes_on = l->visit(l->arg, folder, 0);
			free(folder);
		} else if (!l->of_folders && strcmp(name, l->after) > 0) {
			goes_on = l->visit(l->arg, name, f->list[i].content->size);
		}
	}
	return e;
}

static enum err read_file(struct target *t, const char *name, struct sink to)
{
	const struct mem_files *f = mem_of(t)->files;
	enum err e = fault_of(t);
	size_t at;

	if (!find_file(f, name, &at))
		return target_fail(t, ERR_NOT_FOUND, "it is missing");
	for (struct bytes rest = blob_bytes(f->list[at].content); e == ERR_OK && rest.size > 0;) {
		const size_t size = f->piece_bytes == 0 ? rest.size : MIN(rest.size, f->piece_bytes);

		e = to.put(to.arg, bytes_of(rest.data, size));
		rest = bytes_of(rest.data + size, rest.size - size);
	}
	return e;
}

static void abandon_file(struct target *t)
{
	buf_free(&mem_of(t)->name);
	buf_free(&mem_of(t)->content);
}

static enum err begin_file(struct target *t, const char *name)
{
	abandon_file(t);
	buf_append_text(&mem_of(t)->name, name);
	return fault_of(t);
}

static enum err append_to_file(struct target *t, struct bytes piece)
{
	if (fault_of(t) != ERR_OK)
		return ERR_IO;
	buf_append(&mem_of(t)->content, piece);
	return ERR_OK;
}

static enum err finish_file(struct target *t)
{
	struct mem_target *m = mem_of(t);

	assert(m->name.size > 0);
	if (fault_of(t) != ERR_OK)
		return ERR_IO;
	mem_files_put(m->files, buf_text(&m->name), buf_bytes(&m->content));
	if (m->files->on_change != NULL)
		m->files->on_change(buf_text(&m->name), true);
	abandon_file(t);
	return fault_of(t);
}

static enum err remove_file(struct target *t, const char *name)
{
	struct mem_files *f = mem_of(t)->files;

	if (fault_of(t) != ERR_OK)
		return ERR_IO;
	mem_files_remove(f, name);
	if (f->on_change != NULL)
		f->on_change(name, false);
	return fault_of(t);
}

static void close_handle(struct target *t)
{
	free(t);
}

struct target *mem_target_new(struct mem_files *f, bool (*fails)(void *arg), void *arg)
{
	static const struct target_ops ops = { list_files, read_file, begin_file, append_to_file, finish_file,
		abandon_file, remove_file, .close = close_handle };
	struct mem_target *m = xmalloc(sizeof(*m));

	*m = (struct mem_target){ .target.ops = &ops, .files = f, .fails = fails, .arg = arg };
	return &m->target;
}
