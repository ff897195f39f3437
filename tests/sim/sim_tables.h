#ifndef TESTS_SIM_SIM_TABLES_H
#define TESTS_SIM_SIM_TABLES_H

#include "worker/kv/table/tables.h"

/*
 * The states of a machine (mem_tables), as a process on it sees them: nothing of them works on a dead disk, an adoption
 * is a call that the disk may die in, before or after it took place, and the universe sees each commit. Each state may have
 * real value files, in a directory of its own on the disk (state_dirs.h).
 */
struct node;

struct sim_tables {
	struct tables tables;
	struct tables *inside;
	struct node *node;
	bool writeback_failed; /* of the state in force, in this life */
	size_t unwritten; /* commits that were still in memory when the state in force was closed */
	uint64_t state, next,
	    copied; /* the numbers of the state in force, of the next one, and of the last copy */
	bool has_files; /* the states of this life can have value files */
	unsigned opened_level; /* the feature level of the state when this life began */
};

struct state_reader {
	struct disk *disk;
	struct value_files *files;
	struct table *table;
	struct kv *kv;
};

void sim_tables_init(struct sim_tables *s, struct node *n);
/* A copy of the state in force, durable, for sim_tables_put_back(). */
struct tables *sim_tables_copy(struct sim_tables *s);
/* That takes the place of what there is, which is closed. Takes it over. */
void sim_tables_put_back(struct sim_tables *s, struct tables *copy);
/* Its tables are closed before. */
void sim_tables_fini(struct sim_tables *s);
/* The state in force, as it is, without its value files. */
struct table *sim_tables_look(const struct sim_tables *s);
/* Opens what that state has committed, with its value files, on a copy of the disk. NULL: it cannot be opened. */
struct kv *sim_tables_read(const struct sim_tables *s, struct state_reader *out);
void sim_tables_end_read(struct state_reader *r);
/* The process is gone; so are the commits that waited for queued syncs, and with `power` some that were not flushed. */
void sim_tables_crash(struct sim_tables *s, bool power);
/* Between two lives the state loses a key, as if what was applied to it had been another thing: all of it is whole, the hash
 * included, and it is wrong. With `decays` the disk has lost the write, and the hash still counts the key. False, and nothing
 * happens, where it has none. */
bool sim_tables_rot(struct sim_tables *s, bool decays);
/* As kv_is_copy(). */
bool sim_tables_copied(const struct sim_tables *s);

#endif
