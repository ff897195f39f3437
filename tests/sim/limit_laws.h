#ifndef TESTS_SIM_LIMIT_LAWS_H
#define TESTS_SIM_LIMIT_LAWS_H

#include "common/limits/limit.h"

/*
 * What common/limits/limit.def promises. The laws take only the fractions from its rows, and none of the product's rules. Their
 * callers count for themselves what each client holds.
 *
 *   bounded   all together hold no more than the limit and its overdraft, and only a modest client goes beyond the limit
 *   served    nobody is refused below the limit, and no modest client below the overdraft
 *   spared    only the client that holds most gives way, and no modest one
 *   summed    the accounts have what the clients hold
 *
 * hoarders.h holds an HTTP worker to them. This file also does that for each request that a replica takes or refuses.
 */
struct universe;

bool limit_laws_is_modest(enum limit which, uint64_t size, uint64_t held);
uint64_t limit_laws_ceiling(enum limit which, uint64_t size);
/* A client has asked for `more`. `use` is as of before that. */
void limit_laws_check_verdict(
    struct universe *u, enum limit which, struct limit_use use, uint64_t more, bool is_admitted);
void limit_laws_check_sum(struct universe *u, enum limit which, uint64_t counted, uint64_t held);

#endif
