#ifndef WORKER_API_ETCD_LOCKS_CONTENDER_H
#define WORKER_API_ETCD_LOCKS_CONTENDER_H

#include "worker/api/etcd/rpc/grpc.h"

/*
 * A call that puts a key into a queue (queue.h), and waits until that is the first. If the call fails or its client goes away, it
 * is detached and takes the key out again (docs/decisions/0053).
 */

enum contender_stage {
	CONTENDER_GRANTS, /* makes a lease, because the client has named none */
	CONTENDER_JOINS, /* writes its key */
	CONTENDER_LOOKS, /* reads its lease, its key and the key before it */
	CONTENDER_WATCHES, /* waits until one of these keys is deleted */
	CONTENDER_WITHDRAWS,
};

/* What call.data points to. */
struct contender {
	struct grpc_call grpc;
	/* Appends the response. `revision` is that at which the key was seen to be the first. */
	void (*respond)(struct call *c, uint64_t revision);
	struct buf key;
	size_t prefix_bytes; /* of the key: the name and the slash */
	struct buf value; /* until it is written */
	uint64_t lease;
	bool owns_lease;

	uint64_t create; /* of the key; 0: not known yet */
	uint64_t written; /* the revision of this call's last write of the key; 0: none */
	bool unsure; /* a write of the key may have been applied, and no answer says so */
	bool may_be_held; /* a client may have been told that this key is the first */

	enum contender_stage stage;
	bool asked; /* a flight has had no answer yet */
	uint64_t watch; /* the flight of CONTENDER_WATCHES; 0: none */
	struct instant due; /* for the next attempt, or for the renewal of its own lease */
	bool detached;
	struct instant give_up; /* once it is detached */
};

/* Call it after grpc_begin() with the size of struct contender. Borrows the bytes during the call. */
void contender_begin(struct call *c, struct bytes name, int64_t lease, struct bytes value,
    void (*respond)(struct call *c, uint64_t revision));

/* For struct call_ops. */
void contender_answer(struct call *c, const struct call_answer *told);
void contender_tick(struct call *c);
void contender_stop(struct call *c);
bool contender_detaches(struct call *c);
void contender_end(struct call *c);

#endif
