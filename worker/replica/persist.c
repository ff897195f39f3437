#include "worker/replica/persist.h"

#include <assert.h>
#include <stdlib.h>

#include "common/report/log.h"
#include "worker/replica/base/entry_times.h"
#include "worker/replica/base/slow_disk.h"
#include "worker/replica/base/work.h"
#include "worker/replica/apply.h"
#include "worker/replica/requests/writes/room.h"
#include "worker/replica/snapshot/image_receive.h"
#include "worker/replica/base/space.h"
#include "worker/replica/log/segments.h"
#include "worker/replica/base/peer_meter.h"

#define MARK_CLEAN_MS 50
/* The mark is synced with the next write, or after this time. An earlier sync would double those of lone writes. */
#define MARK_SYNC_MS 15000
#define SLOW_LINE_MS 60000

/* A message that promises something (a vote, an acknowledgement). It leaves when its ticket is durable. */
struct promise {
	uint64_t ticket;
	struct raft_message message;
};

struct persistence {
	uint64_t durable; /* the last durable ticket */
	struct promise *held;
	size_t held_count, held_cap;
	uint64_t given; /* the last ticket */
	bool disk_hangs; /* as the log has said */
	struct instant slow_line_at; /* the log does not call the disk slow again before then */
	struct instant clean_at; /* INSTANT_NEVER: no mark is due */
	bool is_marked; /* only the sync of the mark is due then */
	/* Used on the log lane only: */
	bool unsynced;
	uint64_t entries; /* since the last sync */
};

/* What one struct raft_ready wants to be durable. */
struct persist_work {
	struct work work;
	uint64_t ticket;
	bool hard_changed;
	struct raft_hard hard;
	/* This state replaces the one in use before the entries are appended; NULL: none. */
	struct table *install;
	bool rebase; /* and the log restarts after `base` */
	struct raft_pos base;
	uint64_t base_time_ms;
	struct entries entries;
};

struct fetch_work {
	struct work work;
	struct raft_fetch fetch;
	struct entries entries; /* what was read */
};

/* ---- on the log lane ---- */

/* Order matters, because a crash may come between any two steps. The hard state goes first: the image may belong to
 * its term. The state goes before the log: the next start recognises a log that ends before the state (start.c),
 * whereas a log that begins after the end of the state would be damage. */
static enum err run_install(struct replica *r, const struct persist_work *w)
{
	struct wal *log = r->wal;
	enum err e = ERR_OK;

	if (w->hard_changed)
		e = wal_append(log, &w->hard, NULL, 0);
	if (e != ERR_OK || (e = wal_sync(log)) != ERR_OK)
		return e;
	e = tables_adopt(r->env.tables, w->install);
	lanes_note(r, PART_STATE, "the switch to a snapshot", e);
	if (e != ERR_OK || !w->rebase)
		return e;
	return wal_reset(log, w->base, w->base_time_ms, w->hard);
}

static void meter_log_write(struct replica *r, const struct entries *written, struct instant began)
{
	struct metrics *m = r->metrics;
	uint64_t bytes = m->etcd_disk_wal_write_bytes_total->value;

	for (size_t i = 0; i < written->count; i++)
		bytes += entry_bytes(&written->data[i]);
	metric_set(m->etcd_disk_wal_write_bytes_total, bytes);
	metric_observe_span(m->etcd_disk_wal_write_duration_seconds, instant_between(began, lane_now(r)));
}

static enum err run_persist(struct replica *r, struct work *work)
{
	struct persist_work *w = (struct persist_work *)work;
	struct instant began;
	enum err e;

	r->persistence->unsynced = true;
	r->persistence->entries += w->entries.count;
	if (w->install != NULL && (e = run_install(r, w)) != ERR_OK)
		return e;
	began = lane_now(r);
	/* run_install() has written the hard state already. */
	e = wal_append(r->wal, w->hard_changed && w->install == NULL ? &w->hard : NULL, w->entries.data,
	    w->entries.count);
	if (e == ERR_OK)
		meter_log_write(r, &w->entries, began);
	return e;
}

static enum err run_fetch(struct replica *r, struct work *work)
{
	struct fetch_work *w = (struct fetch_work *)work;

	/* The log may have been compacted since raft asked. The empty result tells raft so. */
	if (w->fetch.index <= wal_base(r->wal).index)
		return ERR_OK;
	return wal_read(r->wal, w->fetch.index, w->fetch.bytes_max, &w->entries);
}

static enum err run_mark_clean(struct replica *r, struct work *work)
{
	(void)work;
	return wal_mark_clean(r->wal);
}

enum err persist_finish(struct replica *r)
{
	struct persistence *p = r->persistence;
	struct instant began = lane_now(r);
	enum err e;

	/* Fetches don't write: a turn of them needs no sync. */
	if (!p->unsynced)
		return ERR_OK;
	if ((e = wal_sync(r->wal)) != ERR_OK)
		return e;
	metric_observe_span(r->metrics->log_sync_seconds, instant_between(began, lane_now(r)));
	metric_observe_span(
	    r->metrics->etcd_disk_wal_fsync_duration_seconds, instant_between(began, lane_now(r)));
	metric_observe_count(r->metrics->log_sync_entries, p->entries);
	p->unsynced = false;
	p->entries = 0;
	return ERR_OK;
}

/* ---- on the loop ---- */

void persist_init(struct replica *r)
{
	r->persistence = xcalloc(1, sizeof(*r->persistence));
	r->persistence->clean_at = INSTANT_NEVER;
}

void persist_fini(struct replica *r)
{
	free(r->persistence->held);
}

/* Says what is stuck, if anything is, when this leader makes an offer: a pre-vote followed by TIMEOUT_NOW (E19). */
static void log_standstill(const struct replica *r)
{
	struct span waited = raft_backlog(r->raft, r->now);
	bool is_committed = raft_view(r->raft).commit > r->meta.applied_index;

	if (waited.ns > r->o.election.ns)
		log_warnx("offering leadership to another voter: an entry has waited %lld ms %s",
		    (long long)span_to_ms(waited),
		    is_committed ? "to be applied on this node" : "for a quorum to store it");
}

void send_messages(struct replica *r, const struct raft_message *messages, size_t count)
{
	for (size_t i = 0; i < count; i++) {
		if (i > 0 && messages[i].type == RAFT_TIMEOUT_NOW &&
		    messages[i - 1].type == RAFT_PREVOTE_ANSWER)
			log_standstill(r);
		peer_meter_time(r, &messages[i]);
		wire_put_u8(&r->frame, PEER_RAFT);
		raft_message_put_lending(&r->frame, &r->frame_loans, &messages[i]);
		send_frame(r, messages[i].to);
	}
}

void persist_promises(struct replica *r, const struct raft_ready *rd)
{
	struct persistence *p = r->persistence;

	assert(p->held_count == 0 || p->held[p->held_count - 1].ticket <= rd->ticket);
	/* All that it depends on is durable already. */
	if (rd->ticket <= p->durable) {
		send_messages(r, rd->promises, rd->promise_count);
		return;
	}
	if (p->held_count + rd->promise_count > p->held_cap) {
		p->held_cap = (p->held_count + rd->promise_count) * 2;
		p->held = xreallocarray(p->held, p->held_cap, sizeof(*p->held));
	}
	for (size_t i = 0; i < rd->promise_count; i++)
		p->held[p->held_count++] = (struct promise){ rd->ticket, rd->promises[i] };
}

static void release_promises(struct replica *r, uint64_t ticket)
{
	struct persistence *p = r->persistence;
	size_t sent = 0;

	/* Tickets rise, so the promises that may leave are the first ones. */
	for (; sent < p->held_count && p->held[sent].ticket <= ticket; sent++)
		send_messages(r, &p->held[sent].message, 1);
	p->held_count -= sent;
	for (size_t i = 0; i < p->held_count; i++)
		p->held[i] = p->held[i + sent];
}

static void log_disk(struct replica *r, enum raft_disk disk, struct instant since)
{
	struct persistence *p = r->persistence;
	long long ms = disk != RAFT_DISK_WORKS ? span_to_ms(instant_between(since, r->now)) : 0;

	if (disk == RAFT_DISK_HANGS && !p->disk_hangs) {
		log_warnx("the disk hangs: an fsync has not returned for %lld ms%s", ms,
		    raft_config(r->raft)->count == 1             ? ""
		    : leads(r) && !raft_is_handing_over(r->raft) ? "; no other voter has a healthier disk"
								 : "; this node will not lead until it does");
	} else if (disk != RAFT_DISK_HANGS && p->disk_hangs) {
		log_info("the disk works again");
	} else if (disk == RAFT_DISK_SLOW && instant_passed(p->slow_line_at, r->now)) {
		log_warnx("the disk is slow: an fsync takes %lld ms or more, and writes wait for it", ms);
		p->slow_line_at = instant_add(r->now, span_ms(SLOW_LINE_MS));
	}
	p->disk_hangs = disk == RAFT_DISK_HANGS;
}

/* Tells raft how long the disk has been at its sync, so that a leader can give way. The other nodes would never notice,
 * because heartbeats need no disk. Nothing is lost, because the log is complete in memory. */
static void watch_disk(struct replica *r)
{
	struct instant since = work_step_began(r->log_lane);

	if (!takes_part(r))
		return;
	raft_set_sync(r->raft, since, r->now);
	log_disk(r, raft_disk(r->raft, r->now), since);
}

static void take_persist(struct replica *r, struct work *work)
{
	struct persist_work *w = (struct persist_work *)work;

	assert(w->ticket > r->persistence->durable && w->ticket <= r->persistence->given);
	r->persistence->durable = w->ticket;
	/* Before raft hears of it: the entries that raft commits next must be applied to the new state. */
	if (w->install != NULL)
		apply_image(r);
	if (w->rebase)
		segments_want_sweep(r);
	/* Votes and acknowledgements leave only now: the sync has returned, so a crash can't undo them (§3.8). */
	raft_persisted(r->raft, w->ticket, r->now);
	release_promises(r, w->ticket);
	slow_disk_note_sync(r, span_ms(0));
	watch_disk(r);
	if (w->ticket == r->persistence->given)
		r->persistence->clean_at = instant_add(r->now, span_ms(MARK_CLEAN_MS));
	if (w->entries.count == 0)
		return;
	entry_times_durable(r, w->entries.data[w->entries.count - 1].pos.index);
	segments_note_logged(r, &w->entries);
}

static void free_persist(struct replica *r, struct work *work)
{
	(void)r;
	entries_free(&((struct persist_work *)work)->entries);
	free(work);
}

static void take_fetch(struct replica *r, struct work *work)
{
	struct fetch_work *w = (struct fetch_work *)work;

	raft_fetched(r->raft, w->fetch.peer, &w->entries);
}

static void free_fetch(struct replica *r, struct work *work)
{
	(void)r;
	entries_free(&((struct fetch_work *)work)->entries);
	free(work);
}

static void take_mark(struct replica *r, struct work *work)
{
	slow_disk_note_sync(r, instant_between(work->since, r->now));
	watch_disk(r);
}

static const struct work_kind persist_kind = { run_persist, take_persist, free_persist, PART_LOG, "the log" };
static const struct work_kind fetch_kind = { run_fetch, take_fetch, free_fetch, PART_LOG, "the log" };
static const struct work_kind clean_kind = { run_mark_clean, take_mark, work_free, PART_LOG, "the log" };

void persist_ready(struct replica *r, const struct raft_ready *rd)
{
	struct persist_work *w = xcalloc(1, sizeof(*w));

	assert(rd->ticket > r->persistence->given);
	w->work.wakes = rd->install ? WAKE_ALL : WAKE_LOG;
	w->ticket = rd->ticket;
	w->hard_changed = rd->hard_changed;
	w->hard = rd->hard;
	if (rd->install) {
		/* Only borrowed: apply_image() takes the table when it is in use on disk. */
		w->install = image_receive_table(r);
		w->rebase = rd->rebase;
		w->base = rd->base;
		w->base_time_ms = rd->base_time_ms;
	}
	for (size_t i = 0; i < rd->entry_count; i++) {
		entries_add(&w->entries, &rd->entries[i]);
		space_written(r, entry_bytes(&rd->entries[i]));
		room_note_entry(r, &rd->entries[i]);
	}
	if (rd->entry_count > 0)
		entry_times_given(r, rd->entries[0].pos.index, rd->entries[rd->entry_count - 1].pos.index);
	/* Every write postpones the mark, so a busy log doesn't get one. */
	r->persistence->given = rd->ticket;
	r->persistence->clean_at = INSTANT_NEVER;
	r->persistence->is_marked = false;
	work_submit(r->log_lane, &persist_kind, &w->work);
}

void persist_fetch(struct replica *r, const struct raft_fetch *fetch)
{
	struct fetch_work *w = xcalloc(1, sizeof(*w));

	w->fetch = *fetch;
	work_submit(r->log_lane, &fetch_kind, &w->work);
}

/* After a pause in the writes, the log notes that everything before is durable. The next start then knows that a broken
 * record before this mark is damage, not the torn end of an interrupted write. */
static void mark_clean(struct replica *r)
{
	struct persistence *p = r->persistence;

	if (!instant_passed(p->clean_at, r->now))
		return;
	p->clean_at = p->is_marked ? INSTANT_NEVER : instant_add(r->now, span_ms(MARK_SYNC_MS));
	p->is_marked = true;
	work_submit(r->log_lane, &clean_kind, xcalloc(1, sizeof(struct work)));
}

void persist_tick(struct replica *r)
{
	watch_disk(r);
	mark_clean(r);
}

struct instant persist_deadline(const struct replica *r)
{
	return r->persistence->clean_at;
}
