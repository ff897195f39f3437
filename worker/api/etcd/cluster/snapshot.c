#include <sys/param.h>

#include "common/format/snapshot_file.h"
#include "worker/api/etcd/calls.h"
#include "worker/api/etcd/rpc/grpc_request.h"
#include "worker/api/etcd_version.h"

/* Maintenance.Snapshot: a database of etcd, or a backup in the envelope of common/format/snapshot_file.h.
 * The flight's credit keeps it to the client's pace. */

/* As in etcd. Many clients refuse a message of more than 4 MiB. */
#define BLOB_BYTES_MAX ((size_t)32 * 1024)

/* A node reads one backup or image at a time. A call asks again at these intervals, until its deadline or for this long. */
#define ASK_AGAIN_MS 500
#define TURN_MS_MAX ((int64_t)10 * 60 * 1000)

struct snapshot_call {
	struct grpc_call grpc;
	struct instant ask_at; /* while it waits for its turn; otherwise INSTANT_NEVER */
	struct instant turn_deadline;
	bool begun;
	struct snapshot_writer *writer; /* NULL: the consensus worker makes the file */
	uint64_t revision; /* of the backup */
	struct buf file; /* the next bytes */
};

/* The size is not known in advance, so `remaining_bytes` is a lower bound. Only the last message has 0. */
static void put_snapshot_blobs(struct call *c, struct bytes file, size_t later_bytes)
{
	const struct snapshot_call *s = c->data;
	char version[] = ETCD_CLUSTER_VERSION;

	while (file.size > 0) {
		Etcd__SnapshotResponse response = ETCD__SNAPSHOT_RESPONSE__INIT;
		Etcd__Header header = grpc_header(c, s->revision);
		struct bytes blob = bytes_of(file.data, MIN(file.size, BLOB_BYTES_MAX));

		file = bytes_from(file, blob.size);
		response.header = &header;
		response.remaining_bytes = file.size + later_bytes;
		response.blob = proto_data(blob);
		response.version = version;
		grpc_put_message(c, &response.base);
	}
}

static void put_backup_piece(struct call *c, struct bytes piece, bool last)
{
	struct snapshot_call *s = c->data;
	size_t size;

	buf_clear(&s->file);
	if (s->writer == NULL)
		buf_append(&s->file, piece);
	else
		snapshot_writer_put(s->writer, piece, &s->file);
	if (last && s->writer != NULL)
		snapshot_writer_end(s->writer, &s->file);
	size = s->file.size - (last ? SNAPSHOT_DIGEST_BYTES : 0);
	put_snapshot_blobs(c, bytes_of(s->file.data, size), SNAPSHOT_DIGEST_BYTES);
	/* As in etcd, the digest is a message of its own. */
	put_snapshot_blobs(c, buf_bytes_from(&s->file, size), 0);
	if (last)
		grpc_finish(c, GRPC_OK);
}

static void fail_snapshot(struct call *c, const struct call_answer *given)
{
	struct buf why = { 0 };
	struct answer a = dialect_decode(given->kind, given->from, &why);

	/* etcd's "too many requests" would hide that another backup is running. */
	if (a.error == ERR_BUSY && a.text.size > 0)
		grpc_finish(c, etcd_fail_with(grpc_why(c), GRPC_RESOURCE_EXHAUSTED, "%.*s", (int)a.text.size,
				   (const char *)a.text.data));
	else
		grpc_finish(c, etcd_fail_for(grpc_why(c), &a));
	buf_free(&why);
}

static bool may_wait_for_turn(const struct call *c)
{
	const struct snapshot_call *s = c->data;

	return !s->begun && !c->env->node.stopping && !instant_passed(s->turn_deadline, c->env->now(c));
}

static void answer_snapshot(struct call *c, const struct call_answer *given)
{
	struct snapshot_call *s = c->data;

	if (given->from->error == ERR_BUSY && may_wait_for_turn(c)) {
		c->waits = true;
		s->ask_at = instant_add(c->env->now(c), span_ms(ASK_AGAIN_MS));
	} else if (given->from->error != ERR_OK) {
		if (!grpc_expire(c))
			fail_snapshot(c, given);
	} else if (!s->begun) {
		s->begun = true;
		s->revision = given->from->revision;
	} else {
		put_backup_piece(c, given->from->result, given->from->more == 0);
	}
}

static void ask_for_backup(struct call *c)
{
	struct snapshot_call *s = c->data;
	struct operation *op = c->env->operation;

	s->ask_at = INSTANT_NEVER;
	operation_clear(op);
	op->kind = REQUEST_BACKUP;
	op->as_bolt = s->writer == NULL;
	/* A node without a majority may be all that is left of a cluster. */
	op->level = LEVEL_STALE;
	grpc_ask(c, NULL);
}

static void begin_snapshot(struct call *c, const struct request *q)
{
	struct proto_memory memory = { 0 };

	if (grpc_begin_request(c, q, sizeof(struct snapshot_call), &etcd__empty__descriptor, &memory) !=
	    NULL) {
		struct snapshot_call *s = c->data;

		s->writer = c->env->node.etcd_snapshots ? NULL : snapshot_writer_new();
		s->turn_deadline = instant_add(c->env->now(c), span_ms(TURN_MS_MAX));
		ask_for_backup(c);
	}
	proto_memory_free(&memory);
}

static void tick_snapshot(struct call *c)
{
	const struct snapshot_call *s = c->data;

	if (!grpc_expire(c) && instant_passed(s->ask_at, c->env->now(c)))
		ask_for_backup(c);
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
