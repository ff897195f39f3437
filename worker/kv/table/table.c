#include "worker/kv/table/table.h"

bool table_has_revisions(enum kv_table table)
{
	return table == TABLE_KEYS || table == TABLE_LOCKS;
}

enum err table_get(struct table *t, enum kv_table table, struct bytes key, struct buf *record)
{
	return t->ops->get(t, table, key, record);
}

enum err table_put(struct table *t, enum kv_table table, struct bytes key, struct bytes record)
{
	return t->ops->put(t, table, key, record);
}

enum err table_remove(struct table *t, enum kv_table table, struct bytes key)
{
	return t->ops->remove(t, table, key);
}

enum err table_scan(struct table *t, enum kv_table table, struct bytes from,
    bool (*visit)(void *arg, struct bytes key, struct bytes record), void *arg)
{
	return t->ops->scan(t, table, from, visit, arg);
}

enum err table_scan_back(struct table *t, enum kv_table table, struct bytes below,
    bool (*visit)(void *arg, struct bytes key, struct bytes record), void *arg)
{
	return t->ops->scan_back(t, table, below, visit, arg);
}

enum err table_count(
    struct table *t, enum kv_table table, struct bytes from, struct bytes to, uint64_t *count)
{
	*count = 0;
	if (to.size > 0 && bytes_compare(to, from) <= 0)
		return ERR_OK;
	return t->ops->count(t, table, from, to, count);
}

enum err table_commit(struct table *t)
{
	return t->ops->commit(t);
}

enum err table_flush(struct table *t)
{
	return t->ops->flush(t);
}

enum err table_checkpoint(struct table *t)
{
	return t->ops->checkpoint(t);
}

struct table_facts table_facts(struct table *t)
{
	return t->ops->facts(t);
}

enum err table_read_back(
    struct table *t, const struct value_fetch *fetched, uint64_t *offset, size_t bytes, bool *more)
{
	*more = false;
	return t->ops->read_back == NULL ? ERR_OK : t->ops->read_back(t, fetched, offset, bytes, more);
}

struct value_fetch *table_plan_read_back(struct table *t, uint64_t offset, size_t bytes)
{
	return t->ops->plan_read_back == NULL ? NULL : t->ops->plan_read_back(t, offset, bytes);
}

struct value_files *table_value_files(struct table *t)
{
	return t->ops->value_files == NULL ? NULL : t->ops->value_files(t);
}
