#include <string.h>

#include "worker/replica/members/lost_writes.h"
#include "worker/replica/replica.h"

#include "worker/replica/base/feature_level.h"
#include "worker/replica/base/lies.h"
#include "worker/replica/base/nodes.h"
#include "worker/replica/members/change_queue.h"
#include "worker/replica/members/change_request.h"
#include "worker/replica/members/etcd_formation.h"
#include "worker/replica/members/formation.h"
#include "worker/replica/members/join.h"
#include "worker/replica/members/joiners.h"
#include "worker/replica/members/late_call.h"
#include "worker/replica/members/login_key.h"
#include "worker/replica/members/lost_config.h"
#include "worker/replica/members/old_peers.h"
#include "worker/replica/members/other_clusters.h"
#include "worker/replica/members/outage.h"
#include "worker/replica/members/removal.h"
#include "worker/replica/members/rollback.h"
#include "worker/replica/members/takeover.h"
#include "worker/replica/parts.h"
#include "worker/replica/requests/passing/forward.h"
#include "worker/replica/requests/passing/lag.h"
#include "worker/replica/requests/passing/remote.h"
#include "worker/replica/requests/writes/room.h"
#include "worker/replica/requests/admin/transfer.h"
#include "worker/replica/snapshot/backup_rota.h"
#include "worker/replica/snapshot/image_receive.h"
#include "worker/replica/snapshot/image_send.h"
#include "worker/replica/snapshot/present.h"
#include "worker/replica/snapshot/shipping.h"
#include "worker/replica/agreement.h"
#include "worker/replica/checkup_link.h"
#include "worker/replica/base/peer_meter.h"

/* Passes on what the network reports: connections, frames, and news of other clusters. */

void replica_on_hello(
    struct replica *r, const struct peer_hello *hello, const struct bytes *dialed, struct instant now)
{
	parts_begin_call(r, now, WAKE_ALL);
	old_peers_forget(r, hello->id);
	formation_hello(r, hello, dialed);
	/* Frames are sent only on dialed connections, so only these make a peer reachable. */
	if (dialed == NULL)
		return;
	/* Also without a log: this node's disk may have been set back to before it had one. */
	rollback_hear(r, hello);
	if (r->raft == NULL)
		return;
	raft_reachable(r->raft, hello->incarnation);
	forward_reconnected(r, hello->incarnation);
	agreement_reconnected(r, hello->incarnation);
	image_send_reconnected(r, hello->incarnation);
}

bool replica_has_forgotten(struct replica *r, const struct peer_hello *hello, struct peer_hello *reply)
{
	wake_parts(r, WAKE_ALL);
	return rollback_has_forgotten(r, hello, reply);
}

void replica_on_refused(struct replica *r, const struct bytes *dialed, const char *why, struct instant now)
{
	parts_begin_call(r, now, WAKE_ALL);
	change_queue_refused(r, *dialed, why);
}

void replica_on_unanswered(struct replica *r, const struct bytes *dialed, const char *why, struct instant now)
{
	parts_begin_call(r, now, WAKE_ALL);
	change_queue_unanswered(r, *dialed, why);
}

void replica_on_lost(struct replica *r, uint64_t incarnation, struct instant now)
{
	parts_begin_call(r, now, WAKE_ALL);
	nodes_lose(r, incarnation);
	r->peers_due = true;
	/* A node whose list differs no longer prevents a cluster when it has gone. */
	formation_compare(r);
	if (r->raft != NULL)
		raft_lost(r->raft, incarnation, now);
}

void replica_on_unreachable(struct replica *r, uint64_t incarnation, struct instant now)
{
	parts_begin_call(r, now, WAKE_ALL);
	nodes_lose_dialed(r, incarnation);
	formation_compare(r);
	if (r->raft != NULL)
		raft_unreachable(r->raft, incarnation);
}

void replica_on_other_cluster(
    struct replica *r, const struct peer_hello *hello, const struct bytes *dialed, struct instant now)
{
	parts_begin_call(r, now, WAKE_ALL);
	other_clusters_hello(r, hello, dialed);
}

void replica_on_too_old(
    struct replica *r, const struct peer_hello *hello, const struct bytes *dialed, struct instant now)
{
	parts_begin_call(r, now, WAKE_ALL);
	old_peers_note(r, hello);
	formation_hear_refused(r, hello, dialed != NULL);
}

void replica_on_listed_node(
    struct replica *r, const char *address, uint64_t cluster, uint64_t parent, struct instant now)
{
	parts_begin_call(r, now, WAKE_ALL);
	other_clusters_found(r, r->o.peer_urls[0] != '\0' ? "--initial-cluster" : "[cluster] members",
	    address, cluster, parent);
}

void replica_put_roll(const struct replica *r, struct instant now, struct buf *out)
{
	late_call_put_roll(r, now, out);
}

bool replica_join(struct replica *r, const struct join_client *client, struct instant now)
{
	parts_begin_call(r, now, WAKE_ALL);
	return join_start(r, client);
}

void replica_on_join_answer(struct replica *r, const struct join_answer *a, struct instant now)
{
	parts_begin_call(r, now, WAKE_ALL);
	join_hear(r, a);
}

char *replica_describe_wait(const struct replica *r)
{
	return etcd_formation_describe_wait(r);
}

/* `what` is NULL for an unknown type, which a correct node of a later version may send. */
static void drop_unreadable(struct replica *r, uint64_t from, const char *what)
{
	if (what == NULL)
		lies_doubt(r, from, "unknown", "this version does not know its type");
	else
		lies_refuse(r, from, what, "it is malformed");
}

static void on_raft(struct replica *r, uint64_t from, struct bytes rest)
{
	struct raft_message m;
	bool readable = raft_message_get(rest, &m);
	const char *what = raft_type_name(m.type), *lie;

	if (!readable) {
		drop_unreadable(r, from, what[0] == '?' ? NULL : what);
	} else if (m.from == from && rollback_hear_leader(r, &m)) {
		/* This comes first, because the true leader's message looks like a lie to such a node. */
	} else if ((lie = lies_in_raft(r, from, &m)) != NULL) {
		lies_refuse(r, from, what, lie);
		lost_writes_hear(r, from, m.term, lie);
		if (strcmp(lie, RAFT_UNSENT_ENTRIES) == 0)
			raft_probe_end(r->raft, from);
	} else if (removal_is_gone(r, from)) {
		/* A removed node may not know it yet. It is told instead of answered. */
		removal_tell(r, from);
	} else if (takes_part(r) && (m.type != RAFT_APPEND || level_knows(r, &m.append.entries))) {
		peer_meter_time(r, &m);
		rollback_note(r, &m);
		if (m.type == RAFT_PREVOTE)
			lost_config_ask(r, from);
		if (m.type == RAFT_READ)
			agreement_warn_reader(r, from);
		raft_receive(r->raft, &m, r->now);
		if (m.type == RAFT_APPEND && m.term == raft_view(r->raft).term)
			lag_note_commit(r, m.append.commit);
		if (m.type == RAFT_HEARTBEAT && m.term == raft_view(r->raft).term)
			lag_note_heartbeat(r, m.heartbeat.commit, image_receive_is_on(r));
	}
	raft_message_free(&m);
}

/* A turn finds out by itself whether a message of raft has changed the leader or the members. */
static bool is_routine_frame(enum peer_type type)
{
	return type == PEER_RAFT || type == PEER_FORWARD || type == PEER_ASK || type == PEER_TELL;
}

void replica_on_frame(struct replica *r, uint64_t incarnation, struct bytes frame, struct instant now)
{
	struct reader reader = reader_of(frame);
	enum peer_type type = (enum peer_type)wire_get_u8(&reader);
	const char *lie = lies_in_frame(r, incarnation, frame);

	parts_begin_call(r, now, is_routine_frame(type) ? WAKE_TURN : WAKE_ALL);
	if (lie != NULL) {
		lies_refuse(r, incarnation, peer_type_name(type), lie);
		return;
	}
	peer_meter_received(r, incarnation, frame.size);
	outage_heard(r, incarnation);
	switch (type) {
	case PEER_RAFT:
		on_raft(r, incarnation, bytes_of(reader.at, reader.left));
		return;
#define FRAME(NAME, name)                                                                                    \
	case PEER_##NAME: {                                                                                  \
		struct peer_##name m;                                                                        \
                                                                                                             \
		if (!peer_##name##_get(&reader, &m))                                                         \
			break;                                                                               \
		on_##name(r, incarnation, &m);                                                               \
		return;                                                                                      \
	}
		FRAME(FORWARD, forward)
		FRAME(REFUSE, refuse)
		FRAME(ASK, ask)
		FRAME(TELL, tell)
		FRAME(FORM, form)
		FRAME(TRANSFER, transfer)
		FRAME(ADOPT, adopt)
		FRAME(CHANGE, change)
		FRAME(CHANGED, changed)
		FRAME(GONE, gone)
		FRAME(CLAIM, claim)
		FRAME(HASH, hash)
		FRAME(AGREED, agreed)
		FRAME(IMAGE, image)
		FRAME(IMAGE_ACK, image_ack)
		FRAME(BACKED_UP, backed_up)
		FRAME(ROOM, room)
		FRAME(PLEDGE, pledge)
		FRAME(JOIN, join)
		FRAME(JOIN_DENIED, join_denied)
		FRAME(LOGIN_KEY, login_key)
		FRAME(TAKEOVER, takeover)
		FRAME(SHIPPED, shipped)
		FRAME(COMPACTED, compacted)
		FRAME(CLOCK, clock)
		FRAME(DISPUTED, disputed)
		FRAME(CONFIG_ASK, config_ask)
		FRAME(CONFIG_TELL, config_tell)
		FRAME(VITALS, vitals)
#undef FRAME
	case PEER_FORM_ASK:
		on_form_ask(r, incarnation);
		return;
	/* These are handled outside the replica. */
	case PEER_SPARE:
	case PEER_HELLO:
	case PEER_PIECE:
		break;
	}
	drop_unreadable(r, incarnation, peer_type_name(type));
}
