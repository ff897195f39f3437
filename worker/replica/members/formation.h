#ifndef WORKER_REPLICA_MEMBERS_FORMATION_H
#define WORKER_REPLICA_MEMBERS_FORMATION_H

#include "worker/replica/base/context.h"
#include "worker/replica/members/founding.h"

/*
 * The entry into a cluster, in which all ways of base/formation_state.h end, and the two simplest ways. A node alone listens for an
 * old cluster, and then forms one at its first write. With a static list, the node with the lowest id asks all others. It forms the cluster only
 * when every one of them has said that it has no cluster and has the same list. Ids are random and not derived from
 * the list, and nobody votes before that.
 */
struct member_list;

#define FORMATION_LISTENS "this node has no data, and is checking for an old cluster before forming a new one"

void formation_init(struct replica *r);
void formation_fini(struct replica *r);
/* Call it when the identity is known. Chooses the way. ERR_BAD_REQUEST (logged) if [cluster] members is malformed. */
enum err formation_open(struct replica *r);
/* Gives a node in FORMATION_JOINING the way that it would have without [cluster] join. */
void formation_allow_founding(struct replica *r);

/* Must a request of this kind wait in STAGE_ROUTE, because the node is alone and still listens? It is routed again afterwards. */
bool formation_holds(struct replica *r, enum request_kind kind);

/* A write or a change of members needs a cluster. */
void formation_want(struct replica *r);
void formation_hello(struct replica *r, const struct peer_hello *hello, const struct bytes *dialed);
/* A node that is refused for its version is still evidence of its cluster. */
void formation_hear_refused(struct replica *r, const struct peer_hello *hello, bool is_dialed);
/* A node has connected or left: compares the lists of the connected ones again. */
void formation_compare(struct replica *r);
void formation_tick(struct replica *r);
struct instant formation_deadline(const struct replica *r);

/* Forms a new cluster of these members, among them this node, if the verdict allows it. */
void formation_found(
    struct replica *r, const struct raft_member *founders, size_t count, enum founders agreed);
/* Tells a member without a cluster that it belongs to this node's. */
void formation_adopt(struct replica *r, uint64_t incarnation);
/* A node without a cluster has asked this member something, perhaps from an address that is not dialed. From now on it is, so
 * the node gets its answer when it asks again. */
void formation_dial_back(struct replica *r, uint64_t incarnation);

/* Returns true once, when this node has got a cluster and an open log. The caller takes *found and must free it,
 * starts raft, and then calls formation_over(). */
bool formation_take_log(struct replica *r, struct wal_found *found);
void formation_over(struct replica *r);

/* Has this node no cluster, and is not just entering one? */
bool formation_is_open(const struct replica *r);
/* Must this node stay out of any cluster, because etcd may run here again, or because its data is to found one? */
bool formation_is_held_by_etcd(const struct replica *r);
/* [cluster] members, as a list and as a text; borrowed. */
const struct member_list *formation_list(const struct replica *r);
const char *formation_list_text(const struct replica *r);
/* Has a listed node said that it already belongs to a cluster? */
bool formation_is_answered(const struct replica *r);
/* Explains what prevents this node from getting a cluster; NULL if nothing does. */
const char *formation_problem(const struct replica *r);

void on_adopt(struct replica *r, uint64_t from, const struct peer_adopt *m);
void on_claim(struct replica *r, uint64_t from, const struct peer_claim *m);
void on_form_ask(struct replica *r, uint64_t from);
void on_form(struct replica *r, uint64_t from, const struct peer_form *m);

#endif
