#include "worker/store/row_cursor.h"

static DBT dbt_of(struct bytes b)
{
	return (DBT){
		.data = (void *)(uintptr_t)b.data,
		.size = (uint32_t)b.size,
		.ulen = (uint32_t)b.size,
		.flags = DB_DBT_USERMEM,
	};
}

int row_cursor_open(struct row_cursor *c, DB *db, DB_TXN *txn)
{
	return c->handle != NULL ? 0 : db->cursor(db, txn, &c->handle, 0);
}

int row_cursor_close(struct row_cursor *c)
{
	DBC *handle = c->handle;

	c->handle = NULL;
	c->has_removed = false;
	buf_clear(&c->key);
	return handle == NULL ? 0 : handle->close(handle);
}

/* Returns `error`. A call that fails does not move the cursor. */
static int note_place(struct row_cursor *c, struct bytes key, int error)
{
	if (error == 0) {
		buf_clear(&c->key);
		buf_append(&c->key, key);
		c->has_removed = false;
	}
	return error;
}

static bool stands_at(const struct row_cursor *c, struct bytes key)
{
	return !c->has_removed && bytes_equal(buf_bytes(&c->key), key);
}

int row_cursor_get(struct row_cursor *c, struct bytes key, DBT *record)
{
	DBT k = dbt_of(key);

	return note_place(c, key, c->handle->get(c->handle, &k, record, DB_SET));
}

int row_cursor_put(struct row_cursor *c, struct bytes key, struct bytes record)
{
	DBT k = dbt_of(key), data = dbt_of(record);

	return note_place(
	    c, key, c->handle->put(c->handle, &k, &data, stands_at(c, key) ? DB_CURRENT : DB_KEYLAST));
}

static int move_to_row(struct row_cursor *c, struct bytes key)
{
	DBT next = { 0 }, nothing = { .flags = DB_DBT_USERMEM | DB_DBT_PARTIAL };
	int error;

	if (c->has_removed && bytes_compare(key, buf_bytes(&c->key)) > 0) {
		if ((error = c->handle->get(c->handle, &next, &nothing, DB_NEXT)) != 0)
			return error;
		note_place(c, bytes_of(next.data, next.size), 0);
	}
	return stands_at(c, key) ? 0 : row_cursor_get(c, key, &nothing);
}

int row_cursor_remove(struct row_cursor *c, struct bytes key)
{
	int error = move_to_row(c, key);

	if (error == 0)
		error = c->handle->del(c->handle, 0);
	c->has_removed |= error == 0;
	return error;
}
