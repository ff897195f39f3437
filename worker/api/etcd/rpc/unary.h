#ifndef WORKER_API_ETCD_RPC_UNARY_H
#define WORKER_API_ETCD_RPC_UNARY_H

#include "worker/api/etcd/rpc/error.h"
#include "worker/api/etcd/rpc/proto.h"
#include "worker/api/pager.h"

/*
 * The methods that take one message and answer with one. They do no I/O and read no clock. A method turns its request
 * into an operation, and the answer into its response or into a further operation.
 */

/* The largest response that gRPC's prefix can announce. */
#define UNARY_RESPONSE_BYTES_MAX UINT32_MAX

/* One call of a method. Begin with zeroed memory. */
struct unary_call {
	/* The caller sets these before each unary_parse() and unary_render(). All are borrowed for that time. */
	/* Cleared; gets the next operation but for its time, or in `why` the text of a failure. */
	struct operation *op;
	/* The response is appended, over all answers; after a failure it means nothing. Once the size is announced, the caller may
	 * take bytes away between two answers. */
	struct buf *out;
	/* The call fails if it holds more than this, and needs another answer. */
	size_t room;
	const struct call_node *node; /* for the response's header */
	struct bytes authority; /* of the request; only for unary_parse() */
	bool tls; /* the request came by TLS */

	/* Set by both: `op` is to be sent, and its answer rendered. Otherwise the response is complete. */
	bool asks;
	size_t held; /* the memory that the method keeps besides `out` */
	uint64_t spared; /* as in struct call; a read must have shown that it was not compacted */
	uint64_t announced; /* the size that `out` reaches if nothing is taken away; 0: not known */

	/* For the method. */
	void *state;
	void (*free_state)(void *state);
};

struct unary {
	const ProtobufCMessageDescriptor *type; /* of the request */
	/* The request is valid only during the call. `asks` is true, unless this clears it. */
	enum grpc_code (*parse)(struct unary_call *c, const void *request);
	/* Gets an answer without an error, or with one of `expected`. `asks` is false, unless this sets it. */
	enum grpc_code (*render)(struct unary_call *c, const struct answer *a);
	enum err expected[4];
};

/* `message` is the request without gRPC's prefix. */
enum grpc_code unary_parse(const struct unary *method, struct unary_call *c, struct bytes message);
/* Takes any answer, as dialect_render() prepares it. */
enum grpc_code unary_render(const struct unary *method, struct unary_call *c, const struct answer *a);
void unary_fini(struct unary_call *c);

/* --- for the methods --- */

static inline Etcd__Header unary_header(const struct unary_call *c, uint64_t revision)
{
	return proto_header(c->node, revision);
}

/* Appends a response that has only a header, or the header of any response. */
void unary_put_header(struct unary_call *c, uint64_t revision);
/* Promises that exactly `rest` more bytes follow, so the response can leave before it is complete. Fails if it is too large. */
enum grpc_code unary_announce(struct unary_call *c, uint64_t rest);
/* Like proto_unpack(), but fails with gRPC's error. */
enum grpc_code unary_unpack(struct unary_call *c, struct proto_memory *memory,
    const ProtobufCMessageDescriptor *type, struct bytes message, void **out);
/* Returns the result of the first step of an answer. It is zeroed if there is none. */
struct kv_step_result unary_first_step(const struct answer *a);

/* pager_ask() and pager_receive() for a list of keys. The latter takes any answer, and fails as etcd's clients need it. */
void unary_ask_keys(struct unary_call *c, const struct pager *p, const struct kv_step *extra);
enum grpc_code unary_receive_keys(
    struct unary_call *c, struct pager *p, const struct answer *a, struct kv_step_result *extra);
/* Fails for a list whose revision the client has not chosen, and that the node has dropped. */
enum grpc_code unary_fail_for_lost_revision(struct unary_call *c);

#endif
