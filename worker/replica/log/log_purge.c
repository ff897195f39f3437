#include "worker/replica/log/log_purge.h"

#include "worker/replica/base/work.h"
#include "worker/replica/log/compaction.h"
#include "worker/replica/base/space.h"

/* A follower that lacks an entry which the leader has dropped needs an image. So a leader waits this long for them. */
#define FOLLOWERS_MS 2000
#define SPARE_MS 20 /* while the log lane uses the file for the next segment */

enum log_purge_step {
	LOG_PURGE_ROLLS,
	LOG_PURGE_AWAITS_FOLLOWERS,
	LOG_PURGE_COMPACTS,
	LOG_PURGE_REMOVES,
	LOG_PURGE_DONE,
};

struct log_purge {
	struct work work;
	bool busy; /* the work is on a lane */
	enum log_purge_step step;
	struct instant until; /* the end of a wait */
	/* These belong to the work: */
	bool is_rolled;
	uint64_t rolled; /* the index before the new segment */
	bool is_compacted; /* the log begins with that segment */
	bool has_spare; /* an old file may still wait to be used again */
};

/* ---- on the log lane ---- */

/* It rolls again if a new leader has replaced the entry before the segment, because the log cannot begin there then. */
static enum err run_log_roll(struct replica *r, struct work *w)
{
	struct log_purge *p = (struct log_purge *)w;

	p->is_compacted = p->is_rolled && wal_begins_after_roll(r->wal);
	p->is_rolled = true;
	return p->is_compacted ? ERR_OK : wal_roll(r->wal, &p->rolled);
}

/* ---- on the maintenance lane ---- */

static enum err run_log_removal(struct replica *r, struct work *w)
{
	enum err e = ERR_OK;

	for (bool more = true; e == ERR_OK && more;)
		e = wal_sweep(r->wal, false, &more);
	return e != ERR_OK ? e : wal_drop_purged_spare(r->wal, &((struct log_purge *)w)->has_spare);
}

/* ---- on the loop ---- */

struct log_purge *log_purge_new(void)
{
	return xcalloc(1, sizeof(struct log_purge));
}

bool log_purge_is_busy(const struct log_purge *p)
{
	return p->busy;
}

void log_purge_begin(struct log_purge *p)
{
	*p = (struct log_purge){ .step = LOG_PURGE_ROLLS };
}

static void finish_log_roll(struct replica *r, struct work *w)
{
	struct log_purge *p = (struct log_purge *)w;

	p->busy = false;
	p->step = p->is_compacted ? LOG_PURGE_REMOVES : LOG_PURGE_AWAITS_FOLLOWERS;
	p->until = instant_add(r->now, span_ms(p->is_compacted ? 0 : FOLLOWERS_MS));
}

static void finish_log_removal(struct replica *r, struct work *w)
{
	struct log_purge *p = (struct log_purge *)w;

	p->busy = false;
	p->step = p->has_spare ? LOG_PURGE_REMOVES : LOG_PURGE_DONE;
	p->until = instant_add(r->now, span_ms(SPARE_MS));
}

static const struct work_kind roll_kind = { run_log_roll, finish_log_roll, NULL, PART_LOG, "the log" };
static const struct work_kind removal_kind = { run_log_removal, finish_log_removal, NULL, PART_LOG,
	"the log" };

static void submit_log_purge(struct log_purge *p, struct work_lane *lane, const struct work_kind *kind)
{
	p->busy = true;
	work_submit(lane, kind, &p->work);
}

static bool has_lagging_follower(const struct replica *r, uint64_t index, bool is_full)
{
	const struct raft_config *c = raft_config(r->raft);
	struct raft_peer_view peer;

	for (size_t i = 0; leads(r) && i < c->count; i++)
		if (c->members[i] != r->identity.incarnation &&
		    raft_peer_view(r->raft, c->members[i], &peer) && peer.match < index &&
		    (!is_full || (peer.space != RAFT_SPACE_ENOUGH && !peer.needs_image)))
			return true;
	return false;
}

/* Returns why the purge fails, or NULL. */
static const char *await_followers(struct replica *r, struct log_purge *p)
{
	if (has_lagging_follower(r, p->rolled, false) && !instant_passed(p->until, r->now))
		return NULL;
	/* The deletes in the log may be its only way back. */
	if (has_lagging_follower(r, p->rolled, true))
		return "a member whose disk is full still needs the log";
	compaction_demand(r, p->rolled);
	p->step = LOG_PURGE_COMPACTS;
	return NULL;
}

uint64_t log_purge_awaited(const struct log_purge *p)
{
	return p->step == LOG_PURGE_COMPACTS ? p->rolled : 0;
}

struct purge_report log_purge_turn(struct replica *r, struct log_purge *p)
{
	struct purge_report report = { .doing = "shortening the log" };

	if (p->busy)
		return report;
	switch (p->step) {
	case LOG_PURGE_ROLLS:
		if (space_of(r)->left == RAFT_SPACE_ENOUGH)
			submit_log_purge(p, r->log_lane, &roll_kind);
		else
			report.failure = err_text(ERR_NO_SPACE);
		break;
	case LOG_PURGE_AWAITS_FOLLOWERS:
		report.failure = await_followers(r, p);
		break;
	case LOG_PURGE_COMPACTS:
		if (!compaction_is_demanded(r))
			p->step = LOG_PURGE_ROLLS;
		break;
	case LOG_PURGE_REMOVES:
		if (instant_passed(p->until, r->now))
			submit_log_purge(p, r->maintenance_lane, &removal_kind);
		break;
	case LOG_PURGE_DONE:
		report.is_done = true;
		break;
	}
	return report;
}
