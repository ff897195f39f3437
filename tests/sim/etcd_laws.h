#ifndef TESTS_SIM_ETCD_LAWS_H
#define TESTS_SIM_ETCD_LAWS_H

#include "worker/api/etcd/rpc/proto.h"

/*
 * What etcd's responses must say, by the model's versions of the keys. Nothing here knows which steps a request becomes. A failure
 * begins with the name of its law.
 *
 *	range		a Range has the records, the order, the count and the `more` of its one revision, in however many pages
 *	put, delete	the change is the model's at the revision of the header, and `prev_kv` is what it has replaced
 *	txn		the compares were true before that revision exactly if it succeeded; each operation follows its own law
 *	fresh		no header is below a revision that was known when the call began, unless the call is serializable
 */
struct universe;

void etcd_law(struct universe *u, bool holds, const char *law);
/* Fails the universe if the message is malformed. */
const void *etcd_laws_unpack(struct universe *u, struct proto_memory *memory,
    const ProtobufCMessageDescriptor *type, struct bytes message);
/* NULL stands for a record with version 0. */
bool etcd_laws_same_record(const Etcd__KeyValue *told, const struct kv_record *r);
bool etcd_laws_is_within(struct bytes name, struct bytes key, struct bytes range_end);

/* `known` is the highest revision that anybody was told of when the call began. Each returns the revision of the header. */
uint64_t etcd_laws_on_range(
    struct universe *u, const Etcd__RangeRequest *q, const Etcd__RangeResponse *r, uint64_t known);
uint64_t etcd_laws_on_put(
    struct universe *u, const Etcd__PutRequest *q, const Etcd__PutResponse *r, uint64_t known);
uint64_t etcd_laws_on_delete(struct universe *u, const Etcd__DeleteRangeRequest *q,
    const Etcd__DeleteRangeResponse *r, uint64_t known);
/* Its compares must be of mod revisions, for equality. A branch may have one write, as its first operation. */
uint64_t etcd_laws_on_txn(
    struct universe *u, const Etcd__TxnRequest *q, const Etcd__TxnResponse *r, uint64_t known);

#endif
