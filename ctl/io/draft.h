#ifndef CTL_IO_DRAFT_H
#define CTL_IO_DRAFT_H

#include <stdint.h>
#include <stdio.h>

/*
 * A private file that gets its name only when it is complete and on disk. Until then it is PATH.partial. Standard output
 * ("-" or NULL), descriptors like /dev/fd/3, devices and pipes are written directly. A failure ends the process.
 */
struct draft {
	FILE *file;
	char *path, *partial; /* NULL: it is written directly */
	const char *name; /* for messages; borrowed */
	bool is_stdout; /* by whatever name, so no report may be printed there */
	bool resumable; /* set it to keep PATH.partial after a failed write */
};

/* Would it be written as PATH.partial first? */
bool draft_is_file(const char *path);
/* Keeps the first `keep` bytes of an earlier draft, which must have them. */
struct draft draft_open(const char *path, uint64_t keep);
void draft_flush(struct draft *d);
void draft_sync(struct draft *d);
/* Either of these ends the draft. */
void draft_publish(struct draft *d);
void draft_discard(struct draft *d);
/* Removes what a draft has published, if it is there. A symbolic link to it stays. */
void draft_remove(const char *path);

/* Returns the directory for temporary files that have no draft to lie beside: TMPDIR, or /var/tmp, because /tmp may be memory. */
const char *draft_temporary_directory(void);

#endif
