#include "worker/replica/members/rollback.h"

#include <inttypes.h>
#include <stdlib.h>

#include "common/report/log.h"
#include "worker/replica/base/nodes.h"
#include "worker/replica/datadir/repair_note.h"

/* ---- on the leader ---- */

void rollback_note(struct replica *r, const struct raft_message *m)
{
	struct raft_pos accepted = { m->term, m->append_answer.index };
	struct node *a;

	if (m->type != RAFT_APPEND_ANSWER || !m->append_answer.accepted ||
	    (a = node_find(r, m->from)) == NULL || raft_pos_compare(accepted, a->accepted) <= 0)
		return;
	a->accepted = accepted;
	a->accepted_boot = a->boot;
}

/* Such a node is refused whatever its log has. kubeadm puts a copy back after a failed upgrade, and nobody would wipe it. */
static bool is_copy_of_listed(
    const struct replica *r, const struct node *known, const struct peer_hello *hello)
{
	return leads(r) && known != NULL && hello->peer_urls.size > 0 && hello->start <= known->start &&
	       hello->boot != known->boot;
}

bool rollback_has_forgotten(struct replica *r, const struct peer_hello *hello, struct peer_hello *reply)
{
	const struct node *a = node_find(r, hello->incarnation);
	struct raft_pos opened_at = { hello->opened_term, hello->opened_index };
	struct raft_view v;

	if (is_copy_of_listed(r, a, hello)) {
		raft_forgot(r->raft, hello->incarnation);
		reply->copied_boot = hello->boot;
		return true;
	}
	if (r->raft == NULL || a == NULL || hello->boot == a->accepted_boot)
		return false;
	v = raft_view(r->raft);
	/* Acknowledgements to earlier leaders prove nothing: the entries may have been overwritten since. */
	if (v.role != RAFT_LEADER || v.term != a->accepted.term ||
	    raft_pos_compare(opened_at, a->accepted) >= 0)
		return false;
	raft_forgot(r->raft, hello->incarnation);
	reply->forgot_boot = a->accepted_boot;
	reply->forgot_term = a->accepted.term;
	reply->forgot_index = a->accepted.index;
	return true;
}

/* ---- on the member ---- */

/* Reported as damage, because entries may be missing in the log; the usual repair follows. */
static void give_log_up(struct replica *r)
{
	lanes_note(r, PART_LOG, "looking up this node's acknowledged entries in the log", ERR_DAMAGED);
	fail_by_lanes(r);
}

void rollback_hear(struct replica *r, const struct peer_hello *hello)
{
	struct raft_pos accepted = { hello->forgot_term, hello->forgot_index };
	bool is_foreign = r->identity.phase >= IDENTITY_FORMED && hello->cluster != r->identity.cluster;

	if (!r->failed && !is_foreign && hello->copied_boot != 0 && hello->copied_boot == r->identity.boot) {
		log_errorx("this data directory was rolled back to an earlier copy: %.*s has seen a later "
			   "run of this node",
		    (int)hello->id.size, (const char *)hello->id.data);
		give_log_up(r);
	}
	if (hello->forgot_term == 0)
		return;
	if (r->failed || is_foreign || hello->forgot_boot == r->identity.boot ||
	    raft_pos_compare(r->opened_at, accepted) >= 0)
		return;
	log_errorx("this data directory was rolled back to an earlier copy: its log lacks entries that this "
		   "node acknowledged to %.*s; unless this node repairs itself, start it with %s on an empty "
		   "data directory acknowledged=%" PRIu64 " in_term=%" PRIu64 " last=%" PRIu64
		   " term=%" PRIu64,
	    (int)hello->id.size, (const char *)hello->id.data, join_flag(r), accepted.index, accepted.term,
	    r->opened_at.index, r->opened_at.term);
	give_log_up(r);
}

/* A leader may have removed itself, and a quarantined node may only guess at its members. */
static bool has_elected_itself(const struct replica *r)
{
	const struct raft_config *c = takes_part(r) && (leads(r) || raft_view(r->raft).role == RAFT_CANDIDATE)
					  ? raft_config(r->raft)
					  : NULL;
	struct raft_member me;

	return c != NULL && raft_config_find(c, r->identity.incarnation, &me) &&
	       (me.roles & RAFT_VOTER) != 0 && c->quorum.incoming.count == 1 &&
	       c->quorum.outgoing.count == 0 && r->quarantined == NULL;
}

bool rollback_hear_leader(struct replica *r, const struct raft_message *m)
{
	struct repair_note note = { REPAIR_FOUND, PART_LOG, NULL, (char *)"", (char *)"", (char *)"" };

	if ((m->type != RAFT_APPEND && m->type != RAFT_HEARTBEAT) || !has_elected_itself(r) ||
	    m->term < raft_view(r->raft).term || m->term > RAFT_COUNTER_MAX)
		return false;
	note.why = xasprintf("this data directory was rolled back to an earlier copy: it lists this node as "
			     "the only voter, but another node leads the cluster; move it aside (any writes "
			     "to the copy are lost), and start the node %s",
	    r->o.peer_urls[0] != '\0' ? "again" : "with --join");
	log_errorx("%s", note.why);
	/* Damage leaves no note on an only voter, so each restart would serve the copy again. */
	if (repair_note_write(&note, r->env.disk) != ERR_OK)
		log_warnx("cannot write DATA/repair; do not start this node on this data directory");
	free(note.why);
	give_log_up(r);
	return true;
}
