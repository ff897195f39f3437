#ifndef TESTS_SIM_INSTALLER_H
#define TESTS_SIM_INSTALLER_H

#include "common/ipc/member.h"
#include "worker/raft/config.h"
#include "worker/replica/replica.h"

/*
 * In a universe with plan.installed, the members come as etcd's installers bring them. The founders have an initial cluster,
 * and one may start late. For any other node churn.h reserves a place, starts it with the list of all, and asks for its promotion
 * until it is a voter. A node whose disk is lost is only started again.
 */
#define INSTALLER_CLUSTER_ID 77
#define INSTALLER_FIRST_MEMBER_ID 100

struct universe;
struct node;

/* Fills in what the node's flags would. The caller releases o->initial.members. */
void installer_configure(struct node *n, struct replica_options *o);
/* True if this has scheduled the node's first start. */
bool installer_starts_late(struct node *n);
/* A founder that dies before any other node has its cluster needs an operator, so the nemesis waits for the first leader. */
bool installer_is_founding(const struct universe *u);

bool installer_is_adding(const struct universe *u);
/* Starts the node that is being added again if its list or its disk is outdated. Returns whether it did. */
bool installer_start_subject(struct universe *u);
struct member_change installer_next_change(struct universe *u);
bool installer_expects(const struct universe *u, enum err e);
/* Judges the answer to that change. True if the node is a voter now. */
bool installer_has_added(struct universe *u, enum err e);
/* Judges the next committed configuration. */
void installer_check_members(struct universe *u, const struct raft_config *next);

#endif
