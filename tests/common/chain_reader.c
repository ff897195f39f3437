#include "tests/common/chain_reader.h"

#include <stdlib.h>
#include <sys/param.h>

#include "tests/common/mem_table.h"

struct counted_listing {
	struct chain_reader *reader;
	const struct target_listing *listing;
};

static struct chain_reader *reader_of_handle(struct target *t)
{
	return (struct chain_reader *)t;
}

static bool count_listed_name(void *arg, const char *name, uint64_t size)
{
	const struct counted_listing *c = arg;

	c->reader->names++;
	return c->listing->visit(c->listing->arg, name, size);
}

static enum err list_counted(struct target *t, const struct target_listing *l)
{
	struct chain_reader *r = reader_of_handle(t);
	struct target *inner = r->log.inventory.target;
	struct counted_listing c = { r, l };
	const enum err e = r->on_request != NULL ? r->on_request(r, l->folder) : ERR_OK;

	return e != ERR_OK ? e
			   : inner->ops->list(inner, &(struct target_listing){ l->folder, l->after,
							 count_listed_name, &c, l->of_folders });
}

static enum err read_counted(struct target *t, const char *name, struct sink to)
{
	struct chain_reader *r = reader_of_handle(t);
	struct target *inner = r->log.inventory.target;
	const size_t announced = r->announced.count;
	enum err e = r->on_request != NULL ? r->on_request(r, name) : ERR_OK;

	mem_files_remove(&r->announced, name);
	r->reads++;
	r->unannounced += r->announced.count == announced;
	if (e == ERR_OK && (e = inner->ops->read(inner, name, to)) == ERR_NOT_FOUND)
		target_fail(t, e, "it is missing");
	return e;
}

static void count_announcement(struct target *t, const char *name, uint64_t size)
{
	struct chain_reader *r = reader_of_handle(t);

	(void)size;
	mem_files_put(&r->announced, name, bytes_text(""));
	r->ahead_most = MAX(r->ahead_most, r->announced.count);
}

static enum err list_markers(struct target *t, const struct target_listing *l)
{
	struct target *markers = mem_target_new(&reader_of_handle(t)->deleted, NULL, NULL);
	const enum err e = markers->ops->list(markers, l);

	target_close(markers);
	return e;
}

static void keep_remark(struct playback *p, const char *text)
{
	buf_printf(&reader_of_handle(p->inventory.target)->remarks, "%s\n", text);
}

int chain_reader_setup(void **state)
{
	static const struct target_ops ops = { list_counted, read_counted, .announce = count_announcement,
		.list_deleted = list_markers };
	struct chain_reader *r = *state = xcalloc(1, sizeof(*r));

	r->handle.ops = &ops;
	chain_log_init(&r->log, mem_target_new(&r->files, NULL, NULL), CHAIN_READER_TIME_MS);
	r->playback.inventory =
	    (struct inventory){ .target = &r->handle, .history = r->log.inventory.history };
	r->playback.on_remark = keep_remark;
	return 0;
}

int chain_reader_teardown(void **state)
{
	struct chain_reader *r = *state;

	target_close(r->log.inventory.target);
	chain_log_fini(&r->log);
	mem_files_free(&r->files);
	mem_files_free(&r->deleted);
	mem_files_free(&r->announced);
	buf_free(&r->handle.why);
	buf_free(&r->remarks);
	free(r);
	return 0;
}

void chain_reader_remove(struct chain_reader *r, struct chain_file f)
{
	mem_files_remove(&r->files, chain_file_name(r->log.inventory.history, &f).text);
}

void chain_reader_cut(struct chain_reader *r, struct chain_file f, size_t size)
{
	const struct chain_text name = chain_file_name(r->log.inventory.history, &f);

	for (size_t i = 0; i < r->files.count; i++)
		if (strcmp(r->files.list[i].name, name.text) == 0)
			mem_files_put(&r->files, name.text,
			    bytes_of(
				r->files.list[i].content->data, MIN(size, r->files.list[i].content->size)));
}

void chain_reader_reset(struct chain_reader *r)
{
	r->reads = r->unannounced = r->names = r->ahead_most = 0;
	mem_files_free(&r->announced);
	buf_clear(&r->remarks);
	r->playback.now_ms = r->log.now_ms;
	r->playback.goal = (struct backup_goal){ 0 };
}

uint64_t chain_reader_restore(struct chain_reader *r, struct backup_goal goal)
{
	struct restore_plan plan = { 0 };
	struct kv_meta meta = { 0 };
	bool goes_on;

	chain_reader_reset(r);
	r->playback.goal = goal;
	for (goes_on = restore_plan_make(&plan, &r->playback) == ERR_OK; goes_on;) {
		struct table *t = mem_table_new();

		goes_on = restore_plan_run(&plan, &r->playback, t, &meta) != ERR_OK &&
			  restore_plan_fall_back(&plan, &r->playback);
		mem_table_free(t);
	}
	restore_plan_free(&plan);
	return meta.revision;
}
