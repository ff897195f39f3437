#ifndef WORKER_API_CONSUL_VERB_H
#define WORKER_API_CONSUL_VERB_H

#include "worker/api/consul/uuid.h"
#include "worker/kv/format/format.h"

/* What Consul can do to keys: the operations of /v1/txn, of which the writes of /v1/kv are some. Each is one step. */
enum consul_verb {
#define VERB(NAME, name, writes) VERB_##NAME,
#include "worker/api/consul/verb.def"
#undef VERB
	VERB_UNKNOWN
};

/* The bytes are borrowed. */
struct consul_op {
	enum consul_verb verb;
	struct bytes key, value;
	struct bytes session; /* as the client has written it */
	uint64_t flags, index;
	uint32_t limit; /* of the keys of a get-tree; 0: none */
};

enum consul_verb consul_verb_named(struct bytes name);
bool consul_verb_writes(enum consul_verb verb);

/* Appends the step. With `returns_key`, a verb that puts returns the key, without its value. The step of VERB_UNKNOWN always fails. */
void consul_put_step(struct buf *steps, const struct consul_op *o, bool returns_key);
enum kv_verdict consul_verdict(const struct kv_step_result *step);
/* The same for the first step of a result. An unlock without a session gets VERDICT_NO_SESSION. */
enum kv_verdict consul_first_verdict(const struct kv_result *r);

#endif
