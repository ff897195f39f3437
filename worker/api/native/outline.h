#ifndef WORKER_API_NATIVE_OUTLINE_H
#define WORKER_API_NATIVE_OUTLINE_H

#include "worker/api/operation.h"

/*
 * The outline of a transaction is what an HTTP worker remembers of it to render the result. It has no keys and no values.
 * It is an array: the transaction itself, its `then` steps, its `else` steps, and nested ones likewise in their places.
 */
struct outline {
	struct shape shape;
	enum kv_step_kind kind;
	uint16_t then_size, else_size; /* STEP_TXN: the elements of each branch, nested ones included */
};

/* Appends the members "succeeded" and "results". Returns false if the result does not fit the outline. */
bool outline_put_result(struct buf *to, struct bytes outline, const struct kv_result *result);

#endif
