#include "worker/replica/members/takeover.h"

#include <string.h>

#include "worker/replica/base/nodes.h"
#include "worker/replica/members/formation.h"

#define REPORT_COUNTS span_ms(1000)

static void send_report(struct replica *r, uint64_t to, const struct peer_takeover *m)
{
	wire_put_u8(&r->frame, PEER_TAKEOVER);
	peer_takeover_put(&r->frame, m);
	send_frame(r, to);
}

void on_takeover(struct replica *r, uint64_t from, const struct peer_takeover *m)
{
	struct node *n = node_find(r, from);

	if (n == NULL)
		return;
	n->report = *m;
	n->report_until = instant_add(r->now, REPORT_COUNTS);
	if (m->formed || !takes_part(r))
		return;
	formation_dial_back(r, from);
	send_report(r, from,
	    &(struct peer_takeover){ raft_config(r->raft)->cluster_id,
		replica_member_id(r, r->identity.incarnation), .formed = 1 });
}

static bool has_report(const struct replica *r, const struct node *n)
{
	const struct peer_takeover *own = &r->o.initial.takeover->own;

	return n->connected && n->reachable && !instant_passed(n->report_until, r->now) &&
	       n->report.cluster == own->cluster && n->report.member != own->member;
}

static const struct node *find_reporter(const struct replica *r, const struct raft_member *m)
{
	const struct node *n;

	for (size_t i = 0; (n = node_next(r, &i)) != NULL;)
		if (has_report(r, n) && n->report.member == m->listing.member_id)
			return n;
	return NULL;
}

/* The members that have not locked etcd out stay unstarted. */
static void put_successors(
    const struct replica *r, const struct raft_member *members, size_t count, struct buf *out)
{
	const struct node self = node_of_self(r);

	raft_config_begin(out, r->o.level_most);
	for (const struct raft_member *m = members; m < members + count; m++) {
		const struct node *n =
		    m->listing.member_id == r->o.initial.member_id ? &self : find_reporter(r, m);
		const struct raft_member founder =
		    n == &self || (n != NULL && n->report.locked) ? node_in_place_of(n, m) : *m;

		raft_config_put(out, r->o.level_most, &founder);
	}
}

/* etcd lets members share a name, and all have the same by default. Here the later one would replace the other. */
static bool can_take_over_with(const struct replica *r, const struct node *n)
{
	return n->report.formed || (n->level == r->o.level_most && strcmp(n->id, r->identity.id) != 0);
}

void takeover_tick(struct replica *r, const struct raft_member *members, size_t count)
{
	struct takeover *t = r->o.initial.takeover;
	struct peer_takeover reports[NODES_MAX];
	struct buf founders = { 0 };
	const struct node *n;
	size_t heard = 0;

	for (size_t i = 0; (n = node_next(r, &i)) != NULL;)
		if (has_report(r, n) && can_take_over_with(r, n))
			reports[heard++] = n->report;
	if (takeover_decide(t, reports, heard)) {
		if (t->is_source)
			put_successors(r, members, count, &founders);
		t->save(t, buf_bytes(&founders));
	}
	for (size_t i = 0; (n = node_next(r, &i)) != NULL;)
		if (n->reachable)
			send_report(r, n->incarnation, &t->own);
	buf_free(&founders);
}

static const char *describe_etcd_place(const struct replica *r, const struct raft_member *m)
{
	const struct node *n = find_reporter(r, m);

	if (n != NULL && !can_take_over_with(r, n))
		return "needs the same version of Holdfast as this node, and another --name";
	if (n != NULL)
		return n->report.formed ? "has taken over, and will send the state" : "waits too";
	if (m->listing.member_id == r->o.initial.takeover->own.vote)
		return "has the newest data, and is importing it or must be started";
	return node_at(r, m->peer) != NULL ? "runs Holdfast, but has not reported this cluster's data"
					   : "runs etcd or is down";
}

void takeover_describe_wait(
    const struct replica *r, const struct raft_member *members, size_t count, struct buf *text)
{
	buf_append_text(
	    text, r->o.initial.takeover->own.locked
		      ? "this node has locked etcd out, and takes over with a majority of its members"
		      : "this node waits until a majority of etcd's members runs Holdfast, and etcd can "
			"still be started here");
	for (const struct raft_member *m = members; m < members + count; m++)
		if (m->listing.member_id != r->o.initial.member_id)
			buf_printf(text, "; %s%.*s at %.*s %s", m->id.size > 0 ? "" : "a new member",
			    (int)m->id.size, m->id.size > 0 ? (const char *)m->id.data : "",
			    (int)m->peer.size, (const char *)m->peer.data, describe_etcd_place(r, m));
}
