#ifndef WORKER_REPLICA_BASE_TAKEOVER_PROOF_H
#define WORKER_REPLICA_BASE_TAKEOVER_PROOF_H

#include "common/format/etcd_proof.h"
#include "worker/replica/base/takeover_rule.h"

/*
 * Compares etcd's files on this node with what another member reports of its own, or with what a cluster has imported
 * (docs/decisions/0099). Sound members of etcd have the same revision at the same index, and the same keys at the same revision.
 * Of `t`, only `own.applied`, the digests in `own.outline`, and the fields about its files count.
 */

enum takeover_doubt proof_find_doubt(const struct takeover *t, const struct peer_takeover *p);
/* `cluster` is an answer, with `formed`. Never returns the first or the last value. */
enum proof proof_judge(const struct takeover *t, const struct peer_takeover *cluster);
/* Appends a sentence with the revisions of both sides. */
void proof_describe_sides(const struct takeover *t, const struct peer_takeover *p, struct buf *text);

#endif
