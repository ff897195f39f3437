#ifndef TESTS_COMMON_MEM_TARGET_H
#define TESTS_COMMON_MEM_TARGET_H

#include "worker/backup/target/target.h"

/* The files of a target in memory, in the order of their names. Begin with zeros. */
struct mem_files {
	struct mem_file {
		char *name;
		struct blob *content;
	} *list;
	size_t count;
	size_t piece_bytes; /* in which they are read; 0: whole */
	/* Unless it is NULL, it is called after a handle has written or removed a file. */
	void (*on_change)(const char *name, bool is_written);
};

void mem_files_put(struct mem_files *f, const char *name, struct bytes content);
/* A missing file is no error. */
void mem_files_remove(struct mem_files *f, const char *name);
void mem_files_free(struct mem_files *f);

/* A handle of those files. Unless `fails` is NULL, it is asked before each call, and again after one that has changed them. */
struct target *mem_target_new(struct mem_files *f, bool (*fails)(void *arg), void *arg);

#endif
