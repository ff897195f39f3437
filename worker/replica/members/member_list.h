#ifndef WORKER_REPLICA_MEMBERS_MEMBER_LIST_H
#define WORKER_REPLICA_MEMBERS_MEMBER_LIST_H

#include "common/buf.h"
#include "worker/raft/config.h"

/*
 * A list of nodes that form a cluster together. It comes from [cluster] members, from a hello, or from a cluster's
 * founding configuration. As a text it is "n1=host:port, n2=host:port", sorted by id, so that equal lists have equal
 * texts.
 */
struct listed_member {
	char *id, *peer;
};

struct member_list {
	struct listed_member *nodes; /* sorted by id */
	size_t count;
};

/* Returns false if the text is malformed. In both cases the caller must call member_list_free(). */
bool member_list_parse(struct member_list *out, struct bytes text);
void member_list_free(struct member_list *l);
/* NULL if no node of that id is listed. */
const struct listed_member *member_list_find(const struct member_list *l, const char *id);
/* Returns the list as a text; the caller frees it. */
char *member_list_text(const struct member_list *l);
/* The same for the members of a configuration. */
char *member_list_text_of(const struct raft_config *c);
/* Appends how another node's list differs from this node's. It continues a sentence whose subject is the other node. */
void member_list_put_difference(struct buf *out, const struct member_list *mine, const char *theirs);

#endif
