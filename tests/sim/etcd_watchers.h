#ifndef TESTS_SIM_ETCD_WATCHERS_H
#define TESTS_SIM_ETCD_WATCHERS_H

#include <stdint.h>

/*
 * Clients with several watches on one stream of etcd's API. They create and cancel watches, ask for progress, and resume on any
 * node as etcd's own client does. etcd_watch_laws.h judges the responses.
 *
 * In the end each stream must get a requested progress at the present revision, which proves that no event is left.
 */
struct universe;

void etcd_watchers_start(struct universe *u);
void etcd_watchers_fini(struct universe *u);
bool etcd_watchers_are_current(struct universe *u);
/* Returns the lowest revision that an open watch has reached. */
uint64_t etcd_watchers_slowest(const struct universe *u);

#endif
