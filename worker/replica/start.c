#include "worker/replica/start.h"

#include <inttypes.h>
#include <stdlib.h>

#include "common/report/log.h"
#include "worker/replica/base/slow_disk.h"
#include "worker/replica/base/feature_level.h"
#include "worker/replica/datadir/cluster_notes.h"
#include "worker/replica/log/log_files.h"
#include "worker/replica/members/formation.h"
#include "worker/replica/members/late_call.h"
#include "worker/replica/members/lost_writes.h"
#include "worker/replica/members/removal.h"
#include "worker/replica/members/visit.h"
#include "worker/replica/agreement.h"
#include "worker/replica/gauges.h"
#include "worker/replica/requests/gate.h"
#include "worker/replica/requests/passing/lag.h"
#include "worker/replica/requests/request.h"
#include "worker/replica/requests/token_clock.h"
#include "worker/replica/state/state.h"
#include "worker/replica/base/space.h"
#include "worker/replica/log/segments.h"

#define MESSAGE_BYTES_MAX (512 * 1024)
#define WINDOW_BYTES_MAX (8 * 1024 * 1024)
#define TAIL_READ_BYTES (4 * 1024 * 1024)
/* Each run numbers its requests and questions in a range of its own, so an answer to an earlier run fits none (D11). */
#define RUN_NUMBER_BITS 40

/* The largest message of each kind must fit into a frame; RESERVE is for the other fields. An append holds one
 * operation or up to MESSAGE_BYTES_MAX. A piece of an image holds at least one record, and a token's record holds a
 * result. */
#define RESERVE (64 * 1024)
_Static_assert(KV_TXN_BYTES_MAX + KV_TOKEN_BYTES_MAX + RESERVE <= PEER_FRAME_BYTES_MAX, "a command");
_Static_assert(KV_RESULT_BYTES_MAX + RESERVE <= PEER_FRAME_BYTES_MAX, "an answer");
_Static_assert(MESSAGE_BYTES_MAX + RESERVE <= PEER_FRAME_BYTES_MAX, "entries");
_Static_assert(
    SCAN_SLICE_BYTES + KV_RESULT_BYTES_MAX + RESERVE <= PEER_FRAME_BYTES_MAX, "a piece of an image");
_Static_assert(KV_LARGE_RESULT_BYTES_MAX + RESERVE <= PEER_FRAME_BYTES_TAKEN, "large values");
/* The largest write must fit into the sum of all that a leader may have proposed and not yet applied. */
_Static_assert(
    KV_LARGE_TXN_BYTES_MAX + KV_TOKEN_BYTES_MAX + RESERVE <= UNCOMMITTED_BYTES_DEFAULT, "a proposal");

/* Notes which part is damaged, and passes the error on. The first call wins: it is closest to the cause. */
static enum err say_damaged(const struct replica *r, enum replica_part part, enum err e)
{
	if (e == ERR_DAMAGED && r->env.damaged != NULL && *r->env.damaged == PART_NONE)
		*r->env.damaged = part;
	return e;
}

/* Reads the members from the state, which knows them as of its applied index even if the log was compacted (M5). For
 * a quarantined state, only configurations that the log no longer holds are taken from it. */
static enum err read_logged_members(
    const struct replica *r, const struct wal_found *found, struct entries *configs, uint64_t *index)
{
	struct entry known = { .type = ENTRY_CONFIG };
	struct buf members = { 0 };
	/* An empty state has no members. A node without a cluster may also be serving reads from it. */
	enum err e =
	    r->meta.applied_index == 0 ? ERR_NOT_FOUND : state_read_members(r, &known.pos.index, &members);

	*index = r->quarantined != NULL ? found->base.index : r->meta.applied_index;
	if (e == ERR_OK && known.pos.index <= *index) {
		/* Later ones may have left the log since the state was last written, so this is only a guess. */
		if (r->meta.applied_index < *index)
			known.pos.index = 0;
		known.data = blob_new(buf_bytes(&members));
		entries_add(configs, &known);
		blob_unref(known.data);
	}
	buf_free(&members);
	return e == ERR_NOT_FOUND ? ERR_OK : say_damaged(r, PART_STATE, e);
}

/* Reads what raft keeps in memory: the configurations and the entries that are not applied yet. A quarantined state
 * gets no entries applied, so it needs none. */
static enum err read_log(
    struct replica *r, const struct wal_found *found, struct entries *configs, struct entries *tail)
{
	uint64_t next = r->meta.applied_index + 1, known;
	enum err e = read_logged_members(r, found, configs, &known);

	for (size_t i = 0; e == ERR_OK && i < found->config_count; i++) {
		struct entries one = { 0 };

		/* The state has these already. */
		if (found->configs[i] <= known)
			continue;
		e = wal_read(r->wal, found->configs[i], 1, &one);
		if (e == ERR_OK)
			entries_add(configs, &one.data[0]);
		entries_free(&one);
	}
	/* The log was compacted and the state is lost. The founding members are a guess: somebody to connect to. */
	if (e == ERR_OK && configs->count == 0)
		entries_add(configs, &(struct entry){ { 0, 0 }, 0, ENTRY_CONFIG, r->identity.founding });
	while (e == ERR_OK && r->quarantined == NULL && next <= found->last.index) {
		size_t before = tail->count;

		e = wal_read(r->wal, next, TAIL_READ_BYTES, tail);
		next += tail->count - before;
	}
	return e;
}

static uint64_t term_found(const struct wal_found *found, uint64_t index)
{
	uint64_t term = index == found->base.index ? found->base.term : 0;

	for (size_t i = 0; i < found->term_count && found->terms[i].first <= index; i++)
		term = found->terms[i].term;
	return term;
}

/* Does the log contain the last entry that the state has applied? */
static bool is_agreed(const struct replica *r, const struct wal_found *found)
{
	uint64_t index = r->meta.applied_index;

	return index >= found->base.index && index <= found->last.index &&
	       term_found(found, index) == r->meta.applied_term;
}

static enum err check_agreement(const struct replica *r, const struct wal_found *found)
{
	uint64_t index = r->meta.applied_index, term = r->meta.applied_term;

	if (is_agreed(r, found))
		return ERR_OK;
	/* If the log begins after the state's end, entries are missing that only the state had. Otherwise the log has
	 * lost entries that it had confirmed as durable. */
	(void)say_damaged(r, index < found->base.index ? PART_STATE : PART_LOG, ERR_DAMAGED);
	log_errorx("the log does not contain the last entry that the state has applied applied=%" PRIu64
		   ".%" PRIu64 " log=%" PRIu64 ".%" PRIu64 "-%" PRIu64 ".%" PRIu64,
	    term, index, found->base.term, found->base.index, found->last.term, found->last.index);
	return ERR_DAMAGED;
}

static size_t or_default(size_t given, size_t otherwise)
{
	return given != 0 ? given : otherwise;
}

static enum err start_raft(struct replica *r, const struct wal_found *found)
{
	struct raft_options o = {
		.self = r->identity.incarnation,
		.start = r->identity.start,
		.election = r->o.election,
		.heartbeat = r->o.heartbeat,
		.message_bytes_max = or_default(r->o.message_bytes_max, MESSAGE_BYTES_MAX),
		.window_bytes_max = or_default(r->o.window_bytes_max, WINDOW_BYTES_MAX),
		.uncommitted_bytes_max = r->o.uncommitted_bytes_max,
		.cache_bytes = r->o.cache_bytes,
		.prompt = r->o.prompt,
		.seed = r->env.seed,
	};
	struct raft_run *runs = xreallocarray(NULL, found->term_count, sizeof(*runs));
	struct entries configs = { 0 }, tail = { 0 };
	struct raft_start s = {
		.hard = found->hard,
		.base = found->base,
		.last = found->last,
		.last_time_ms = found->last_time_ms > r->meta.time_ms ? found->last_time_ms : r->meta.time_ms,
		.runs = runs,
		.run_count = found->term_count,
		.applied = r->quarantined != NULL ? found->base.index : r->meta.applied_index,
		.quarantined = r->quarantined != NULL,
		.configs = &configs,
		.tail = &tail,
	};
	enum err e = ERR_OK;

	for (size_t i = 0; i < found->term_count; i++)
		runs[i] = (struct raft_run){ found->terms[i].term, found->terms[i].first };
	if (r->quarantined == NULL)
		e = check_agreement(r, found);
	if (e == ERR_OK && (e = read_log(r, found, &configs, &tail)) == ERR_OK &&
	    (e = level_check_log(r, &configs)) == ERR_OK)
		e = raft_new(&r->raft, &o, &s, r->now);
	if (e == ERR_OK) {
		if (formation_state(r) != FORMATION_REMOVED)
			formation_move(r, FORMATION_MEMBER, NULL);
		/* Before the first turn: until it is told, raft believes that there is enough space. */
		raft_set_space(r->raft, space_of(r)->left, r->now);
		raft_started(r->raft, r->now);
		gauges_opened(r);
		lag_open(r);
		gate_foresee_founding(r);
		r->submitted = s.applied;
		request_applied(r, r->meta.applied_term);
		r->opened_at = (struct raft_pos){ s.hard.term, s.last.index };
		/* A crash can leave files from before the log's beginning. */
		segments_want_sweep(r);
		state_want_checkpoint(r);
		r->hello_due = r->peers_due = true;
		log_info("opened the log term=%" PRIu64 " last=%" PRIu64 ".%" PRIu64 " applied=%" PRIu64,
		    s.hard.term, s.last.term, s.last.index, s.applied);
	}
	entries_free(&configs);
	entries_free(&tail);
	free(runs);
	return e;
}

/* A crash interrupted the installation of an image: the new state is in use, but the log is still the old one. That
 * log ends before the state, or comes from another leader. It restarts after the image. */
static enum err finish_install(struct replica *r, struct wal_found *found)
{
	struct raft_pos base = { r->meta.applied_term, r->meta.applied_index };
	struct raft_hard hard = found->hard;
	enum err e;

	log_warnx("the log ends before the snapshot that this node received; restarting the log at the "
		  "snapshot base=%" PRIu64 ".%" PRIu64 " log=%" PRIu64 ".%" PRIu64,
	    base.term, base.index, found->last.term, found->last.index);
	if ((e = wal_reset(r->wal, base, r->meta.time_ms, hard)) != ERR_OK)
		return e;
	wal_found_free(found);
	*found =
	    (struct wal_found){ .hard = hard, .base = base, .last = base, .last_time_ms = r->meta.time_ms };
	return ERR_OK;
}

static void on_log_read(void *arg, uint64_t done, uint64_t total)
{
	struct replica *r = arg;

	if (r->env.progress != NULL)
		r->env.progress(r->env.arg, "reading the log", done, total);
}

/* The damaged state was replaced by an empty one. It is quarantined until an image has arrived. */
static enum err set_state_lost(struct replica *r)
{
	enum err e;

	if (r->o.state_lost == NULL)
		return ERR_OK;
	if ((e = marks_quarantine_now(r, r->o.state_lost)) == ERR_OK)
		agreement_open(r);
	return e;
}

static enum err open_log(struct replica *r)
{
	struct wal_found found = { 0 };
	struct wal_options o;
	enum err e;

	if (r->identity.phase == IDENTITY_UNFORMED) {
		if (r->meta.applied_index == 0)
			return ERR_OK;
		log_errorx(
		    "the data directory has a state, but its identity file names no cluster applied=%" PRIu64,
		    r->meta.applied_index);
		return say_damaged(r, PART_IDENTITY, ERR_DAMAGED);
	}
	/* A crash has interrupted the creation of the log (datadir/identity.h). */
	if (r->identity.phase == IDENTITY_FORMING && (e = log_make(r, &r->identity)) != ERR_OK)
		return e;
	o = log_options(r, &r->identity);
	o.progress = on_log_read;
	o.progress_arg = r;
	if ((e = wal_open(&r->wal, &o, &found)) == ERR_NOT_FOUND) {
		log_errorx("the log is missing");
		e = ERR_DAMAGED;
	}
	if (e == ERR_OK)
		e = set_state_lost(r);
	/* Only a state that came by an image may be ahead of the log. For any other this is damage, which
	 * start_raft() reports. So it is for an image that the log has left behind. */
	if (e == ERR_OK && marks_read(r).is_image && !is_agreed(r, &found) &&
	    r->meta.applied_index >= found.base.index)
		e = finish_install(r, &found);
	if (e == ERR_OK)
		e = start_raft(r, &found);
	wal_found_free(&found);
	return e;
}

static enum err open_state(struct replica *r)
{
	enum err e = state_open(r);

	if (e != ERR_OK)
		return e;
	gate_take_principals(r, state_copy_principals(r));
	token_clock_reset(r);
	agreement_open(r);
	return level_check_state(r, r->meta.level);
}

static enum err open_identity(struct replica *r)
{
	enum err e = r->o.peer_urls[0] != '\0' ? identity_rename(r->env.disk, r->o.id) : ERR_OK;

	return e != ERR_OK ? e : identity_open(&r->identity, r->env.disk, r->o.id);
}

enum err start_open(struct replica *r)
{
	const struct instant began = lane_now(r);
	enum err e = say_damaged(r, PART_IDENTITY, open_identity(r));

	slow_disk_note_sync(r, instant_between(began, lane_now(r)));
	r->next_number = (r->identity.start << RUN_NUMBER_BITS) + 1;
	if (e != ERR_OK || (e = say_damaged(r, PART_STATE, open_state(r))) != ERR_OK)
		return e;
	if (r->identity.phase == IDENTITY_REMOVED)
		removal_note(r, 0);
	if ((e = formation_open(r)) != ERR_OK || (e = say_damaged(r, PART_LOG, open_log(r))) != ERR_OK)
		return e;
	r->parent = parent_note_read(r->env.disk, r->identity.cluster);
	return (e = late_call_open(r)) != ERR_OK ? e : lost_writes_open(r);
}

void start_formed(struct replica *r)
{
	struct wal_found found;
	enum err e;

	if (!formation_take_log(r, &found))
		return;
	visit_end(r);
	if ((e = start_raft(r, &found)) != ERR_OK)
		fail_by(r, e, "the new log");
	else
		formation_over(r);
	wal_found_free(&found);
}
