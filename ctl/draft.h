#ifndef CTL_DRAFT_H
#define CTL_DRAFT_H

#include <stdint.h>
#include <stdio.h>

/*
 * A private file that gets its name only when it is complete and on disk. Until then it is PATH.partial. Standard output
 * ("-" or NULL), devices and pipes are written directly. A failure ends the process.
 */
struct draft {
	FILE *file;
	char *path, *partial; /* NULL: it is written directly */
};

/* Keeps the first `keep` bytes of an earlier draft, which must have them. */
struct draft draft_open(const char *path, uint64_t keep);
void draft_sync(struct draft *d);
/* Either of these ends the draft. */
void draft_publish(struct draft *d);
void draft_discard(struct draft *d);

#endif
