#ifndef TESTS_SIM_VERSION_LAWS_H
#define TESTS_SIM_VERSION_LAWS_H

struct node;

/* Reads the history of some keys inside a replica, in small pages. It must equal the model's, down to the version that the key
 * had at the node's floor. */
void version_laws_probe(struct node *n);

#endif
