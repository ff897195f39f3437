#ifndef WORKER_ETCDFILE_WORK_H
#define WORKER_ETCDFILE_WORK_H

#include <stdio.h>

#include "build/etcd.pb-c.h"
#include "common/buf.h"
#include "common/err.h"

/*
 * What all readers and writers of etcd's files share (docs/decisions/0079). The first failure sticks, and every function returns
 * false from then on. Begin with zeros, and perhaps `progress`; free `why` at the end.
 */
struct file_work {
	/* ERR_DAMAGED; ERR_VERSION: a later etcd has written it; ERR_TOO_LARGE: it is beyond a limit of Holdfast; or that of a disk. */
	enum err error;
	struct buf why;
	void (*progress)(
	    void *arg, const char *doing, uint64_t done, uint64_t total); /* `doing` is static memory */
	void *arg;
};

/* Returns false. */
bool work_fail(struct file_work *w, enum err e, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* The same for errno. `what` follows "cannot". */
bool work_fail_errno(struct file_work *w, const char *what);
/* Takes the error of a builder. */
bool work_ok(struct file_work *w, enum err e);
void work_tell(const struct file_work *w, const char *doing, uint64_t done, uint64_t total);

/* Appends exactly these bytes of a file. */
bool work_read(struct file_work *w, int fd, uint64_t offset, size_t size, struct buf *to);
bool work_write(struct file_work *w, int fd, struct bytes data);
/* Returns a file without a name, or -1. */
int work_open_temporary(struct file_work *w, const char *directory);
/* Returns a new descriptor for all of an input, of which `head` was read already. A pipe is copied to a temporary file. Or -1. */
int work_open_input(struct file_work *w, FILE *in, struct bytes head, const char *directory);

/* Returns a message for message_free(); NULL after a failure. */
void *message_unpack(struct file_work *w, const ProtobufCMessageDescriptor *type, struct bytes encoded);
/* Accepts NULL. */
void message_free(void *message);
/* Replaces the content of `to`, and lends it. */
struct bytes message_pack(const ProtobufCMessage *message, struct buf *to);

static inline struct bytes field_bytes(ProtobufCBinaryData d)
{
	return bytes_of(d.data, d.len);
}

static inline ProtobufCBinaryData field_of(struct bytes b)
{
	return (ProtobufCBinaryData){ b.size, (uint8_t *)b.data };
}

#endif
