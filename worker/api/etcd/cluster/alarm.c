#include "worker/api/etcd/cluster/alarm.h"

#include <stdlib.h>

#include "worker/api/etcd/served.h"

/* The method Alarm. Only the alarm of quotas is replicated, so only that one can be raised and disarmed. */

static Etcd__Alarm make_alarm(Etcd__AlarmType type, uint64_t member)
{
	Etcd__Alarm alarm = ETCD__ALARM__INIT;

	alarm.alarm = type;
	alarm.member_id = member;
	return alarm;
}

static uint64_t member_of_quota_alarm(const struct status_node *status)
{
	return status->alarm_member != 0 ? status->alarm_member : status->member_id;
}

static bool is_state_doubted(const struct status_node *status)
{
	return status->quarantined.size > 0 || status->disputed != 0;
}

struct alarms alarms_of_status(const struct status_node *status)
{
	struct alarms alarms = { .count = 0 };

	if (status->full != 0)
		alarms.list[alarms.count++] = make_alarm(ETCD__ALARM_TYPE__NOSPACE, status->member_id);
	if (status->alarm != 0 && (status->full == 0 || member_of_quota_alarm(status) != status->member_id))
		alarms.list[alarms.count++] =
		    make_alarm(ETCD__ALARM_TYPE__NOSPACE, member_of_quota_alarm(status));
	if (is_state_doubted(status))
		alarms.list[alarms.count++] = make_alarm(ETCD__ALARM_TYPE__CORRUPT, status->member_id);
	return alarms;
}

struct alarm_call {
	int32_t action, type;
	uint64_t member; /* of the alarm that is raised or disarmed */
	bool has_written;
};

static bool is_about_type(const struct alarm_call *call, Etcd__AlarmType type)
{
	return call->type == ETCD__ALARM_TYPE__ANY || call->type == (int32_t)type;
}

static enum grpc_code refuse_alarm_change(struct unary_call *c)
{
	return etcd_fail_with(&c->op->why, GRPC_UNIMPLEMENTED,
	    "this alarm begins and ends by itself, with its cause; `holdfastctl doctor` names that");
}

static enum grpc_code write_alarm(struct unary_call *c, bool raises)
{
	struct alarm_call *call = c->state;

	operation_of_step(c->op, REQUEST_WRITE,
	    &(struct kv_step){
		.kind = STEP_SET_ALARM, .flags = KV_EXTENDED, .limit = raises, .number = call->member });
	c->asks = call->has_written = true;
	return GRPC_OK;
}

static enum grpc_code parse_etcd_alarm(struct unary_call *c, const void *message)
{
	const Etcd__AlarmRequest *request = message;
	struct alarm_call *call = xmalloc(sizeof(*call));

	*call = (struct alarm_call){
		.action = request->action, .type = request->alarm, .member = request->member_id
	};
	c->state = call;
	c->free_state = free;
	if (call->action == ETCD__ALARM_ACTION__ACTIVATE && call->type == ETCD__ALARM_TYPE__NOSPACE)
		return write_alarm(c, true);
	if (call->action != ETCD__ALARM_ACTION__GET && call->action != ETCD__ALARM_ACTION__DEACTIVATE)
		return refuse_alarm_change(c);
	c->op->kind = REQUEST_STATUS;
	/* etcdctl endpoint health asks for the list. Status shows the alarms too. */
	c->op->as_node = call->action == ETCD__ALARM_ACTION__GET && c->node->open_members;
	return GRPC_OK;
}

static void put_alarm(struct unary_call *c, Etcd__Alarm alarm)
{
	Etcd__AlarmResponse part = ETCD__ALARM_RESPONSE__INIT;
	Etcd__Alarm *list = &alarm;

	part.n_alarms = 1;
	part.alarms = &list;
	proto_pack(c->out, &part.base);
}

/* Without an alarm it writes nothing, so it needs neither a leader nor an admin then. */
static enum grpc_code disarm_alarms(struct unary_call *c, const struct answer *a)
{
	struct alarm_call *call = c->state;
	const bool is_about_space = is_about_type(call, ETCD__ALARM_TYPE__NOSPACE);

	if ((is_about_space && a->status.full != 0) ||
	    (is_about_type(call, ETCD__ALARM_TYPE__CORRUPT) && is_state_doubted(&a->status)))
		return refuse_alarm_change(c);
	if (is_about_space && a->status.alarm != 0) {
		call->member = member_of_quota_alarm(&a->status);
		return write_alarm(c, false);
	}
	unary_put_header(c, a->revision);
	return GRPC_OK;
}

static enum grpc_code render_etcd_alarm(struct unary_call *c, const struct answer *a)
{
	const struct alarm_call *call = c->state;
	const struct alarms alarms = alarms_of_status(&a->status);

	if (call->action == ETCD__ALARM_ACTION__DEACTIVATE && !call->has_written)
		return disarm_alarms(c, a);
	unary_put_header(c, a->revision);
	if (call->action == ETCD__ALARM_ACTION__ACTIVATE ||
	    (call->has_written && unary_first_step(a).was_raised != 0))
		put_alarm(c, make_alarm(ETCD__ALARM_TYPE__NOSPACE, call->member));
	for (size_t i = 0; call->action == ETCD__ALARM_ACTION__GET && i < alarms.count; i++)
		if (is_about_type(call, alarms.list[i].alarm))
			put_alarm(c, alarms.list[i]);
	return GRPC_OK;
}

const struct unary etcd_alarm = { &etcd__alarm_request__descriptor, parse_etcd_alarm, render_etcd_alarm,
	{ ERR_OK } };
