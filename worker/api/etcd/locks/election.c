#include "worker/api/etcd/calls.h"
#include "worker/api/etcd/locks/contender.h"
#include "worker/api/etcd/rpc/grpc_request.h"
#include "worker/api/etcd/locks/queue.h"
#include "worker/api/etcd/served.h"
#include "worker/api/etcd/keys/steps.h"

/* The service v3electionpb.Election, but for Observe. */

/* --- Campaign --- */

/* As in etcd, the header has the revision of the candidate's write. */
static void respond_with_leader_key(struct call *c, uint64_t revision)
{
	Etcd__CampaignResponse response = ETCD__CAMPAIGN_RESPONSE__INIT;
	Etcd__LeaderKey leader = ETCD__LEADER_KEY__INIT;
	const struct contender *w = c->data;
	Etcd__Header header = grpc_header(c, w->written);

	(void)revision;
	leader.name = proto_data(bytes_of(w->key.data, w->prefix_bytes - 1));
	leader.key = proto_data(buf_bytes(&w->key));
	leader.rev = (int64_t)w->create;
	leader.lease = (int64_t)w->lease;
	response.header = &header;
	response.leader = &leader;
	grpc_put_message(c, &response.base);
}

static void begin_etcd_campaign(struct call *c, const struct request *q)
{
	struct proto_memory memory = { 0 };
	const Etcd__CampaignRequest *campaign =
	    grpc_begin_request(c, q, sizeof(struct contender), &etcd__campaign_request__descriptor, &memory);

	if (campaign != NULL)
		contender_begin(c, proto_bytes(campaign->name), campaign->lease, proto_bytes(campaign->value),
		    respond_with_leader_key);
	proto_memory_free(&memory);
}

const struct call_ops etcd_campaign_call = {
	.begin = begin_etcd_campaign,
	.answer = contender_answer,
	.tick = contender_tick,
	.stop = contender_stop,
	.head = grpc_render_head,
	.trailers = grpc_render_trailers,
	.detaches = contender_detaches,
	.end = contender_end,
};

/* --- Proclaim and Resign --- */

/* Makes a write of this step, which runs only if the key is still the one that the leader has created. */
static enum grpc_code write_as_leader(
    struct operation *op, const Etcd__LeaderKey *leader, const struct kv_step *step)
{
	const Etcd__Compare compare = { .result = ETCD__RELATION__EQUAL,
		.target = ETCD__TARGET__CREATE,
		.key = leader->key,
		.operand_case = ETCD__COMPARE__OPERAND_CREATE_REVISION,
		.create_revision = leader->rev };
	struct kv_guard guard;
	enum grpc_code code = etcd_compare_guard(op, &compare, &guard);

	if (code != GRPC_OK)
		return code;
	operation_begin_guards(op);
	kv_guard_put(&op->txn, &guard);
	operation_of_step(op, REQUEST_WRITE, step);
	return GRPC_OK;
}

static enum grpc_code parse_etcd_proclaim(struct unary_call *c, const void *request)
{
	const Etcd__ProclaimRequest *q = request;
	Etcd__PutRequest put = ETCD__PUT_REQUEST__INIT;
	struct kv_step step;
	enum grpc_code code;

	if (q->leader == NULL)
		return etcd_fail(&c->op->why, ETCD_NO_LEADER_KEY);
	put.key = q->leader->key;
	put.value = q->value;
	put.lease = q->leader->lease;
	put.ignore_lease = put.lease == 0; /* a key without a lease would lead for ever */
	code = etcd_put_step(c->op, &put, &step);
	return code != GRPC_OK ? code : write_as_leader(c->op, q->leader, &step);
}

static enum grpc_code render_etcd_proclaim(struct unary_call *c, const struct answer *a)
{
	if (a->error != ERR_OK)
		return etcd_fail(&c->op->why, ETCD_NOT_ELECTED);
	unary_put_header(c, a->result.revision);
	return GRPC_OK;
}

const struct unary etcd_proclaim = { &etcd__proclaim_request__descriptor, parse_etcd_proclaim,
	render_etcd_proclaim, { ERR_CONDITION, ERR_NO_KEY } };

static enum grpc_code parse_etcd_resign(struct unary_call *c, const void *request)
{
	const Etcd__LeaderKey *leader = ((const Etcd__ResignRequest *)request)->leader;

	if (leader == NULL)
		return etcd_fail(&c->op->why, ETCD_NO_LEADER_KEY);
	return write_as_leader(
	    c->op, leader, &(struct kv_step){ .kind = STEP_DELETE, .key = proto_bytes(leader->key) });
}

/* Resign also succeeds for a client that does not lead any more. */
static enum grpc_code render_etcd_resign(struct unary_call *c, const struct answer *a)
{
	unary_put_header(c, a->result.revision);
	return GRPC_OK;
}

const struct unary etcd_resign = { &etcd__resign_request__descriptor, parse_etcd_resign, render_etcd_resign,
	{ ERR_CONDITION } };

/* --- Leader --- */

static enum grpc_code parse_etcd_leader(struct unary_call *c, const void *request)
{
	const Etcd__LeaderRequest *q = request;
	struct operation *op = c->op;
	enum grpc_code code = queue_parse_name(proto_bytes(q->name), KV_KEY_BYTES_MAX, &op->key, &op->why);

	if (code == GRPC_OK)
		queue_read_first(op, buf_bytes(&op->key));
	return code;
}

static enum grpc_code render_etcd_leader(struct unary_call *c, const struct answer *a)
{
	Etcd__LeaderResponse response = ETCD__LEADER_RESPONSE__INIT;
	Etcd__Header header = unary_header(c, a->result.revision);
	struct reader steps = reader_of(a->result.steps);
	struct kv_record first = queue_next_record(&steps);
	Etcd__KeyValue kv = proto_key_value(&first);

	if (first.create == 0)
		return etcd_fail(&c->op->why, ETCD_NOBODY_ELECTED);
	response.header = &header;
	response.kv = &kv;
	proto_pack(c->out, &response.base);
	return GRPC_OK;
}

const struct unary etcd_leader = { &etcd__leader_request__descriptor, parse_etcd_leader, render_etcd_leader,
	{ ERR_OK } };
