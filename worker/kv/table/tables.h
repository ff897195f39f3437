#ifndef WORKER_KV_TABLE_TABLES_H
#define WORKER_KV_TABLE_TABLES_H

#include "worker/kv/table/table.h"

/*
 * Whole states: one is in force, others are built beside it and then replace it. store/ keeps them on disk; the
 * simulator has its own implementation.
 *
 * One thread at a time calls these functions, but scratch, drop and close may run at the same time as any other.
 * table.h says how each table is used. After a crash only the state in force remains. If the crash came during
 * tables_adopt(), that is either the old state or the new one.
 */
struct tables {
	const struct tables_ops *ops;
};

struct tables_ops {
	bool (*exist)(struct tables *);
	enum err (*open)(struct tables *, struct table **out);
	enum err (*sweep)(struct tables *); /* NULL: a crash leaves nothing behind */
	enum err (*make)(struct tables *, struct table **out);
	enum err (*prepare)(struct tables *, struct table *t);
	enum err (*adopt)(struct tables *, struct table *t);
	bool (*drop)(struct tables *, struct table *t);
	void (*close)(struct tables *, struct table *t);
	enum err (*scratch)(struct tables *, struct table **out);
	enum err (*set_aside)(struct tables *, const char *suffix);
};

/* Is there a state that tables_open() would open? Changes nothing; logs what is wrong with the directory. */
bool tables_exist(struct tables *ts);
/* Opens the state in force, or makes an empty one. Other states stay until tables_sweep(). ERR_DAMAGED (file and
 * reason are logged), ERR_VERSION, ERR_NO_SPACE, ERR_PERMISSION, ERR_IO. */
enum err tables_open(struct tables *ts, struct table **out);
/* Removes the other states that a crash has left. Call it before tables_make(), with the outcome of tables_open() and of all checks
 * of that state. After an error they stay, because one of them may be the right one. ERR_NO_SPACE is the exception: the next try
 * may need their space. Returns the first error. */
enum err tables_sweep(struct tables *ts, enum err outcome);
/* Makes a new, empty state for the caller to fill, which is fastest in the order of tables and keys. It may not use the
 * disk space that is reserved for the state in force, and fails with ERR_NO_SPACE instead. Its errors need not end the
 * process. Checkpoints make its content durable early, which shortens tables_adopt(). */
enum err tables_make(struct tables *ts, struct table **out);
/* Does the slow part of tables_adopt() ahead, once at most. `t` can still be changed, and table_flush() works on it from
 * now on. It then takes memory as the state in force does, but no reserved space. After an error it can only be dropped. */
enum err tables_prepare(struct tables *ts, struct table *t);
/* Makes all commits of `t` (from tables_make()) durable, and then puts it in force. The previous state can still be
 * read until it is dropped. After an error, either of the two may be in force at the next start. */
enum err tables_adopt(struct tables *ts, struct table *t);
/* Closes a state and removes its files; the state in force is only closed. Takes long for a big state. Accepts NULL.
 * It needs no space. False: files are left, which is logged. The next start removes them. */
bool tables_drop(struct tables *ts, struct table *t);
/* Closes a state. Uncommitted changes are lost, the rest stays on disk. Accepts NULL. */
void tables_close(struct tables *ts, struct table *t);
/* Makes a temporary table, which needs no commits and ends with tables_drop() or a crash. It uses little memory, and a
 * temporary file for the rest. Its errors are like those of tables_make(). */
enum err tables_scratch(struct tables *ts, struct table **out);
/* Renames the state in force, which is damaged and not open, to a name that ends in `suffix`. The next tables_open()
 * makes an empty one. ERR_NOT_FOUND: there is none. */
enum err tables_set_aside(struct tables *ts, const char *suffix);

#endif
