#include "worker/replica/members/joiners.h"

#include <inttypes.h>
#include <stdlib.h>

#include "common/ipc/member.h"
#include "common/report/log.h"
#include "worker/replica/base/nodes.h"
#include "worker/replica/members/formation.h"
#include "worker/replica/members/listed_changes.h"

/* A node that takes etcd's directory over has read its id there, and its flags may say anything. For others the text of a URL counts
 * first, because a stale record may lead to the node. Then the address counts, because the cluster may know its host by another name. */
static const struct raft_member *find_place(
    const struct replica *r, const struct listed_members *all, const struct node *joiner)
{
	for (const struct raft_member *m = all->list; m < all->list + all->count; m++)
		if (raft_member_has_urls(m) && joiner->report.member == raft_member_id(m) &&
		    joiner->report.cluster == raft_config(r->raft)->cluster_id)
			return m;
	for (const struct raft_member *m = all->list; m < all->list + all->count; m++)
		if (member_urls_overlap(m->listing.peer_urls, bytes_text(joiner->peer_urls)))
			return m;
	for (const struct raft_member *m = all->list; m < all->list + all->count; m++)
		if (raft_member_has_urls(m) && node_at_member(r, m) == joiner)
			return m;
	return NULL;
}

static bool is_running(const struct replica *r, const struct raft_member *m)
{
	const struct node *n = node_find(r, m->incarnation);

	return m->incarnation == r->identity.incarnation || (n != NULL && (n->connected || n->reachable));
}

/* Returns why the node may not take the place, which the caller frees; NULL if it may. Scripts know etcd's phrases. */
static char *object_to_place(
    const struct replica *r, const struct node *joiner, const struct raft_member *place, size_t members)
{
	const struct raft_config *c = raft_config(r->raft);
	/* The first node of a cluster that has grown keeps its flags for good, and etcd takes it back with them. */
	const bool is_as_new = joiner->founds != 0 && members != 1;

	if (place == NULL)
		return xasprintf(
		    "no member has the peer URL %s; add it with etcdctl member add", joiner->peer_urls);
	if (!place->listing.unstarted && (is_as_new || is_running(r, place)))
		return xasprintf("member %" PRIx64 " has already been bootstrapped; if its data is lost, "
				 "start it with --initial-cluster-state=existing. That fetches the running "
				 "cluster's data; for a restore or a new cluster, stop all members first",
		    raft_member_id(place));
	if (joiner->founds != 0 && joiner->founds != c->cluster_id)
		return xstrdup("cluster ID mismatch: the cluster was formed with a different member list or "
			       "token; to join it, start with --initial-cluster-state=existing and all "
			       "members in --initial-cluster");
	/* A new member replaces the one with its name. */
	if (raft_config_has_name(c, bytes_text(joiner->id), raft_member_id(place)))
		return xasprintf("another member has the name %s", joiner->id);
	if (raft_config_is_gone(c, joiner->incarnation))
		return xstrdup("it was removed from the cluster; empty its data directory");
	if (joiner->level < c->level)
		return xasprintf("it does not support the cluster's feature level %u; upgrade it", c->level);
	return NULL;
}

/* Takes the text. */
static void refuse_joiner(struct replica *r, const struct node *joiner, char *why)
{
	wire_put_u8(&r->frame, PEER_JOIN_DENIED);
	peer_join_denied_put(&r->frame, &(struct peer_join_denied){ bytes_text(why) });
	send_frame(r, joiner->incarnation);
	free(why);
}

static void give_place(struct replica *r, const struct node *joiner, const struct raft_member *place)
{
	struct raft_member successor = node_in_place_of(joiner, place);
	struct raft_pos pos;

	if (raft_change(r->raft, RAFT_ADD, &successor, r->now, &pos) == ERR_OK)
		log_info("node %s is joining as member %" PRIx64 "%s", joiner->id, raft_member_id(place),
		    place->listing.unstarted ? "" : ", whose data is lost");
}

static void judge_joiner(struct replica *r, const struct node *joiner, size_t members)
{
	const struct listed_members all = listed_members_of(raft_config(r->raft));
	const struct raft_member *place = find_place(r, &all, joiner);
	char *why;

	if (joiner->founds == 0 && members != JOIN_ANY_MEMBERS && members != all.count)
		refuse_joiner(r, joiner,
		    xasprintf(
			"--initial-cluster has %zu members, but the cluster has %zu: member count is unequal",
			members, all.count));
	else if ((why = object_to_place(r, joiner, place, members)) != NULL)
		refuse_joiner(r, joiner, why);
	else
		give_place(r, joiner, place);
}

void on_join(struct replica *r, uint64_t from, const struct peer_join *m)
{
	const struct node *joiner = node_find(r, from);

	if (!takes_part(r) || joiner == NULL || joiner->cluster != 0)
		return;
	formation_dial_back(r, from);
	/* Any member does this, because the founders elect their first leader only afterwards. */
	if (raft_config_has(raft_config_committed(r->raft), from))
		formation_adopt(r, from);
	else if (joiner->reachable && raft_confirmed(r->raft, r->now) &&
		 !raft_config_has(raft_config(r->raft), from))
		judge_joiner(r, joiner, m->members);
}
