#ifndef WORKER_ETCDFILE_SPOOL_H
#define WORKER_ETCDFILE_SPOOL_H

#include "worker/etcdfile/work.h"

/* Bytes that wait in a temporary file while the disk has room, and in memory from then on. The file takes at most half of the free
 * space above a reserve. */
struct spool {
	const char *directory; /* borrowed */
	uint64_t reserve;
	int fd; /* -1: there is no file yet */
	uint64_t written; /* to the file */
	struct buf rest; /* what follows those */
	bool is_full; /* the file takes no more */
};

struct spool spool_of(const char *directory, uint64_t reserve);
void spool_fini(struct spool *s);
/* Returns the offset for spool_read(). */
uint64_t spool_add(struct spool *s, struct bytes data);
/* Appends the bytes of one spool_add(). */
void spool_read(const struct spool *s, struct file_work *w, uint64_t offset, size_t size, struct buf *to);

#endif
