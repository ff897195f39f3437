#ifndef TESTS_SIM_RESTORE_H
#define TESTS_SIM_RESTORE_H

#include "worker/replica/datadir/new_cluster.h"

struct node;

/*
 * Does what worker/offline/restore.c does, on the empty disk of a node that has not started yet. The model goes back to the backup,
 * too.
 *
 * All machines are lost first, and the story's time begins again with the new cluster. That runs under faults and gains members. The
 * restore itself is not interrupted; the system tests do that.
 */
void restore_node(struct node *n, struct bytes backup);
/* Its middle step: fills an empty table, and lets the cluster begin with these members. It takes the model back unless *is_in_model,
 * which it then sets. */
enum err restore_state(struct node *n, struct table *t, struct bytes backup, struct new_cluster *c,
    struct bytes members, bool *is_in_model);

#endif
