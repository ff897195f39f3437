#include "worker/replica/members/takeover.h"

#include <stdlib.h>
#include <string.h>
#include <sysexits.h>

#include "common/report/log.h"
#include "worker/replica/base/nodes.h"
#include "worker/replica/base/takeover_proof.h"
#include "worker/replica/members/formation.h"
#include "worker/replica/members/old_peers.h"
#include "worker/replica/members/outage.h"

#define REPORT_COUNTS span_ms(1000)
/* A node waits this long for the reports of all members before it locks etcd out, because any of them may bring a doubt. */
#define LISTEN span_ms(700)

static void send_report(struct replica *r, uint64_t to, const struct peer_takeover *m)
{
	wire_put_u8(&r->frame, PEER_TAKEOVER);
	peer_takeover_put(&r->frame, m);
	send_frame(r, to);
}

static const char *describe_doubt(enum takeover_doubt doubt, const struct peer_takeover *m)
{
	if (doubt == TAKEOVER_PUT_BACK)
		return "has voted for later data of this member than its directory has now. Restart the "
		       "migration, and start this member last";
	if (doubt == TAKEOVER_ETCD_WENT_ON)
		return "has taken over without entries that etcd has committed here. The two have diverged, "
		       "and only one can be kept";
	if (doubt == TAKEOVER_NO_IMPORT)
		return "belongs to a cluster that began empty, and has imported no etcd data. Stop its "
		       "nodes, and check their --data-dir";
	if (doubt == TAKEOVER_RESTORED)
		return "belongs to the cluster from whose snapshot this directory was restored, in which "
		       "this member has already been bootstrapped. For a restore, stop all members first, "
		       "and restore the snapshot on that member too";
	if (m->formed)
		return doubt == TAKEOVER_KEYS_DIFFER
			   ? "has taken over with other keys or values at the same revision. Either this "
			     "member is corrupt or the running cluster is, so keep etcd's files on all "
			     "members until you know which"
			   : "has taken over with a revision that contradicts this member's. One of the two "
			     "lacks writes, so keep etcd's files on all members";
	return doubt == TAKEOVER_KEYS_DIFFER
		   ? "has other keys or values at the same revision, so etcd's data is corrupt on one of the "
		     "two. Start etcd again on both, compare the members with etcdctl endpoint hashkv "
		     "--cluster, and replace the one that differs"
		   : "has a revision that contradicts this member's, so etcd has missed a write on one of "
		     "the "
		     "two. Start etcd again on both, compare the members with etcdctl endpoint hashkv "
		     "--cluster, and replace the one that differs";
}

/* A node that has locked etcd out goes on, because no other program would start there. */
static void act_on_doubt(
    struct replica *r, const struct node *n, enum takeover_doubt doubt, const struct peer_takeover *m)
{
	struct takeover *t = r->o.initial.takeover;
	struct buf cause = { 0 };
	char *why;

	buf_printf(&cause, "%s %s. ", n->id, describe_doubt(doubt, m));
	proof_describe_sides(t, m, &cause);
	why = xasprintf("cannot migrate from etcd: %s; docs/move/FROM-ETCD.md has the steps; nothing of "
			"etcd's was changed",
	    buf_text(&cause));
	if (!t->own.locked)
		fail_with(r, EX_CONFIG, why);
	else if (!t->has_warned)
		log_warnx("etcd is already locked out, so the migration continues despite this problem: %s",
		    buf_text(&cause));
	t->has_warned = true;
	buf_free(&cause);
	free(why);
}

bool takeover_make_answer(const struct replica *r, struct peer_takeover *out, struct buf *origin)
{
	const struct takeover *t = r->o.initial.takeover;

	if (!takes_part(r) || r->meta.applied_index == 0 || r->quarantined != NULL)
		return false;
	kv_origin_put(origin, &r->meta.origin);
	*out = (struct peer_takeover){ raft_config(r->raft)->cluster_id,
		replica_member_id(r, r->identity.incarnation), .formed = 1,
		.leaderless = raft_view(r->raft).leader == 0,
		.outline = t != NULL ? buf_bytes(&t->source) : r->o.initial.etcd_source,
		.own_cluster = r->identity.cluster, .moved = r->meta.moved, .origin = buf_bytes(origin) };
	return true;
}

/* The asker locks etcd out when it gets an answer. So a node is silent until its state tells where it came from. */
static void answer_report(struct replica *r, uint64_t from)
{
	struct peer_takeover answer;
	struct buf origin = { 0 };

	formation_dial_back(r, from);
	if (takeover_make_answer(r, &answer, &origin))
		send_report(r, from, &answer);
	buf_free(&origin);
}

/* After etcd's --force-new-cluster, such a member may have higher terms and older data. */
static bool is_removed_by_etcd(const struct takeover *t, const struct peer_takeover *m)
{
	for (struct reader ids = reader_of(t->removed); ids.left > 0;)
		if (wire_get_u64(&ids) == m->member)
			return true;
	return false;
}

static bool is_report_relevant(const struct takeover *t, const struct peer_takeover *m)
{
	return m->cluster == t->own.cluster && (m->formed || !is_removed_by_etcd(t, m));
}

void on_takeover(struct replica *r, uint64_t from, const struct peer_takeover *m)
{
	struct takeover *t = r->o.initial.takeover;
	struct node *n = node_find(r, from);
	enum takeover_doubt doubt;

	if (n == NULL)
		return;
	if (t != NULL && is_report_relevant(t, m) && (doubt = takeover_hear(t, m)) != TAKEOVER_NO_DOUBT)
		act_on_doubt(r, n, doubt, m);
	n->report = *m;
	n->report.outline = n->report.origin = (struct bytes){ NULL, 0 };
	n->report_until = instant_add(r->now, REPORT_COUNTS);
	if (!m->formed && takes_part(r))
		answer_report(r, from);
}

static bool has_report(const struct replica *r, const struct node *n)
{
	const struct takeover *t = r->o.initial.takeover;

	return n->connected && n->reachable && !instant_passed(n->report_until, r->now) &&
	       is_report_relevant(t, &n->report) && n->report.member != t->own.member;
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

static enum err decide_and_save(struct replica *r, const struct raft_member *members, size_t count)
{
	struct takeover *t = r->o.initial.takeover;
	struct peer_takeover reports[NODES_MAX];
	struct buf founders = { 0 };
	const struct node *n;
	size_t heard = 0;
	enum err e;

	for (size_t i = 0; (n = node_next(r, &i)) != NULL;)
		if (has_report(r, n) && can_take_over_with(r, n))
			reports[heard++] = n->report;
	/* A node that is too old cannot report that it has taken over already. */
	if ((t->listens_first && !founding_has_listened(r)) || old_peers_exist(r))
		return ERR_OK;
	if (t->listens_until.ns == 0)
		t->listens_until = instant_add(r->now, LISTEN);
	if ((heard + 1 < count && !instant_passed(t->listens_until, r->now)) ||
	    !takeover_decide(t, reports, heard))
		return ERR_OK;
	if (t->is_source)
		put_successors(r, members, count, &founders);
	e = t->save(t, buf_bytes(&founders));
	buf_free(&founders);
	return e;
}

/* A removed member that heard this node could stand for election, and bind votes in vain. So a stranger must report first. */
static bool is_owed_report(
    const struct replica *r, const struct node *n, const struct raft_member *members, size_t count)
{
	if (n->cluster != 0)
		return true;
	if (n->report.member != 0)
		return !is_removed_by_etcd(r->o.initial.takeover, &n->report);
	for (const struct raft_member *m = members; m < members + count; m++)
		if (node_at_member(r, m) == n || bytes_equal(m->id, bytes_text(n->id)))
			return true;
	return false;
}

void takeover_tick(struct replica *r, const struct raft_member *members, size_t count)
{
	const enum err e = r->failed ? ERR_OK : decide_and_save(r, members, count);
	const struct node *n;

	if (e != ERR_OK)
		fail_by(r, e, "writing the file that locks etcd out");
	if (r->failed)
		return;
	for (size_t i = 0; (n = node_next(r, &i)) != NULL;)
		if (n->reachable && is_owed_report(r, n, members, count))
			send_report(r, n->incarnation, &r->o.initial.takeover->own);
}

static const char *describe_etcd_place(const struct replica *r, const struct raft_member *m)
{
	const struct node *n = find_reporter(r, m);

	if (n != NULL && !can_take_over_with(r, n))
		return "needs the same version of Holdfast as this node, and a different --name";
	if (n != NULL && n->report.formed)
		return n->report.leaderless ? "has taken over, but has no leader"
					    : "has taken over, and will send a snapshot";
	if (n != NULL)
		return "is also waiting";
	if (m->listing.member_id == r->o.initial.takeover->own.vote)
		return "has the newest data, and is importing it or must be started (if it is permanently "
		       "lost, see \"If the swap fails\" in docs/move/FROM-ETCD.md)";
	return node_at_member(r, m) != NULL ? "runs Holdfast, but has not reported this cluster's data"
					    : "runs etcd or is down";
}

void takeover_describe_wait(
    const struct replica *r, const struct raft_member *members, size_t count, struct buf *text)
{
	const struct takeover *t = r->o.initial.takeover;

	buf_append_text(text,
	    t->is_over ? "this node has locked etcd out, and is waiting for a leader to add it"
	    : t->own.locked
		? "this node has locked etcd out, and will cut over together with a quorum of etcd's members"
		: "this node waits until a majority of etcd's members runs Holdfast, and etcd can "
		  "still be started here");
	for (const struct raft_member *m = members; m < members + count; m++)
		if (m->listing.member_id != r->o.initial.member_id)
			buf_printf(text, "; %s%.*s at %.*s %s", m->id.size > 0 ? "" : "a new member",
			    (int)m->id.size, m->id.size > 0 ? (const char *)m->id.data : "",
			    (int)m->peer.size, (const char *)m->peer.data, describe_etcd_place(r, m));
	if (t->is_over && t->lacks_members)
		buf_append_text(text, ". " OUTAGE_LATE_MEMBER);
}
