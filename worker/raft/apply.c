#include "worker/raft/apply.h"

#include <assert.h>

#include "worker/raft/configs.h"
#include "worker/raft/outbox.h"
#include "worker/raft/standstill.h"

/* Hands committed entries to the state machine, and drops applied ones from memory. */

#define READY_ENTRIES 4096
#define READY_BYTES (4 * 1024 * 1024)
/* A follower keeps only this fraction of its cache, and so does a leader whose members have all entries. The memory that
 * they free serves new entries while it is still in the processor's cache. */
#define IDLE_CACHE_PART 64

static uint64_t lesser_index(uint64_t a, uint64_t b)
{
	return a < b ? a : b;
}

static void hand_out(struct raft *r, const struct entry *e)
{
	if (e->type == ENTRY_WRITE)
		standstill_note_write(r);
	entries_add(&r->to_apply, e);
	raft_log_set_applied(&r->log, e->pos.index);
}

/* Hands out what was read from disk. The entries may be outdated: an image may have been installed in the meantime. */
static void hand_out_fetched(struct raft *r, uint64_t to)
{
	for (size_t i = 0; i < r->fetched.count; i++) {
		const struct entry *e = &r->fetched.data[i];

		if (e->pos.index == r->log.applied + 1 && e->pos.index <= to &&
		    raft_log_matches(&r->log, e->pos))
			hand_out(r, e);
	}
	entries_free(&r->fetched);
}

/* A quarantined node has dropped entries from memory that it did not apply. After an image, it reads them from disk
 * again. It reads the next ones only when the last ones have been applied, so that memory never holds more than one
 * message's worth. */
static void fetch_own(struct raft *r)
{
	if (r->fetching || r->state_at < r->log.applied)
		return;
	r->fetching = true;
	ask_fetch(r, r->o.self, r->log.applied + 1);
}

void take_fetched(struct raft *r, const struct entries *entries)
{
	r->fetching = false;
	for (size_t i = 0; i < entries->count; i++)
		entries_add(&r->fetched, &entries->data[i]);
}

/* Drops only what can be read again: durable entries that the state contains. A quarantined state doesn't need them. */
static void drop_applied(struct raft *r)
{
	uint64_t index = r->quarantined ? r->log.commit : lesser_index(r->state_at, r->log.applied);

	index = lesser_index(index, r->log.durable);
	raft_log_trim(&r->log, index, r->o.cache_bytes);
	for (size_t i = 0; r->role == RAFT_LEADER && i < r->peer_count; i++)
		index = lesser_index(index, r->peers[i].match);
	raft_log_trim(&r->log, index, r->o.cache_bytes / IDLE_CACHE_PART);
}

/*
 * Hands out entries that are committed and also durable on this node, so that the state never runs ahead of this
 * node's own log (D7). The node's current term must be durable as well. All leaders of this term and later ones have
 * these entries, so after a restart the node can't follow a leader that lacks an entry which its state contains.
 */
void gather_committed(struct raft *r, struct raft_ready *rd)
{
	uint64_t to = lesser_index(r->log.commit, r->log.durable);
	size_t bytes = 0;

	if (r->quarantined)
		drop_applied(r);
	if (r->quarantined || r->ticket_durable < r->apply_ticket)
		return;
	hand_out_fetched(r, to);
	while (r->log.applied < to && r->log.applied + 1 >= r->log.first &&
	       r->to_apply.count < READY_ENTRIES && bytes < READY_BYTES) {
		const struct entry *e = raft_log_at(&r->log, r->log.applied + 1);

		hand_out(r, e);
		bytes += entry_bytes(e);
	}
	/* The rest isn't in memory; ask for it once everything before it has been handed out. */
	if (r->log.applied < to && r->log.applied + 1 < r->log.first)
		fetch_own(r);
	rd->committed = r->to_apply.data;
	rd->committed_count = r->to_apply.count;
}

void raft_applied(struct raft *r, uint64_t index)
{
	r->state_at = index;
	drop_applied(r);
	forget_configs(r, lesser_index(index, r->log.applied));
}
