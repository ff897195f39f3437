#include "ctl/etcd/scratch.h"

#include <db.h>
#include <stdlib.h>

#include "ctl/io/output.h"

#define CACHE_BYTES (8U << 20)
/* A value above a quarter of a page takes whole pages of its own. */
#define PAGE_BYTES (64U * 1024)

/* All tables lie in one B-tree, each key behind the number of its table. */
struct scratch {
	struct table table;
	DB_ENV *env;
	DB *db;
	char *directory;
	struct buf key;
	struct buf complaint; /* Berkeley DB's first error message, which names the cause */
};

static void on_scratch_complaint(const DB_ENV *env, const char *prefix, const char *text)
{
	struct scratch *s = env->app_private;

	(void)prefix;
	if (s->complaint.size == 0)
		buf_append_text(&s->complaint, text);
}

static void require_scratch(struct scratch *s, int error)
{
	if (error != 0)
		quit(EXIT_FAILED, "cannot use a temporary file in %s: %s", s->directory,
		    s->complaint.size > 0 ? buf_text(&s->complaint) : db_strerror(error));
}

static enum err result_of_scratch(struct scratch *s, int error)
{
	if (error == DB_NOTFOUND)
		return ERR_NOT_FOUND;
	require_scratch(s, error);
	return ERR_OK;
}

static DBT make_scratch_key(struct scratch *s, enum kv_table table, struct bytes key)
{
	buf_clear(&s->key);
	*buf_extend(&s->key, 1) = (uint8_t)table;
	buf_append(&s->key, key);
	return (DBT){ .data = s->key.data, .size = (uint32_t)s->key.size };
}

static enum err get_scratch_record(struct table *t, enum kv_table table, struct bytes key, struct buf *record)
{
	struct scratch *s = (struct scratch *)t;
	DBT k = make_scratch_key(s, table, key), v = { 0 };
	enum err e = result_of_scratch(s, s->db->get(s->db, NULL, &k, &v, 0));

	if (e == ERR_OK)
		buf_append(record, bytes_of(v.data, v.size));
	return e;
}

static enum err put_scratch_record(
    struct table *t, enum kv_table table, struct bytes key, struct bytes record)
{
	struct scratch *s = (struct scratch *)t;
	DBT k = make_scratch_key(s, table, key),
	    v = { .data = (void *)record.data, .size = (uint32_t)record.size };

	return result_of_scratch(s, s->db->put(s->db, NULL, &k, &v, 0));
}

static enum err remove_scratch_record(struct table *t, enum kv_table table, struct bytes key)
{
	struct scratch *s = (struct scratch *)t;
	DBT k = make_scratch_key(s, table, key);

	return result_of_scratch(s, s->db->del(s->db, NULL, &k, 0));
}

static enum err scan_scratch_records(struct table *t, enum kv_table table, struct bytes from,
    bool (*visit)(void *arg, struct bytes key, struct bytes record), void *arg)
{
	struct scratch *s = (struct scratch *)t;
	DBT k = make_scratch_key(s, table, from), v = { 0 };
	DBC *cursor;

	require_scratch(s, s->db->cursor(s->db, NULL, &cursor, 0));
	for (uint32_t step = DB_SET_RANGE; result_of_scratch(s, cursor->get(cursor, &k, &v, step)) == ERR_OK;
	    step = DB_NEXT) {
		const uint8_t *found = k.data;

		if (found[0] != table ||
		    !visit(arg, bytes_of(found + 1, k.size - 1), bytes_of(v.data, v.size)))
			break;
	}
	return result_of_scratch(s, cursor->close(cursor));
}

struct table *scratch_open(const char *directory)
{
	static const struct table_ops ops = { .get = get_scratch_record,
		.put = put_scratch_record,
		.remove = remove_scratch_record,
		.scan = scan_scratch_records };
	struct scratch *s = xcalloc(1, sizeof(*s));

	s->table.ops = &ops;
	s->directory = xstrdup(directory);
	require_scratch(s, db_env_create(&s->env, 0));
	s->env->app_private = s;
	s->env->set_errcall(s->env, on_scratch_complaint);
	require_scratch(s, s->env->set_cachesize(s->env, 0, CACHE_BYTES, 1));
	require_scratch(s, s->env->set_tmp_dir(s->env, directory));
	require_scratch(s, s->env->open(s->env, NULL, DB_CREATE | DB_PRIVATE | DB_INIT_MPOOL, 0600));
	require_scratch(s, db_create(&s->db, s->env, 0));
	require_scratch(s, s->db->set_pagesize(s->db, PAGE_BYTES));
	require_scratch(s, s->db->open(s->db, NULL, NULL, NULL, DB_BTREE, DB_CREATE, 0600));
	return &s->table;
}

void scratch_close(struct table *t)
{
	struct scratch *s = (struct scratch *)t;

	s->db->close(s->db, DB_NOSYNC);
	s->env->close(s->env, 0);
	free(s->directory);
	buf_free(&s->key);
	buf_free(&s->complaint);
	free(s);
}
