#ifndef WORKER_API_ETCD_LOCKS_CONTENDER_H
#define WORKER_API_ETCD_LOCKS_CONTENDER_H

#include "worker/api/etcd/rpc/grpc.h"
#include "worker/api/long_poll.h"

/*
 * A contender is a call of Lock or Campaign. It puts a key into a queue (queue.h), and waits until that key is the first. If the call
 * fails or its client goes away, it is detached and *withdraws* the key (docs/decisions/0053). Its flights ignore the deadline of
 * the call, because it must learn their outcome.
 *
 * Calls with the same lease have the same key, as when a client repeats its call after a timeout. The withdrawal of one must not
 * delete a key that another has won. So each call writes the key, wins only while its write is the last, and deletes the key
 * only under that same condition.
 *
 * For example, the lease a holds the lock "job": its key job/a was created at revision 5. A client with the lease b sends call X,
 * gives up on it, and sends call Y to another node.
 *
 *	revision  event                                 job/b           X                     Y
 *	                                                create, modify
 *	6         X joins, looks, and watches job/a     6, 6            create 6, written 6
 *	7         Y joins, looks, and watches job/a     6, 7                                  create 6, written 7
 *	          X is detached, and withdraws          6, 7            ends: 7 is not 6
 *	8         job/a is deleted; Y looks             6, 7                                  wins: 7 is its write
 *
 * So Y has kept the place of X, and the withdrawal of X has deleted nothing. Two variations:
 *
 * - The write of X is delayed, so Y writes at 6 and X at 7. Y then finds that its write is not the last, and joins again before it
 *   wins. If X has withdrawn the key before that, Y fails, and never holds a lock without a key.
 * - X has won, but its response is lost. Y finds job/b first in the queue and older than its own write, so it sets `may_be_held`.
 *   If Y is detached too, it leaves the key, because it cannot know whether the client has got the response of X.
 */

enum contender_stage {
	CONTENDER_GRANTS, /* makes a lease, because the client has named none */
	CONTENDER_JOINS, /* writes its key */
	/* Reads its lease, its key and the key before it. Then it watches until one of these keys is deleted, and looks again. */
	CONTENDER_LOOKS,
	CONTENDER_WITHDRAWS, /* deletes its key, or revokes its own lease */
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
	/* This call has made the lease, so no other call has its key. It renews the lease with each look. */
	bool owns_lease;

	/* The create revision of the key, which is its place in the queue; 0 until a write has been answered. A key with another create
	 * revision is not this contender's: it has lost its place. */
	uint64_t create;
	/* The revision of this call's last answered write of the key; 0: none. The call wins or deletes the key only while this is
	 * the key's modify revision. */
	uint64_t written;
	/* A write of the key has failed, but may have been applied, so `written` may be too low. The next answered write clears this.
	 * While it is set, a detached call writes again before it deletes, or revokes its own lease. */
	bool unsure;
	/* A client may believe that it holds the lock by this key: this call has won, or has found an older key of its lease first in
	 * the queue. While it is set and `unsure` is not, the call does not withdraw. */
	bool may_be_held;

	enum contender_stage stage; /* of the last flight that was no watch; a retry repeats it */
	struct long_poll poll;
	bool detached; /* it has no client. It never wins any more, and ends at `give_up` at the latest */
	struct instant give_up;
};

/* Call it after grpc_begin() with the size of struct contender. Borrows the bytes during the call. */
void contender_begin(struct call *c, struct bytes name, int64_t lease, struct bytes value,
    void (*respond)(struct call *c, uint64_t revision));

/* For struct call_ops. */
void contender_answer(struct call *c, const struct call_answer *given);
void contender_tick(struct call *c);
void contender_stop(struct call *c);
bool contender_detaches(struct call *c);
void contender_end(struct call *c);

#endif
