#ifndef WORKER_HTTP_WORKER_AUDIT_AUDIT_FILE_H
#define WORKER_HTTP_WORKER_AUDIT_AUDIT_FILE_H

#include "common/buf.h"

/* Appends whole lines to a file or FIFO that other processes append to as well, or to stderr. It may block, so it belongs on a
 * lane. */
struct audit_file {
	char *path; /* empty: stderr */
	bool syncs;
	bool reopen; /* set it to have the next write open the path again */
	int fd; /* begin with -1 */
	bool regular;
};

/* Writes lines of less than PIPE_BUF bytes each, and removes those that it has written. Returns 0 or an errno, which is EAGAIN
 * if the reader is slow. Without lines it only opens the file. */
int audit_file_write(struct audit_file *f, struct buf *lines);

#endif
