#include "worker/snapshot/backup.h"

#include <inttypes.h>
#include <stdlib.h>

#include "common/log.h"
#include "worker/base/answer_streams.h"
#include "worker/kv/permit.h"
#include "worker/snapshot/scan.h"

/*
 * GET /v1/backup: the state of this node at one index, answered as a stream. It uses the replica's only scan (scan.h),
 * so only one backup can run at a time. The first answer is the node's status, which tells whose state it is.
 */
struct backup {
	struct answer_stream stream;
	struct scan_user user;
	struct buf credential;
	uint64_t bytes;
	struct instant begun;
	struct instant deadline; /* for the first answer */
};

static void log_backup_end(const struct replica *r, const char *what, const char *why)
{
	const struct backup *b = r->backup;

	log_info("%s%s revision=%" PRIu64 " bytes=%" PRIu64 " after=%" PRId64 "ms", what, why,
	    b->stream.revision, b->bytes, span_to_ms(instant_between(b->begun, r->now)));
}

/* The scan begins behind the entries and images that were on the state lane, and those may have changed the principals. */
static bool refuse_backup_if_revoked(struct replica *r)
{
	struct buf needs = { 0 };
	struct permit permit;
	enum err e = permit_for_credential(r->principals, buf_bytes(&r->backup->credential), &needs, &permit);

	if (e != ERR_OK || (e = permit_admin(&permit)) != ERR_OK) {
		scan_end(r, &r->backup->user);
		answer_stream_break(r, &r->backup->stream, e, buf_text(&needs));
	}
	buf_free(&needs);
	return e != ERR_OK;
}

static void on_backup_begun(struct replica *r, struct scan_user *u, uint64_t revision)
{
	struct buf status = { 0 };

	(void)u;
	if (refuse_backup_if_revoked(r))
		return;
	log_info("a backup begins revision=%" PRIu64, revision);
	r->backup->stream.revision = revision;
	r->put_status(r, &status);
	answer_stream_begin(r, &r->backup->stream, buf_bytes(&status));
	buf_free(&status);
}

static void on_backup_slice(struct replica *r, struct scan_user *u, struct bytes frames, bool last)
{
	struct backup *b = r->backup;

	(void)u;
	b->bytes += frames.size;
	if (last)
		log_backup_end(r, "a backup was read", "");
	answer_stream_send(r, &b->stream, frames, last);
}

static void on_backup_broken(struct replica *r, struct scan_user *u, const char *why)
{
	(void)u;
	log_backup_end(r, "a backup was aborted: ", why);
	answer_stream_break(r, &r->backup->stream, ERR_BUSY, why);
}

static void feed_backup(struct replica *r, struct answer_stream *s)
{
	(void)s;
	scan_want(r, &r->backup->user, SCAN_SLICE_BYTES);
}

static void on_backup_cancelled(struct replica *r, struct answer_stream *s)
{
	(void)s;
	scan_end(r, &r->backup->user);
	log_backup_end(r, "a backup was cancelled by its client", "");
}

static const struct answer_stream_kind backup_stream = { feed_backup, on_backup_cancelled };

void backup_init(struct replica *r)
{
	r->backup = xcalloc(1, sizeof(*r->backup));
	r->backup->user = (struct scan_user){ on_backup_slice, on_backup_broken, on_backup_begun };
}

void backup_fini(struct replica *r)
{
	buf_free(&r->backup->credential);
	free(r->backup);
}

enum err backup_ask(struct replica *r, uint32_t client, uint64_t id, struct bytes credential,
    struct instant deadline, const char **why)
{
	struct backup *b = r->backup;

	*why = "this node was removed from its cluster: ask a member for a backup";
	if (r->removed != NULL)
		return ERR_FOREIGN;
	*why = "this node belongs to no cluster yet, so there is nothing to back up";
	if (r->raft == NULL)
		return ERR_CONFLICT;
	*why = "this node is quarantined (see /v1/status): ask another node for a backup";
	if (r->quarantined != NULL)
		return ERR_QUARANTINED;
	*why = "another backup is in progress on this node, and only one can run at a time; repeat it later";
	if (answer_stream_is_open(&b->stream))
		return ERR_BUSY;
	*why =
	    "this node is sending an image of its state to another one; repeat it later, or ask another node";
	if (!scan_begin(r, &b->user))
		return ERR_BUSY;
	answer_stream_open(r, &b->stream, &backup_stream, client, id);
	b->stream.revision = r->meta.revision;
	buf_clear(&b->credential);
	buf_append(&b->credential, credential);
	b->bytes = 0;
	b->begun = r->now;
	b->deadline = deadline;
	return ERR_OK;
}

struct instant backup_deadline(const struct replica *r)
{
	const struct backup *b = r->backup;

	return answer_stream_is_open(&b->stream) && !b->stream.begun ? b->deadline : INSTANT_NEVER;
}

void backup_tick(struct replica *r)
{
	if (!instant_passed(backup_deadline(r), r->now))
		return;
	scan_end(r, &r->backup->user);
	answer_stream_break(r, &r->backup->stream, ERR_TIMEOUT,
	    "this node did not begin the backup in time: it or its disk may be overloaded; repeat it later");
}
