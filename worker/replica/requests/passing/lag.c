#include "worker/replica/requests/passing/lag.h"

#include <inttypes.h>
#include <sys/param.h>

#include "common/report/log.h"
#include "worker/replica/base/nodes.h"
#include "worker/replica/base/read_barrier.h"
#include "worker/replica/base/slow_disk.h"
#include "worker/replica/base/space.h"
#include "worker/replica/requests/attempt.h"

#define ASK_MS 100 /* between two questions of a full node */
#define LASTING_ELECTIONS 2
#define STUCK_ELECTIONS 20

/* This follower's progress under the leader of one term. */
struct headway {
	uint64_t term;
	uint64_t commit; /* the highest that the leader has named */
	uint64_t reached; /* applied here, and the leader knows that this node has it */
	struct instant heard; /* the last heartbeat */
	struct span stalled;
	bool is_stuck;
};

struct lag_watch {
	enum lag lag;
	struct instant since;
	uint64_t goal; /* the lag ends when the state has this index; 0: none is known */
	struct read_barrier barrier;
	uint64_t asked_leader;
	struct headway headway;
};

void lag_init(struct replica *r)
{
	r->lag = xcalloc(1, sizeof(*r->lag));
}

static void begin_lag(struct replica *r, enum lag lag)
{
	if (r->lag->lag == LAG_NONE)
		r->lag->since = r->now;
	r->lag->lag = lag;
}

/* A learner gets its vote when it has caught up. So a state in which this node is a voter was current once. */
void lag_open(struct replica *r)
{
	if (r->meta.applied_index == 0 ||
	    !quorum_has(&raft_config_committed(r->raft)->quorum, r->identity.incarnation))
		begin_lag(r, LAG_NEW);
}

enum lag lag_now(const struct replica *r)
{
	return r->lag->lag;
}

enum lag lag_lasting(const struct replica *r)
{
	struct instant lasts = instant_add(r->lag->since, span_times(r->o.election, LASTING_ELECTIONS));

	return instant_passed(lasts, r->now) ? r->lag->lag : LAG_NONE;
}

static bool is_disk_full(const struct replica *r)
{
	return space_of(r)->left != RAFT_SPACE_ENOUGH;
}

bool lag_blocks(const struct replica *r, uint64_t index)
{
	return is_disk_full(r) &&
	       index > (space_of(r)->is_paused ? r->submitted : raft_view(r->raft).last.index);
}

static struct headway *update_headway(struct replica *r, uint64_t commit)
{
	struct headway *h = &r->lag->headway;
	uint64_t term = raft_view(r->raft).term;

	if (h->term != term)
		*h = (struct headway){ .term = term, .heard = r->now };
	h->commit = MAX(h->commit, commit);
	return h;
}

static bool has_stalled_too_long(const struct replica *r, struct span stalled)
{
	struct span usual = { MAX(span_times(r->o.election, STUCK_ELECTIONS).ns, r->o.request.ns) };

	return stalled.ns >= usual.ns && stalled.ns >= usual.ns + slow_disk_extension(r, usual).ns;
}

/* It has done all that it was given. A leader sends one image at a time, so this can last. */
static bool awaits_its_turn(const struct replica *r)
{
	struct raft_view v = raft_view(r->raft);

	return v.commit < r->lag->headway.commit && v.commit == r->meta.applied_index &&
	       v.durable == v.last.index;
}

/* An append names the leader's commit index, but a heartbeat only as much of it as this node has acknowledged (C4). A leader
 * whose probe gets no answer sends no more appends, so a node that cannot reach it must assume that it misses some. */
void lag_note_heartbeat(struct replica *r, uint64_t commit, bool receives_image)
{
	struct headway *h = update_headway(r, commit);
	const struct node *leader = node_find(r, raft_view(r->raft).leader);
	uint64_t reached = MIN(commit, r->meta.applied_index);
	bool passes_on = r->quarantined != NULL || lag_is_on(r);
	bool is_behind = reached < h->commit && !receives_image && !passes_on && !awaits_its_turn(r);

	if (reached > h->reached || (!is_behind && leader != NULL && leader->reachable)) {
		h->stalled = span_ms(0);
		h->is_stuck = false;
	} else {
		/* A pause of this process, or a time without a leader, is no evidence. */
		h->stalled.ns += MIN(instant_between(h->heard, r->now).ns, r->o.election.ns);
	}
	h->reached = MAX(h->reached, reached);
	h->heard = r->now;
	if (h->is_stuck || !has_stalled_too_long(r, h->stalled))
		return;
	h->is_stuck = true;
	log_warnx("this node is in contact with the leader but makes no progress, so it is closing its "
		  "watches; check its disk and its connection to the leader applied=%" PRIu64
		  " acknowledged=%" PRIu64 " commit=%" PRIu64,
	    r->meta.applied_index, commit, h->commit);
}

bool lag_is_stuck(const struct replica *r)
{
	const struct headway *h = &r->lag->headway;

	return h->is_stuck && h->term == raft_view(r->raft).term && raft_view(r->raft).leader != 0;
}

/* Only the first commit index becomes the goal, because a goal that moved on with the leader might never be reached. */
void lag_note_commit(struct replica *r, uint64_t commit)
{
	update_headway(r, commit);
	if (r->lag->lag == LAG_NEW && r->lag->goal == 0)
		r->lag->goal = commit;
}

void lag_read_done(struct replica *r, const struct raft_read_done *done)
{
	struct lag_watch *l = r->lag;
	bool is_blocked = lag_blocks(r, done->index);

	if (is_blocked && l->lag == LAG_NONE)
		attempt_all(r, STAGE_APPLIED, STAGE_NEW);
	if (is_blocked) {
		begin_lag(r, LAG_FROZEN);
		l->goal = done->index;
	}
	read_barrier_take(&l->barrier, done);
}

static bool has_reached_goal(const struct replica *r)
{
	return r->lag->goal != 0 && r->meta.applied_index >= r->lag->goal;
}

static struct instant lag_question_due(const struct replica *r)
{
	const struct lag_watch *l = r->lag;
	bool has_doubt = is_disk_full(r) && !leads(r);
	uint64_t leader =
	    has_doubt && takes_part(r) && r->quarantined == NULL ? raft_view(r->raft).leader : 0;

	if (leader == 0)
		return INSTANT_NEVER;
	if (leader != l->asked_leader)
		return r->now;
	return l->barrier.index == 0 ? read_barrier_due(r, &l->barrier)
				     : instant_add(l->barrier.asked, span_ms(ASK_MS));
}

void lag_turn(struct replica *r)
{
	struct lag_watch *l = r->lag;

	if (l->lag == LAG_NEW && leads(r))
		lag_note_commit(r, raft_view(r->raft).last.index);
	if (has_reached_goal(r)) {
		l->lag = LAG_NONE;
		l->goal = 0;
	}
	if (!instant_passed(lag_question_due(r), r->now))
		return;
	l->asked_leader = raft_view(r->raft).leader;
	read_barrier_ask(r, &l->barrier);
}

struct instant lag_deadline(const struct replica *r)
{
	return has_reached_goal(r) ? r->now : lag_question_due(r);
}

bool lag_is_on(const struct replica *r)
{
	return r->lag->lag != LAG_NONE;
}
