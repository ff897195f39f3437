#include "worker/replica/snapshot/backup.h"

#include <inttypes.h>

#include "common/report/log.h"
#include "worker/replica/base/answer_streams.h"
#include "worker/replica/base/read_barrier.h"
#include "worker/kv/access/permit.h"
#include "worker/replica/state/state.h"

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
	bool waits; /* until this node is current; the scan has not begun */
	bool unformed; /* it is of a single node before its first write, whose empty state is current */
	struct instant stale_at; /* when it begins anyway; INSTANT_NEVER: the client wants a current one */
	struct read_barrier barrier;
};

static bool is_backup_waiting(const struct backup *b)
{
	return answer_stream_is_open(&b->stream) && b->waits;
}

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

/* A leader that gets no read index cannot tell since when another node has led. */
static uint64_t age_of_backup_ms(const struct replica *r)
{
	struct instant heard = raft_view(r->raft).heard;

	return leads(r) || heard.ns == 0 ? UINT64_MAX : (uint64_t)span_to_ms(instant_between(heard, r->now));
}

static void put_staleness(const struct replica *r, struct ipc_answer *a)
{
	uint64_t index = r->backup->barrier.index, has = scan_index(r), commit = raft_view(r->raft).commit;

	if (index != 0 && index <= has)
		return;
	if (commit < index)
		commit = index;
	a->stale = 1;
	a->lag = commit > has ? commit - has : 0;
	a->age_ms = age_of_backup_ms(r);
}

static void on_backup_begun(struct replica *r, struct scan_user *u, uint64_t revision)
{
	struct ipc_answer first = { .floor = r->meta.wall_ms };
	struct buf status = { 0 };

	(void)u;
	if (refuse_backup_if_revoked(r))
		return;
	if (!r->backup->unformed)
		put_staleness(r, &first);
	(first.stale ? log_warnx : log_info)(
	    "backup started revision=%" PRIu64 "%s", revision, first.stale ? " stale=yes" : "");
	r->backup->stream.revision = revision;
	r->put_status(r, &status);
	first.result = buf_bytes(&status);
	answer_stream_begin_with(r, &r->backup->stream, first);
	buf_free(&status);
}

static void on_backup_slice(struct replica *r, struct scan_user *u, struct bytes frames, bool last)
{
	struct backup *b = r->backup;

	(void)u;
	b->bytes += frames.size;
	if (last)
		log_backup_end(r, "finished reading a backup", "");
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
}

static enum err check_backup_source(const struct replica *r, bool alone, const char **why)
{
	*why = "this node was removed from its cluster: ask a member for a backup";
	if (formation_state(r) == FORMATION_REMOVED)
		return ERR_FOREIGN;
	*why = r->formation_why;
	if (formation_state(r) == FORMATION_BARRED_MEMBER)
		return ERR_FOREIGN;
	*why = "this node belongs to no cluster yet, so there is nothing to back up";
	if (r->raft == NULL && !alone)
		return ERR_CONFLICT;
	*why = "this node is quarantined (see /v1/status): ask another node for a backup";
	return r->quarantined != NULL ? ERR_QUARANTINED : ERR_OK;
}

enum err backup_ask(struct replica *r, bool alone, enum read_level level, uint32_t client, uint64_t id,
    struct bytes credential, struct instant deadline, const char **why)
{
	struct span half = { instant_between(r->now, deadline).ns / 2 };
	struct backup *b = r->backup;
	enum err e = check_backup_source(r, alone, why);

	if (e != ERR_OK)
		return e;
	*why = "another backup is in progress on this node, and only one can run at a time; repeat it later";
	if (answer_stream_is_open(&b->stream)) {
		metric_add(r->metrics->backup_refusals_total, 1);
		return ERR_BUSY;
	}
	answer_stream_open(r, &b->stream, &backup_stream, client, id);
	b->stream.revision = r->meta.revision;
	buf_clear(&b->credential);
	buf_append(&b->credential, credential);
	b->bytes = 0;
	b->begun = r->now;
	b->deadline = deadline;
	b->waits = true;
	b->unformed = alone;
	b->stale_at = level == LEVEL_STALE ? instant_add(r->now, half) : INSTANT_NEVER;
	read_barrier_clear(&b->barrier);
	return ERR_OK;
}

/* --- records for the second time --- */

void backup_hold(struct replica *r, uint32_t client, uint64_t id)
{
	if (answer_streams_find(r, client, id) == &r->backup->stream)
		scan_hold(r, &r->backup->user);
}

void backup_repeat(struct replica *r, uint32_t client, uint64_t id, struct buf keys)
{
	struct backup *b = r->backup;

	if (answer_streams_find(r, client, id) != &b->stream) {
		buf_free(&keys);
	} else if (keys.size > 0) {
		scan_repeat(r, &b->user, keys);
	} else {
		buf_free(&keys);
		scan_end(r, &b->user);
		on_backup_slice(r, &b->user, (struct bytes){ 0 }, true);
	}
}

/* --- the wait until this node is current --- */

static struct instant backup_question_due(const struct replica *r)
{
	const struct backup *b = r->backup;

	if (!is_backup_waiting(b) || !takes_part(r) || raft_view(r->raft).leader == 0)
		return INSTANT_NEVER;
	return read_barrier_due(r, &b->barrier);
}

void backup_question(struct replica *r)
{
	if (instant_passed(backup_question_due(r), r->now))
		read_barrier_repeat(r, &r->backup->barrier);
}

void backup_read_done(struct replica *r, const struct raft_read_done *done)
{
	read_barrier_take(&r->backup->barrier, done);
}

void backup_turn(struct replica *r)
{
	struct backup *b = r->backup;
	const char *why;
	enum err e;

	if (!is_backup_waiting(b))
		return;
	if ((e = check_backup_source(r, b->unformed, &why)) != ERR_OK) {
		answer_stream_break(r, &b->stream, e, why);
		return;
	}
	/* The applied index, because only that tells whether a compaction has left values in remembered answers. */
	if (!b->unformed && (!read_barrier_is_passed(r, &b->barrier) || r->meta.forgets) &&
	    !instant_passed(b->stale_at, r->now))
		return;
	b->waits = false;
	if (!scan_begin(r, &b->user))
		answer_stream_break(r, &b->stream, ERR_BUSY,
		    "this node is sending an image of its state to another one; repeat it later, or ask "
		    "another node");
}

/* --- deadlines --- */

static struct instant first_answer_due(const struct backup *b)
{
	return answer_stream_is_open(&b->stream) && !b->stream.begun ? b->deadline : INSTANT_NEVER;
}

struct instant backup_deadline(const struct replica *r)
{
	const struct backup *b = r->backup;

	if (!is_backup_waiting(b))
		return first_answer_due(b);
	return instant_least(b->deadline, instant_least(b->stale_at, backup_question_due(r)));
}

void backup_tick(struct replica *r)
{
	struct backup *b = r->backup;

	if (!instant_passed(first_answer_due(b), r->now))
		return;
	scan_end(r, &b->user);
	if (!b->waits || instant_passed(b->stale_at, r->now))
		answer_stream_break(r, &b->stream, ERR_TIMEOUT,
		    "this node did not begin the backup in time: it or its disk may be overloaded; repeat it "
		    "later");
	else if (b->barrier.index == 0)
		answer_stream_break(r, &b->stream, ERR_NO_LEADER,
		    "no leader has confirmed that this node is current: ask another node, or take a stale "
		    "backup");
	else
		answer_stream_break(r, &b->stream, ERR_TIMEOUT,
		    "this node did not catch up with the leader in time: ask another node, or take a stale "
		    "backup");
}

bool backup_is_on(const struct replica *r)
{
	return answer_stream_is_open(&r->backup->stream);
}
