#ifndef TESTS_SIM_RESTORE_H
#define TESTS_SIM_RESTORE_H

#include "common/mem.h"

struct node;

/* Does what worker/offline/restore.c does, on the empty disk of a node that has not started yet. The model goes back to
 * the backup, too. */
void restore_node(struct node *n, struct bytes backup);

#endif
