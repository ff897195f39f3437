#include <inttypes.h>
#include <stdlib.h>

#include "worker/api/etcd/served.h"
#include "worker/api/etcd_version.h"

/* Status, Alarm and Defragment, which all follow from the status of this node. */

static enum grpc_code parse_for_status(struct unary_call *c, const void *request)
{
	(void)request;
	c->op->kind = REQUEST_STATUS;
	return GRPC_OK;
}

static bool is_alarmed(const struct status_node *s, Etcd__AlarmType type)
{
	return type == ETCD__ALARM_TYPE__NOSPACE ? s->full != 0 : s->quarantined.size > 0 || s->disputed != 0;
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
	struct buf text = { 0 };

	if (s->leader == 0) {
		etcd_fail(&text, ETCD_NO_LEADER);
		put_status_error(out, &text);
	}
	for (Etcd__AlarmType type = ETCD__ALARM_TYPE__NOSPACE; type <= ETCD__ALARM_TYPE__CORRUPT; type++) {
		if (!is_alarmed(s, type))
			continue;
		buf_clear(&text);
		buf_printf(&text, "memberID:%" PRIu64 " alarm:%s ", s->incarnation,
		    type == ETCD__ALARM_TYPE__NOSPACE ? "NOSPACE" : "CORRUPT");
		put_status_error(out, &text);
	}
	buf_free(&text);
}

static enum grpc_code render_etcd_status(struct unary_call *c, const struct answer *a)
{
	Etcd__StatusResponse response = ETCD__STATUS_RESPONSE__INIT;
	Etcd__Header header = unary_header(c, a->revision);
	const struct status_node *s = &a->status;
	char version[] = ETCD_VERSION;

	response.header = &header;
	response.version = version;
	response.db_size = (int64_t)s->state_bytes;
	response.db_size_in_use = (int64_t)s->state_used_bytes;
	response.leader = s->leader;
	response.raft_index = s->commit;
	response.raft_term = s->term;
	response.raft_applied_index = s->applied;
	response.is_learner = s->role == ROLE_LEARNER;
	proto_pack(c->out, &response.base);
	put_status_errors(c->out, s);
	return GRPC_OK;
}

const struct unary etcd_status = { &etcd__empty__descriptor, parse_for_status, render_etcd_status,
	{ ERR_OK } };

struct alarm_query {
	bool disarms;
	int32_t type;
};

static enum grpc_code refuse_alarm_change(struct unary_call *c)
{
	return etcd_fail_with(&c->op->why, GRPC_UNIMPLEMENTED,
	    "an alarm begins and ends by itself, with its cause; `holdfastctl doctor` names that");
}

static enum grpc_code parse_etcd_alarm(struct unary_call *c, const void *request)
{
	const Etcd__AlarmRequest *q = request;
	struct alarm_query *query;

	if (q->action != ETCD__ALARM_ACTION__GET && q->action != ETCD__ALARM_ACTION__DEACTIVATE)
		return refuse_alarm_change(c);
	c->state = query = xmalloc(sizeof(*query));
	c->free_state = free;
	*query = (struct alarm_query){ q->action == ETCD__ALARM_ACTION__DEACTIVATE, q->alarm };
	return parse_for_status(c, request);
}

static enum grpc_code render_etcd_alarm(struct unary_call *c, const struct answer *a)
{
	const struct alarm_query *query = c->state;

	unary_put_header(c, a->revision);
	for (Etcd__AlarmType type = ETCD__ALARM_TYPE__NOSPACE; type <= ETCD__ALARM_TYPE__CORRUPT; type++) {
		Etcd__AlarmResponse part = ETCD__ALARM_RESPONSE__INIT;
		Etcd__Alarm alarm = ETCD__ALARM__INIT, *list = &alarm;

		if (!is_alarmed(&a->status, type) ||
		    (query->type != ETCD__ALARM_TYPE__ANY && query->type != (int32_t)type))
			continue;
		if (query->disarms)
			return refuse_alarm_change(c);
		alarm.member_id = a->status.incarnation;
		alarm.alarm = type;
		part.n_alarms = 1;
		part.alarms = &list;
		proto_pack(c->out, &part.base);
	}
	return GRPC_OK;
}

const struct unary etcd_alarm = { &etcd__alarm_request__descriptor, parse_etcd_alarm, render_etcd_alarm,
	{ ERR_OK } };

/* The collector gives space back all the time. What is left of a defragmentation is that compacted values leave the files.
 * Operators' scripts call this regularly, and take an error for a fault. */
static enum grpc_code parse_etcd_defragment(struct unary_call *c, const void *request)
{
	(void)request;
	c->op->kind = REQUEST_DEFRAGMENT;
	return GRPC_OK;
}

static enum grpc_code render_etcd_defragment(struct unary_call *c, const struct answer *a)
{
	unary_put_header(c, a->revision);
	return GRPC_OK;
}

const struct unary etcd_defragment = { &etcd__empty__descriptor, parse_etcd_defragment,
	render_etcd_defragment, { ERR_OK } };
