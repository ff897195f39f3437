#include "worker/replica/members/priority.h"

#include <inttypes.h>
#include <sys/param.h>

#include "common/report/log.h"
#include "worker/replica/base/nodes.h"
#include "worker/replica/base/read_barrier.h"
#include "worker/replica/base/space.h"
#include "worker/replica/requests/admin/transfer.h"

#define FAILURES_MAX 6 /* by then the pause is at its longest */
/* A leader that loses its place this soon after a request for a transfer has not failed. */
#define TRANSFER_ELECTIONS 2

struct priority {
	unsigned failures;
	bool
	    has_asked; /* which counts as one more failure, until a leader of this node's priority is elected */
	uint64_t claim; /* the number of that request */
	bool has_led; /* when the leader last changed */
	bool has_renounced;
	uint64_t term; /* in which it outranks the leader; 0: it does not */
	struct instant healthy_since;
	/* Asked once in each election timeout. It proves that the node reaches the leader, stores its entries and applies them. */
	struct read_barrier probe;
};

void priority_init(struct replica *r)
{
	r->priority = xcalloc(1, sizeof(*r->priority));
}

void priority_renounce(struct replica *r)
{
	r->priority->has_renounced = true;
	wake_parts(r, WAKE_ALL);
}

/* ---- the other voters ---- */

/* NULL unless that node has told its priority, and its frames arrive. */
static const struct node *find_heard_node(const struct replica *r, uint64_t incarnation)
{
	const struct node *n = node_find(r, incarnation);

	return n != NULL && n->connected && n->zone != NULL ? n : NULL;
}

static void pass_priorities_on(struct replica *r)
{
	const struct raft_config *c = raft_config(r->raft);
	struct raft_priority list[RAFT_MEMBERS_MAX];
	size_t count = 0;

	for (size_t i = 0; i < c->count; i++) {
		const struct node *n = find_heard_node(r, c->members[i]);

		if (n != NULL)
			list[count++] = (struct raft_priority){ c->members[i], n->priority };
	}
	raft_set_priorities(r->raft, r->o.priority, list, count);
}

static bool outranks_leader(const struct replica *r)
{
	const struct node *leader = find_heard_node(r, raft_view(r->raft).leader);

	return leader != NULL && leader->priority < r->o.priority && !r->priority->has_renounced &&
	       voter_set_has(&raft_config(r->raft)->quorum.incoming, r->identity.incarnation);
}

static int count_better_voters(const struct replica *r)
{
	const struct voter_set *voters = &raft_config(r->raft)->quorum.incoming;
	int count = 0;

	for (size_t i = 0; i < voters->count; i++) {
		const struct node *n = find_heard_node(r, voters->ids[i]);

		count += n != NULL && n->priority > r->o.priority;
	}
	return count;
}

/* ---- this node ---- */

static enum quorum_vote vote_by_connections(void *arg, uint64_t id)
{
	const struct replica *r = arg;
	const struct node *n = find_heard_node(r, id);

	return id == r->identity.incarnation || (n != NULL && n->reachable) ? VOTE_YES : VOTE_NO;
}

static bool is_fit_to_lead(struct replica *r)
{
	const struct raft_config *c = raft_config(r->raft);

	if (r->quarantined != NULL || r->disputed != 0 || space_of(r)->left != RAFT_SPACE_ENOUGH ||
	    raft_disk(r->raft, r->now) != RAFT_DISK_WORKS)
		return false;
	return c == raft_config_committed(r->raft) && c->quorum.outgoing.count == 0 &&
	       quorum_decide(&c->quorum, vote_by_connections, r) == QUORUM_WON;
}

/* A better voter may be unhealthy for good, and only it knows. So it merely gets a head start. */
static struct span pause_before_asking(const struct replica *r)
{
	const struct priority *p = r->priority;
	const int delays = MIN(1 << (p->failures + p->has_asked), PRIORITY_DELAYS_MAX);

	return span_times(r->o.priority_delay, delays + count_better_voters(r));
}

static void double_pause(struct priority *p)
{
	p->failures = MIN(p->failures + 1, FAILURES_MAX);
}

static void claim_leadership(struct replica *r)
{
	const struct raft_config *c = raft_config(r->raft);
	struct priority *p = r->priority;
	struct buf unreached = { 0 };

	log_info("requesting leadership, because this node's priority is higher than the leader's "
		 "priority=%u healthy=%" PRId64 "s",
	    r->o.priority, span_to_ms(instant_between(p->healthy_since, r->now)) / 1000);
	for (size_t i = 0; i < c->count; i++)
		if (vote_by_connections(r, c->members[i]) == VOTE_NO)
			wire_put_u64(&unreached, c->members[i]);
	p->claim = transfer_claim(r, buf_bytes(&unreached));
	buf_free(&unreached);
	if (p->has_asked)
		double_pause(p);
	p->has_asked = true;
	p->healthy_since = r->now;
}

void priority_turn(struct replica *r)
{
	struct priority *p = r->priority;
	const uint64_t term_before = p->term;

	p->term = takes_part(r) && outranks_leader(r) ? raft_view(r->raft).term : 0;
	if (r->raft != NULL)
		pass_priorities_on(r);
	/* A refusal has stopped no write. */
	if (r->refused_number == p->claim)
		p->has_asked = false;
	if (p->term == 0)
		return;
	if (p->term != term_before || !is_fit_to_lead(r))
		p->healthy_since = r->now;
	if (p->term == term_before && !instant_passed(priority_deadline(r), r->now))
		return;
	if (!read_barrier_is_passed(r, &p->probe))
		p->healthy_since = r->now;
	if (instant_passed(instant_add(p->healthy_since, pause_before_asking(r)), r->now))
		claim_leadership(r);
	read_barrier_ask(r, &p->probe);
}

void priority_leader_changed(struct replica *r)
{
	struct priority *p = r->priority;
	const struct span longest = span_times(r->o.priority_delay, PRIORITY_DELAYS_MAX);
	const struct instant excused =
	    instant_add(r->transfer_asked, span_times(r->o.election, TRANSFER_ELECTIONS));

	if (p->has_led && instant_passed(instant_add(r->led_since, longest), r->now))
		p->failures = 0;
	else if (p->has_led && instant_passed(excused, r->now))
		double_pause(p);
	p->has_led = leads(r);
	if (raft_view(r->raft).leader != 0 && !outranks_leader(r))
		p->has_asked = false;
}

void priority_read_done(struct replica *r, const struct raft_read_done *done)
{
	read_barrier_take(&r->priority->probe, done);
}

struct instant priority_deadline(const struct replica *r)
{
	return priority_is_waiting(r) ? instant_add(r->priority->probe.asked, r->o.election) : INSTANT_NEVER;
}

bool priority_is_waiting(const struct replica *r)
{
	return r->priority->term != 0;
}
