#include "worker/replica/members/outage.h"

#include <stdlib.h>
#include <string.h>

#include "common/report/etcd_words.h"
#include "common/report/log.h"
#include "worker/replica/base/nodes.h"
#include "worker/replica/members/etcd_formation.h"
#include "worker/replica/members/formation.h"
#include "worker/replica/members/join.h"
#include "worker/replica/members/member_list.h"

/* How long to wait before the first warning. Starting all nodes, or an election, takes less. */
#define FIRST_WARNING span_ms(3000)
#define LOOK_AGAIN span_ms(10000)
#define TELL_AGAIN span_ms(300000)
/* A node counts as missing after this much silence. Without a leader, every node asks all others for votes about once
 * per election timeout. */
#define SILENCE span_ms(2000)

struct outage {
	struct instant since; /* INSTANT_NEVER: there is no outage */
	struct instant look_at; /* when to check again */
	struct instant told_at;
	char *told; /* the last warning of this outage; NULL: none */
};

void outage_init(struct replica *r)
{
	r->outage = xcalloc(1, sizeof(*r->outage));
	r->outage->since = r->outage->look_at = INSTANT_NEVER;
}

void outage_fini(struct replica *r)
{
	free(r->outage->told);
}

/* ---- no leader ---- */

static bool has_no_leader(const struct replica *r)
{
	struct raft_view v;

	if (!takes_part(r))
		return false;
	v = raft_view(r->raft);
	return v.leader == 0 && v.role != RAFT_LEADER;
}

static bool is_node_heard(const struct replica *r, uint64_t incarnation)
{
	const struct node *a = node_find(r, incarnation);
	struct span silence = { SILENCE.ns + 2 * r->o.election.ns };

	return incarnation == r->identity.incarnation ||
	       (a != NULL && instant_between(a->heard, r->now).ns < silence.ns);
}

static void put_node_name(struct buf *to, struct bytes id)
{
	buf_append_text(to, to->size > 0 ? ", " : "");
	buf_append(to, id);
}

/* Does an empty node of its name answer at its address? The hello of a damaged member names no cluster either. */
static bool runs_without_data(const struct replica *r, const struct raft_member *m)
{
	const struct node *n = node_at_member(r, m);

	return n != NULL && n->cluster == 0 && n->damaged_since.ns == 0 && !m->listing.unstarted &&
	       n->incarnation != m->incarnation && bytes_equal(bytes_text(n->id), m->id);
}

/* For example "no leader: 1 of 3 voters answers; missing n2, n3". */
static char *describe_missing(const struct replica *r)
{
	const struct raft_config *c = raft_config(r->raft);
	size_t voters = 0, there = 0, late = 0, empty = 0;
	struct buf missing = { 0 }, emptied = { 0 };
	struct raft_member m;
	char *text;

	for (size_t i = 0; i < c->count; i++) {
		if (!raft_config_find(c, c->members[i], &m) || (m.roles & RAFT_VOTER) == 0)
			continue;
		voters++;
		late += m.listing.unstarted && node_at_member(r, &m) != NULL;
		if (is_node_heard(r, m.incarnation))
			there++;
		else
			put_node_name(&missing, m.id);
		if (!is_node_heard(r, m.incarnation) && runs_without_data(r, &m)) {
			put_node_name(&emptied, m.id);
			empty++;
		}
	}
	if (empty > 0)
		buf_printf(&missing, " (%s %s)", buf_text(&emptied),
		    empty == 1 ? "is running but has lost its data" : "are running but have lost their data");
	text = xasprintf("no leader: %zu of %zu voters answer%s%s%s%s", there, voters, there == 1 ? "s" : "",
	    missing.size > 0 ? "; missing " : "", buf_text(&missing),
	    late > 0 ? ". " OUTAGE_LATE_MEMBER : "");
	buf_free(&emptied);
	buf_free(&missing);
	return text;
}

/* ---- no cluster ---- */

/* Does this node only wait for the nodes in its list? Other reasons are reported elsewhere. */
static bool waits_for_list(const struct replica *r)
{
	return formation_state(r) == FORMATION_LISTED && formation_needs_others(r) &&
	       formation_problem(r) == NULL && !formation_is_answered(r);
}

static bool waits_for_survivor(const struct replica *r)
{
	return formation_state(r) == FORMATION_LISTED && founding_survivor_problem(r) != NULL;
}

static char *describe_unformed(const struct replica *r)
{
	const struct member_list *list = formation_list(r);
	struct buf missing = { 0 };
	size_t count = 0;
	char *text;

	for (size_t i = 0; i < list->count; i++) {
		const struct listed_member *l = &list->nodes[i];

		if (strcmp(l->id, r->identity.id) == 0 || node_at(r, bytes_text(l->peer)) != NULL)
			continue;
		put_node_name(&missing, bytes_text(l->id));
		count++;
	}
	if (count == 0)
		text = xstrdup(etcd_words_printf(
		    "the cluster has not formed yet, although all nodes in [cluster] members respond")
			.text);
	else
		text = xasprintf("the cluster has not formed yet: %s %s not respond", buf_text(&missing),
		    count == 1 ? "does" : "do");
	buf_free(&missing);
	return text;
}

char *outage_describe_wait(const struct replica *r)
{
	if (formation_state(r) == FORMATION_ETCD)
		return etcd_formation_describe_wait(r);
	if (formation_state(r) == FORMATION_JOINING)
		return join_describe_wait(r);
	if (waits_for_survivor(r))
		return xstrdup(founding_survivor_problem(r));
	return waits_for_list(r) ? describe_unformed(r) : NULL;
}

/* ---- warnings ---- */

static bool is_out(const struct replica *r)
{
	const enum formation_state state = formation_state(r);

	return state == FORMATION_JOINING || state == FORMATION_ETCD || waits_for_list(r) ||
	       waits_for_survivor(r) || has_no_leader(r);
}

static void begin_outage(struct replica *r)
{
	struct span timeout = { FIRST_WARNING.ns + 2 * r->o.election.ns };

	r->outage->since = r->now;
	r->outage->look_at = instant_add(r->now, timeout);
}

static void end_outage(struct replica *r)
{
	free(r->outage->told);
	*r->outage = (struct outage){ .since = INSTANT_NEVER, .look_at = INSTANT_NEVER };
}

/* Takes the text. Logs it if it is new, or if the last warning was a while ago. */
static void warn_once(struct replica *r, char *text)
{
	struct outage *o = r->outage;

	if (o->told != NULL && strcmp(o->told, text) == 0 &&
	    instant_between(o->told_at, r->now).ns < TELL_AGAIN.ns) {
		free(text);
		return;
	}
	log_warnx("%s", text);
	free(o->told);
	o->told = text;
	o->told_at = r->now;
}

void outage_heard(struct replica *r, uint64_t incarnation)
{
	struct node *a;

	if (r->outage->since.ns != INSTANT_NEVER.ns && (a = node_find(r, incarnation)) != NULL)
		a->heard = r->now;
}

void outage_tick(struct replica *r)
{
	struct outage *o = r->outage;

	if (!is_out(r)) {
		if (o->since.ns != INSTANT_NEVER.ns)
			end_outage(r);
		return;
	}
	if (o->since.ns == INSTANT_NEVER.ns)
		begin_outage(r);
	if (!instant_passed(o->look_at, r->now))
		return;
	o->look_at = instant_add(r->now, LOOK_AGAIN);
	warn_once(r, has_no_leader(r) ? describe_missing(r) : outage_describe_wait(r));
}

struct instant outage_deadline(const struct replica *r)
{
	return r->outage->look_at;
}
