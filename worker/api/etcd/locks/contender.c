#include "worker/api/etcd/locks/contender.h"

#include <inttypes.h>

#include "worker/api/etcd/locks/queue.h"

/* As in etcd. */
#define OWN_LEASE_MS 60000
#define RENEWAL_MS (OWN_LEASE_MS / 3)
#define WITHDRAWAL_MS 60000

static struct bytes prefix_of_contender(const struct contender *w)
{
	return bytes_of(w->key.data, w->prefix_bytes);
}

static struct instant from_now(const struct call *c, int64_t ms)
{
	return instant_add(c->env->now(c), span_ms(ms));
}

/* --- the operations --- */

static void put_key_guard(struct operation *op, const struct contender *w, enum kv_target target,
    enum kv_relation relation, uint64_t revision)
{
	operation_begin_guards(op);
	kv_guard_put(&op->txn, &(struct kv_guard){ .kind = GUARD_COMPARE,
				   .key = buf_bytes(&w->key),
				   .target = (uint8_t)target,
				   .relation = (uint8_t)relation,
				   .number = revision });
}

static void make_join(struct operation *op, const struct contender *w)
{
	struct kv_step put = { .kind = STEP_PUT,
		.key = buf_bytes(&w->key),
		.value = buf_bytes(&w->value),
		.flags = KV_EXTENDED,
		.lease = w->lease };

	/* Two kinds of write must neither create the key nor change its value: one that takes the key back from another call, and one
	 * of a detached call, which only needs a revision for its withdrawal. The client may have gone on with another call. */
	if (w->create != 0 || w->detached) {
		put_key_guard(
		    op, w, TARGET_CREATE, w->create != 0 ? RELATION_EQUAL : RELATION_GREATER, w->create);
		put.options = KV_KEEP_VALUE;
		put.value.size = 0;
	}
	op->kind = REQUEST_WRITE;
	operation_begin_steps(op);
	kv_step_put(&op->txn, &put);
	kv_step_put(&op->txn, &(struct kv_step){ .kind = STEP_GET, .key = put.key });
	queue_put_first_step(&op->txn, prefix_of_contender(w), KV_KEYS_ONLY);
	operation_end(op);
}

/* A look reads the lease too, because a key can outlive its lease for a moment. The user may be unable to read its other keys. */
static void make_look(struct operation *op, const struct contender *w)
{
	op->kind = REQUEST_READ;
	operation_begin_steps(op);
	kv_step_put(&op->txn, &(struct kv_step){ .kind = w->owns_lease ? STEP_RENEW : STEP_GET_LEASE,
				  .flags = KV_EXTENDED | (w->owns_lease ? 0 : KV_KEYS_ONLY),
				  .lease = w->lease,
				  .limit = w->owns_lease ? 0 : 1 });
	kv_step_put(&op->txn, &(struct kv_step){ .kind = STEP_GET, .key = buf_bytes(&w->key) });
	queue_put_predecessor_step(&op->txn, prefix_of_contender(w), w->create);
	operation_end(op);
}

static void make_withdrawal(struct operation *op, const struct contender *w)
{
	if (w->owns_lease) {
		operation_of_step(op, REQUEST_WRITE,
		    &(struct kv_step){ .kind = STEP_REVOKE, .flags = KV_EXTENDED, .lease = w->lease });
		return;
	}
	put_key_guard(op, w, TARGET_MODIFY, RELATION_EQUAL, w->written);
	operation_of_step(
	    op, REQUEST_WRITE, &(struct kv_step){ .kind = STEP_DELETE, .key = buf_bytes(&w->key) });
}

/* --- the next step --- */

static bool has_key_to_withdraw(const struct contender *w)
{
	return w->unsure || (w->written != 0 && !w->may_be_held);
}

static void enter_stage(struct call *c, enum contender_stage stage)
{
	struct operation *op = c->env->operation;
	struct contender *w = c->data;

	if (w->detached && !has_key_to_withdraw(w)) {
		grpc_finish(c, GRPC_CANCELLED);
		return;
	}
	/* After a write without an answer, only a further write shows which revision the withdrawal must name. */
	if (w->detached)
		stage = w->unsure && !w->owns_lease ? CONTENDER_JOINS : CONTENDER_WITHDRAWS;
	operation_clear(op);
	if (stage == CONTENDER_GRANTS)
		operation_of_step(op, REQUEST_WRITE,
		    &(struct kv_step){ .kind = STEP_GRANT, .flags = KV_EXTENDED, .ttl_ms = OWN_LEASE_MS });
	else if (stage == CONTENDER_JOINS)
		make_join(op, w);
	else if (stage == CONTENDER_WITHDRAWS)
		make_withdrawal(op, w);
	else
		make_look(op, w);
	w->stage = stage;
	long_poll_ask(c, &w->poll);
}

static void join_with_lease(struct call *c, uint64_t lease)
{
	struct contender *w = c->data;

	w->lease = lease;
	if (lease > KV_LEASE_ID_MAX)
		buf_printf(&w->key, "-%" PRIx64, -lease);
	else
		buf_printf(&w->key, "%" PRIx64, lease);
	enter_stage(c, CONTENDER_JOINS);
}

static void watch_predecessor(struct call *c, struct bytes predecessor, uint64_t revision)
{
	struct contender *w = c->data;
	const struct kv_keys keys[] = { { .key = predecessor }, { .key = buf_bytes(&w->key) } };

	long_poll_watch(c, &w->poll, &(struct watch_target){ keys, 2, WATCH_DELETES, LEVEL_STALE, revision });
	if (w->owns_lease)
		w->poll.due = from_now(c, RENEWAL_MS);
}

static void win_contest(struct call *c, uint64_t revision)
{
	struct contender *w = c->data;

	w->may_be_held = true;
	w->respond(c, revision);
	grpc_finish(c, GRPC_OK);
}

static void lose_place(struct call *c)
{
	grpc_finish(c, etcd_fail(grpc_why(c), ETCD_SESSION_EXPIRED));
}

/* --- answers --- */

static struct kv_lease next_lease_result(struct reader *steps)
{
	struct kv_step_result step;
	struct kv_lease lease;
	struct reader records;

	if (!kv_step_result_get(steps, &step))
		return (struct kv_lease){ 0 };
	records = reader_of(step.records);
	return kv_lease_get(&records, &lease) ? lease : (struct kv_lease){ 0 };
}

static void on_join_result(struct call *c, struct reader steps, uint64_t revision)
{
	struct contender *w = c->data;
	bool is_first;

	queue_next_record(&steps); /* of the put */
	w->create = queue_next_record(&steps).create;
	is_first = w->create != 0 && queue_next_record(&steps).create == w->create;
	w->written = revision;
	w->unsure = false;
	w->may_be_held = is_first && w->create != revision && !w->owns_lease;
	buf_free(&w->value);
	c->held = 0;
	if (is_first && !w->detached)
		win_contest(c, revision);
	else
		enter_stage(c, CONTENDER_LOOKS);
}

static void on_look_result(struct call *c, struct reader steps, uint64_t revision)
{
	struct contender *w = c->data;
	struct kv_lease lease = next_lease_result(&steps);
	struct kv_record own = queue_next_record(&steps), predecessor = queue_next_record(&steps);

	if (lease.left_ms == 0 || own.create != w->create)
		lose_place(c);
	else if (predecessor.create != 0)
		watch_predecessor(c, predecessor.key, revision);
	else if (own.modify != w->written)
		enter_stage(c, CONTENDER_JOINS);
	else
		win_contest(c, revision);
}

static void on_contender_failure(struct call *c, const struct answer *a)
{
	struct contender *w = c->data;
	bool passes = err_retry(a->error) == RETRY_HERE || err_retry(a->error) == RETRY_LEADER;

	if (w->stage == CONTENDER_JOINS)
		w->unsure = passes && (w->unsure || a->applied != APPLIED_NO);
	/* A contender that may have a key in the queue keeps its place through a trouble that passes. */
	if (passes && (w->unsure || w->written != 0))
		long_poll_pause(c, &w->poll);
	else if (w->written != 0 && (a->error == ERR_NO_LEASE || a->error == ERR_CONDITION))
		lose_place(c);
	else
		grpc_finish(c, etcd_fail_for(grpc_why(c), a));
}

static void on_contender_result(struct call *c, const struct call_answer *given)
{
	struct contender *w = c->data;
	struct buf why = { 0 };
	struct answer a = dialect_decode(given->kind, given->from, &why);
	struct reader steps = reader_of(a.result.steps);

	if (a.error != ERR_OK)
		on_contender_failure(c, &a);
	else if (w->stage == CONTENDER_GRANTS)
		join_with_lease(c, next_lease_result(&steps).id);
	else if (w->stage == CONTENDER_JOINS)
		on_join_result(c, steps, a.result.revision);
	else if (w->stage == CONTENDER_WITHDRAWS)
		grpc_finish(c, GRPC_CANCELLED);
	else if (w->detached)
		enter_stage(c, CONTENDER_WITHDRAWS);
	else
		on_look_result(c, steps, a.result.revision);
	buf_free(&why);
}

void contender_answer(struct call *c, const struct call_answer *given)
{
	struct contender *w = c->data;
	struct kv_events events;
	enum long_poll_news news = long_poll_receive(c, &w->poll, given, &events);

	if (news == LONG_POLL_RESULT)
		on_contender_result(c, given);
	else if (news == LONG_POLL_EVENTS || w->detached)
		enter_stage(c, CONTENDER_LOOKS);
}

/* --- the call --- */

static enum grpc_code check_contender(struct call *c, struct bytes name, struct bytes value)
{
	const struct limits *limits = c->env->operation->limits;
	struct contender *w = c->data;

	if (c->env->node.stopping)
		return etcd_fail(grpc_why(c), ETCD_STOPPED);
	if (c->env->node.stuck)
		return queue_fail_stuck(grpc_why(c));
	if (value.size > limits->value_bytes)
		return etcd_fail(grpc_why(c), ETCD_TOO_LARGE);
	if (value.size > call_room(c))
		return etcd_fail(grpc_why(c), ETCD_TOO_MANY_REQUESTS);
	return queue_parse_name(name, limits->key_bytes, &w->key, grpc_why(c));
}

void contender_begin(struct call *c, struct bytes name, int64_t lease, struct bytes value,
    void (*respond)(struct call *c, uint64_t revision))
{
	enum grpc_code code = check_contender(c, name, value);
	struct contender *w = c->data;

	if (code != GRPC_OK) {
		grpc_finish(c, code);
		return;
	}
	c->endless = c->waits = true;
	c->held = value.size;
	buf_append(&w->value, value);
	w->respond = respond;
	w->prefix_bytes = w->key.size;
	w->owns_lease = lease == 0;
	if (w->owns_lease)
		enter_stage(c, CONTENDER_GRANTS);
	else
		join_with_lease(c, (uint64_t)lease);
}

/* Returns true if the call has finished. */
static bool expire_contender(struct call *c)
{
	struct contender *w = c->data;

	if (w->detached && instant_passed(w->give_up, c->env->now(c)))
		grpc_finish(c, GRPC_CANCELLED);
	else if (!w->detached && c->env->node.stuck)
		grpc_finish(c, queue_fail_stuck(grpc_why(c)));
	else if (!w->detached && !grpc_expire(c) && w->grpc.needs_leader && c->env->node.cut_off)
		grpc_finish(c, etcd_fail(grpc_why(c), ETCD_NO_LEADER));
	return c->state != CALL_OPEN;
}

void contender_tick(struct call *c)
{
	struct contender *w = c->data;

	if (!expire_contender(c) && long_poll_is_due(c, &w->poll))
		enter_stage(c, w->stage);
}

void contender_stop(struct call *c)
{
	if (!((struct contender *)c->data)->detached)
		grpc_finish(c, etcd_fail(grpc_why(c), ETCD_STOPPED));
}

bool contender_detaches(struct call *c)
{
	struct contender *w = c->data;

	w->detached = true;
	w->poll.due = c->env->now(c);
	w->give_up = from_now(c, WITHDRAWAL_MS);
	return has_key_to_withdraw(w) || (w->stage == CONTENDER_JOINS && w->poll.asked);
}

void contender_end(struct call *c)
{
	struct contender *w = c->data;

	buf_free(&w->key);
	buf_free(&w->value);
	grpc_end(c);
}
