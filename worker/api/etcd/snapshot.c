#include <sys/param.h>

#include "common/snapshot_file.h"
#include "worker/api/etcd/calls.h"
#include "worker/api/etcd/grpc_request.h"

/* Maintenance.Snapshot: a backup in the envelope of common/snapshot_file.h. The flight's credit keeps it to the client's pace. */

/* As in etcd. Many clients refuse a message of more than 4 MiB. */
#define BLOB_BYTES_MAX ((size_t)32 * 1024)

struct snapshot_call {
	struct grpc_call grpc;
	struct snapshot_writer *writer; /* NULL: the backup has not begun */
	uint64_t revision; /* of the backup */
	struct buf file; /* the next bytes */
};

/* The size is not known in advance, so `remaining_bytes` is a lower bound. Only the last message has 0. */
static void put_snapshot_blobs(struct call *c, struct bytes file, size_t later_bytes)
{
	const struct snapshot_call *s = c->data;

	while (file.size > 0) {
		Etcd__SnapshotResponse response = ETCD__SNAPSHOT_RESPONSE__INIT;
		Etcd__Header header = grpc_header(c, s->revision);
		struct bytes blob = bytes_of(file.data, MIN(file.size, BLOB_BYTES_MAX));

		file = bytes_of(file.data + blob.size, file.size - blob.size);
		response.header = &header;
		response.remaining_bytes = file.size + later_bytes;
		response.blob = proto_data(blob);
		grpc_put_message(c, &response.base);
	}
}

static void put_backup_slice(struct call *c, struct bytes slice, bool last)
{
	struct snapshot_call *s = c->data;
	size_t size;

	buf_clear(&s->file);
	snapshot_writer_put(s->writer, slice, &s->file);
	if (last)
		snapshot_writer_end(s->writer, &s->file);
	size = s->file.size - (last ? SNAPSHOT_DIGEST_BYTES : 0);
	put_snapshot_blobs(c, bytes_of(s->file.data, size), SNAPSHOT_DIGEST_BYTES);
	/* As in etcd, the digest is a message of its own. */
	put_snapshot_blobs(c, bytes_of(s->file.data + size, s->file.size - size), 0);
	if (last)
		grpc_finish(c, GRPC_OK);
}

static void fail_snapshot(struct call *c, const struct call_answer *told)
{
	struct buf why = { 0 };
	struct answer a = dialect_decode(told->kind, told->from, &why);

	/* etcd's "too many requests" would hide that another backup is running. */
	if (a.error == ERR_BUSY && a.text.size > 0)
		grpc_finish(c, etcd_fail_with(grpc_why(c), GRPC_RESOURCE_EXHAUSTED, "%.*s", (int)a.text.size,
				   (const char *)a.text.data));
	else
		grpc_finish(c, etcd_fail_for(grpc_why(c), &a));
	buf_free(&why);
}

static void answer_snapshot(struct call *c, const struct call_answer *told)
{
	struct snapshot_call *s = c->data;

	if (told->from->error != ERR_OK) {
		if (!grpc_expire(c))
			fail_snapshot(c, told);
	} else if (s->writer == NULL) {
		s->writer = snapshot_writer_new();
		s->revision = told->from->revision;
	} else {
		put_backup_slice(c, told->from->result, told->from->more == 0);
	}
}

static void begin_snapshot(struct call *c, const struct request *q)
{
	struct operation *op = c->env->operation;
	struct proto_memory memory = { 0 };

	if (grpc_begin_request(c, q, sizeof(struct snapshot_call), &etcd__empty__descriptor, &memory) !=
	    NULL) {
		operation_clear(op);
		op->kind = REQUEST_BACKUP;
		/* A node without a majority may be all that is left of a cluster. */
		op->level = LEVEL_STALE;
		grpc_ask(c, NULL);
	}
	proto_memory_free(&memory);
}

static void tick_snapshot(struct call *c)
{
	grpc_expire(c);
}

static void end_snapshot(struct call *c)
{
	struct snapshot_call *s = c->data;

	snapshot_writer_free(s->writer);
	buf_free(&s->file);
	grpc_end(c);
}

const struct call_ops etcd_snapshot_call = {
	.begin = begin_snapshot,
	.answer = answer_snapshot,
	.tick = tick_snapshot,
	.head = grpc_render_head,
	.trailers = grpc_render_trailers,
	.end = end_snapshot,
};
