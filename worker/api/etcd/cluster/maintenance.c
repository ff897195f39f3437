#include <inttypes.h>

#include "worker/api/call_mode.h"
#include "worker/api/etcd/cluster/alarm.h"
#include "worker/api/etcd/served.h"
#include "worker/api/etcd_version.h"

/* Status, Hash and Defragment, which concern only this node. */

#define DEFRAGMENT_MS_MAX (60 * 60 * 1000)

static enum grpc_code parse_for_status(struct unary_call *c, const void *request)
{
	(void)request;
	c->op->kind = REQUEST_STATUS;
	return GRPC_OK;
}

static enum grpc_code parse_etcd_status(struct unary_call *c, const void *request)
{
	c->op->as_node = c->node->open_members;
	return parse_for_status(c, request);
}

static void put_status_error(struct buf *out, const struct buf *text)
{
	Etcd__StatusResponse part = ETCD__STATUS_RESPONSE__INIT;
	ProtobufCBinaryData item = proto_data(buf_bytes(text));

	part.n_errors = 1;
	part.errors = &item;
	proto_pack(out, &part.base);
}

static void put_status_errors(struct buf *out, const struct status_node *s)
{
	const struct alarms alarms = alarms_of_status(s);
	struct buf text = { 0 };

	if (s->leader == 0) {
		etcd_fail(&text, ETCD_NO_LEADER);
		put_status_error(out, &text);
	}
	for (size_t i = 0; i < alarms.count; i++) {
		buf_clear(&text);
		buf_printf(&text, "memberID:%" PRIu64 " alarm:%s ", alarms.list[i].member_id,
		    alarms.list[i].alarm == ETCD__ALARM_TYPE__NOSPACE ? "NOSPACE" : "CORRUPT");
		put_status_error(out, &text);
	}
	buf_free(&text);
}

static enum grpc_code render_etcd_status(struct unary_call *c, const struct answer *a)
{
	Etcd__StatusResponse response = ETCD__STATUS_RESPONSE__INIT;
	Etcd__Header header = unary_header(c, a->revision);
	const struct status_node *s = &a->status;
	char version[] = ETCD_VERSION, storage_version[] = ETCD_CLUSTER_VERSION;
	Etcd__Empty downgrade = ETCD__EMPTY__INIT;

	response.header = &header;
	response.version = version;
	response.db_size = (int64_t)s->state_bytes;
	response.db_size_in_use = (int64_t)s->state_used_bytes;
	response.leader = s->leader_id;
	response.raft_index = s->commit;
	response.raft_term = s->term;
	response.raft_applied_index = s->applied;
	response.is_learner = s->role == ROLE_LEARNER;
	response.storage_version = storage_version;
	response.db_size_quota = (int64_t)s->quota_bytes;
	response.downgrade_info = &downgrade;
	proto_pack(c->out, &response.base);
	put_status_errors(c->out, s);
	return GRPC_OK;
}

const struct unary etcd_status = { &etcd__empty__descriptor, parse_etcd_status, render_etcd_status,
	{ ERR_OK } };

static enum grpc_code render_state_hash(struct unary_call *c, const struct answer *a)
{
	Etcd__HashKvResponse response = ETCD__HASH_KV_RESPONSE__INIT;
	Etcd__Header header = unary_header(c, a->revision);

	response.header = &header;
	response.hash = (uint32_t)a->status.hash_low;
	proto_pack(c->out, &response.base);
	return GRPC_OK;
}

const struct unary etcd_hash = { &etcd__empty__descriptor, parse_for_status, render_state_hash, { ERR_OK } };

/* The collector gives space back all the time. What is left of a defragmentation is that compacted values leave the files.
 * The program etcd answers when that is done, as etcd does. Jobs that were written for holdfastd count on an answer within
 * etcdctl's five seconds. The work goes on in both cases, also if the client gives up. */
static enum grpc_code parse_etcd_defragment(struct unary_call *c, const void *request)
{
	(void)request;
	c->op->kind = call_mode_has(c->node, ETCD_MODE_DEFRAGMENT_WAITS) ? REQUEST_DEFRAGMENT : REQUEST_PURGE;
	c->op->wait_ms = call_mode_has(c->node, ETCD_MODE_DEFRAGMENT_WAITS) ? DEFRAGMENT_MS_MAX : 0;
	return GRPC_OK;
}

static enum grpc_code render_etcd_defragment(struct unary_call *c, const struct answer *a)
{
	unary_put_header(c, a->revision);
	return GRPC_OK;
}

const struct unary etcd_defragment = { &etcd__empty__descriptor, parse_etcd_defragment,
	render_etcd_defragment, { ERR_OK } };
