#ifndef WORKER_API_ETCD_RPC_GRPC_STREAM_H
#define WORKER_API_ETCD_RPC_GRPC_STREAM_H

#include "worker/api/etcd/rpc/grpc.h"

/* A call with any number of messages in both directions. It handles the client's messages in order, each when the method is ready
 * for it and the client reads its answers. Meanwhile flow control stops the client.
 *
 * The first answer of a flight tells whether the caller is known. A stream that has had none after a second asks for that alone, and
 * ends if the caller is a stranger. It does not ask earlier, because etcd's clients expect the refusal in the response to a message. */

/* Several times the largest request that makes sense on a stream. */
#define GRPC_STREAM_MESSAGE_BYTES_MAX ((size_t)32 * 1024)

struct stream_method {
	const ProtobufCMessageDescriptor *type; /* of the client's messages */
	bool (*is_ready)(const struct call *c);
	/* The message is valid only during the call. */
	void (*handle)(struct call *c, const void *message);
	void (*answer)(struct call *c, const struct call_answer *a);
	bool ends_with_input; /* the call finishes when the last message is answered */
};

/* The first member of whatever call.data points to. */
struct grpc_stream {
	struct grpc_call grpc;
	const struct stream_method *method;
	enum login_rule login_rule; /* by which it is judged; the method may set it */
	struct buf input; /* the bytes that were not handled yet */
	/* When the first message in `input` began to arrive, or was last held back. */
	struct instant input_since;
	struct instant judge_at; /* INSTANT_NEVER: it is being judged, or needs not be */
	bool judging; /* it has a flight for that alone */
	bool judged; /* its caller is known, or has renewed a public lease */
	bool
	    awaits_grace; /* the judgement waits for a flight that may need no credential; the method sets it */
	bool whole; /* all of the request has come with its head */
	bool half_closed; /* the client sends no more */
};

/* Like grpc_begin(). */
void grpc_stream_begin(
    struct call *c, const struct request *q, const struct stream_method *method, size_t size);
/* Has the client ended its messages, and were all of them handled? */
bool grpc_stream_is_drained(const struct call *c);

/* Makes env->operation a read that only a stranger is refused. */
void grpc_stream_prepare_judgement(struct call *c);

/* For struct call_ops. Call grpc_stream_pump() also when the method has become ready. */
void grpc_stream_input(struct call *c, struct bytes more, bool last);
void grpc_stream_answer(struct call *c, const struct call_answer *a);
void grpc_stream_pump(struct call *c);
void grpc_stream_tick(struct call *c);
void grpc_stream_stop(struct call *c);
void grpc_stream_end(struct call *c);

#endif
