#ifndef COMMON_LIMITS_MEMORY_BOARD_H
#define COMMON_LIMITS_MEMORY_BOARD_H

#include <stdatomic.h>
#include <stdint.h>

/* What the processes of a node have taken of one pool (worker/http/sharing/memory_pool.h), as it lies in their shared memory. */

/* Flows (common/net/flow.h) are hashed to two to this power clients. Two flows that meet are treated as one. */
#define MEMORY_CLIENT_BITS 10

/* Only its process writes it, and the supervisor when that has ended. */
struct memory_slot {
	_Atomic uint64_t total;
	/* Twice the bytes of each client, and 1 more while an allotment of it waits. */
	_Atomic uint64_t clients[1 << MEMORY_CLIENT_BITS];
};

/* Borrows the slots of all processes. */
struct memory_board {
	struct memory_slot *slots, *own;
	const _Atomic uint32_t *count; /* of the slots; it may grow */
};

#endif
