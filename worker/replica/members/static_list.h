#ifndef WORKER_REPLICA_MEMBERS_STATIC_LIST_H
#define WORKER_REPLICA_MEMBERS_STATIC_LIST_H

#include "worker/replica/base/context.h"
#include "worker/replica/members/member_list.h"

/* This node's [cluster] members, and how the lists in the hellos of other nodes differ from it. */
struct static_list {
	struct member_list members; /* empty, or it names this node once */
	char *text; /* `members` as a text; empty if there is no list */
	char *difference; /* explains how other lists differ, which prevents a cluster; NULL: they do not */
};

/* Fills a zeroed struct from the options. ERR_BAD_REQUEST (logged) if the list is malformed or lacks this node. */
enum err static_list_load(const struct replica *r, struct static_list *l);
void static_list_free(struct static_list *l);

/* Is this the text of another list? If either list is empty, they do not differ. */
bool static_list_differs(const struct static_list *l, const char *text);
/* Sets `difference` from the lists of the connected nodes that have no cluster. Logs it if it has changed. */
void static_list_compare(const struct replica *r, struct static_list *l);
void static_list_forget_difference(struct static_list *l);

#endif
