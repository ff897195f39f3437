#ifndef WORKER_REPLICA_SNAPSHOT_BASE_DEBT_H
#define WORKER_REPLICA_SNAPSHOT_BASE_DEBT_H

#include "worker/replica/base/context.h"

/*
 * A node that was quarantined may have shipped the hashes of a wrong state, so it owes the continuous backup a new base. An empty file in
 * the data directory keeps that debt across starts.
 */
void base_debt_init(struct replica *r);

/* Call it once a turn. A node that does not ship leaves the file alone. */
void base_debt_turn(struct replica *r, bool ships);
/* 0: nothing is owed. Each quarantine has another number. */
uint64_t base_debt_number(const struct replica *r);
/* A base has arrived that was begun under this number. */
void base_debt_pay(struct replica *r, uint64_t number);
struct instant base_debt_deadline(const struct replica *r);

#endif
