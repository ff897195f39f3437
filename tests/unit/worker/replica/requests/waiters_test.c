/* Clients that ask a node for a lock: in a crowd, with a hang-up, and while their principal changes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/net/flow.h"
#include "tests/common/replica_alone.h"
#include "worker/replica/base/context.h"
#include "worker/kv/format/feature.h"

/* A quarter of the requests that a replica takes, and one more. */
#define CROWD 251
#define LATECOMER 1000

static void ask_with_key(struct alone *a, uint64_t id, uint32_t wait_ms, const char *key)
{
	struct kv_step step = {
		.kind = STEP_LOCK, .flags = KV_EXTENDED, .key = bytes_text("job"), .lease = id, .ttl_ms = 5000
	};
	struct ipc_request q = { .id = id, .kind = REQUEST_LOCK, .time_ms = 1000, .wait_ms = wait_ms };
	struct buf txn = { 0 };

	alone_put_txn(&txn, &step);
	q.token = bytes_text(key);
	q.operation = buf_bytes(&txn);
	replica_request(a->replica, ALONE_CLIENT, &q, a->now);
	alone_pass(a, 0);
	alone_clear(a);
	buf_free(&txn);
}

static void ask_for_lock(struct alone *a, uint64_t id, uint32_t wait_ms)
{
	ask_with_key(a, id, wait_ms, "");
}

static void a_waiter_behind_a_crowd_is_answered_in_time(void **state)
{
	struct alone *a = alone_new("n1=n1:1, n2=n2:1, n3=n3:1");

	(void)state;
	a->level_most = a->level_said = FEATURE_LEVEL_MOST;
	alone_kill(a);
	alone_form(a);
	alone_append(a, 2, 2, alone_view(a).last, 1);
	for (uint64_t id = 1; id <= CROWD; id++)
		ask_for_lock(a, id, 60000);
	ask_for_lock(a, LATECOMER, 500);
	alone_pass(a, 1400);
	assert_null(alone_answered(a, LATECOMER));
	alone_pass(a, 300);
	assert_non_null(alone_answered(a, LATECOMER));
	assert_int_equal(alone_answered(a, LATECOMER)->error, ERR_BUSY);
	assert_int_equal(alone_answered(a, LATECOMER)->applied, APPLIED_NO);
	assert_int_equal(a->answer_count, 1);
	alone_free(a);
}

/* The client hangs up while the grant is under way. Returns the lease that holds the lock in the end, or 0. */
static uint64_t holder_after_a_hang_up(const char *key)
{
	const struct kv_step look = { .kind = STEP_GET_LOCK, .flags = KV_EXTENDED, .key = bytes_text("job") };
	struct alone *a = alone_new("n1=n1:1, n2=n2:1, n3=n3:1");
	struct buf txn = { 0 }, encoded = { 0 };
	struct kv_step_result step;
	struct kv_result result;
	struct kv_lock lock;
	struct reader r;

	a->level_most = a->level_said = FEATURE_LEVEL_MOST;
	alone_kill(a);
	alone_form(a);
	alone_elect(a);
	alone_accept_all(a);
	ask_with_key(a, 7, 0, key);
	replica_cancel(a->replica, ALONE_CLIENT, 7);
	for (int i = 0; i < 4; i++) {
		alone_pass(a, 10);
		alone_accept_all(a);
	}
	alone_put_txn(&txn, &look);
	assert_int_equal(kv_read(a->replica->kv, CALLER_NODE, buf_bytes(&txn), &encoded), ERR_OK);
	r = reader_of(buf_bytes(&encoded));
	assert_true(kv_result_get(&r, &result));
	r = reader_of(result.steps);
	assert_true(kv_step_result_get(&r, &step));
	r = reader_of(step.records);
	assert_true(kv_lock_get(&r, &lock));
	buf_free(&txn);
	buf_free(&encoded);
	alone_free(a);
	return lock.lease;
}

static void a_hang_up_releases_the_lock_unless_the_request_may_be_repeated(void **state)
{
	(void)state;
	assert_int_equal(holder_after_a_hang_up(""), 0);
	assert_int_equal(holder_after_a_hang_up("key"), 7);
}

/* Returns the flow of the one write that was forwarded, which must begin with a step of this kind. */
static uint64_t take_forwarded(struct alone *a, enum kv_step_kind kind)
{
	struct peer_forward m = { 0 };
	struct kv_command command;
	struct kv_step step;
	struct kv_txn txn;
	struct reader r;

	assert_int_equal(alone_sent(a, PEER_FORWARD), 1);
	for (size_t i = 0; i < a->frame_count; i++) {
		r = reader_of(blob_bytes(a->frames[i].bytes));
		assert_true(wire_get_u8(&r) != PEER_FORWARD || peer_forward_get(&r, &m));
	}
	r = reader_of(m.command);
	assert_true(kv_command_get(&r, &command));
	r = reader_of(command.txn);
	assert_true(kv_txn_get(&r, &txn));
	r = reader_of(txn.steps);
	assert_true(kv_step_get(&r, &step));
	assert_int_equal(step.kind, kind);
	alone_clear(a);
	return m.flow;
}

/* The leader keeps the order only within a flow, and may still hold the request when its time is up here. */
static void check_flow_of_withdrawal(bool deletes_principal)
{
	static const uint8_t token[1 + KV_DIGEST_BYTES] = { CREDENTIAL_TOKEN, 7 };
	struct alone *a = alone_new("n1=n1:1, n2=n2:1, n3=n3:1");
	struct buf principal = { 0 }, txn = { 0 };
	uint64_t flow;

	a->level_most = a->level_said = FEATURE_LEVEL_MOST;
	alone_kill(a);
	alone_form(a);
	alone_append(a, 2, 2, alone_view(a).last, 1);
	kv_principal_put(
	    &principal, &(struct kv_principal){ .admin = 1, .digest = bytes_of(token + 1, KV_DIGEST_BYTES) });
	alone_replicate(
	    a, 2, &(struct kv_step){ STEP_PUT_PRINCIPAL, bytes_text("app"), .value = buf_bytes(&principal) });
	alone_put_txn(&txn, &(struct kv_step){ STEP_LOCK, bytes_text("job"), .flags = KV_EXTENDED, .lease = 7,
				.ttl_ms = 5000 });
	replica_request(a->replica, ALONE_CLIENT,
	    &(struct ipc_request){ .id = 1,
		.kind = REQUEST_LOCK,
		.time_ms = 100,
		.flow = FLOW_KIND_IPV4 | 1,
		.credential = bytes_of(token, sizeof(token)),
		.operation = buf_bytes(&txn) },
	    a->now);
	alone_pass(a, 0);
	flow = take_forwarded(a, STEP_LOCK);
	assert_int_not_equal(flow_principal(flow), 0);
	if (deletes_principal)
		alone_replicate(a, 2, &(struct kv_step){ STEP_DELETE_PRINCIPAL, .key = bytes_text("app") });
	replica_cancel(a->replica, ALONE_CLIENT, 1);
	for (int i = 0; i < 40 && alone_sent(a, PEER_FORWARD) == 0; i++)
		alone_pass(a, 10);
	assert_int_equal(take_forwarded(a, STEP_WITHDRAW), flow);
	buf_free(&principal);
	buf_free(&txn);
	alone_free(a);
}

static void a_withdrawal_takes_the_turns_of_the_request_that_it_withdraws(void **state)
{
	(void)state;
	check_flow_of_withdrawal(false);
	check_flow_of_withdrawal(true);
}

static void pass_slowly(struct alone *a, int ms)
{
	for (int i = 0; i < ms; i++)
		alone_pass(a, 1);
}

static const uint8_t root_token[1 + KV_DIGEST_BYTES] = { CREDENTIAL_TOKEN, 1 },
				    app_token[1 + KV_DIGEST_BYTES] = { CREDENTIAL_TOKEN, 2 };

static struct kv_step_result expect_success(struct alone *a, uint64_t id)
{
	struct kv_step_result step;
	struct kv_result result;
	struct reader r;

	assert_non_null(alone_answered(a, id));
	assert_int_equal(alone_answered(a, id)->error, ERR_OK);
	r = reader_of(blob_bytes(alone_answered(a, id)->result));
	assert_true(kv_result_get(&r, &result));
	assert_int_equal(result.error, ERR_OK);
	r = reader_of(result.steps);
	assert_true(kv_step_result_get(&r, &step));
	return step;
}

static void send_as(struct alone *a, const uint8_t *token, uint64_t id, struct kv_step step, uint32_t wait_ms)
{
	struct buf txn = { 0 };

	alone_put_txn(&txn, &step);
	replica_request(a->replica, ALONE_CLIENT,
	    &(struct ipc_request){ .id = id,
		.kind = step.kind == STEP_LOCK ? REQUEST_LOCK : REQUEST_WRITE,
		.time_ms = 1000,
		.wait_ms = wait_ms,
		.credential = bytes_of(token, sizeof(root_token)),
		.operation = buf_bytes(&txn) },
	    a->now);
	buf_free(&txn);
}

static void ask_as(struct alone *a, const uint8_t *token, uint64_t id, struct kv_step step)
{
	send_as(a, token, id, step, step.kind == STEP_LOCK ? 60000 : 0);
	pass_slowly(a, 10);
	if (step.kind != STEP_LOCK)
		expect_success(a, id);
}

static void put_admin(
    struct alone *a, uint64_t id, const char *name, const uint8_t *token, uint64_t expires_ms)
{
	struct buf principal = { 0 };

	kv_principal_put(&principal, &(struct kv_principal){ .admin = 1,
					 .digest = bytes_of(token + 1, KV_DIGEST_BYTES),
					 .traits = expires_ms != 0 ? TRAIT_EXPIRES : 0,
					 .expires_ms = expires_ms });
	ask_as(a, root_token, id,
	    (struct kv_step){ STEP_PUT_PRINCIPAL, bytes_text(name), .value = buf_bytes(&principal) });
	buf_free(&principal);
}

#define LOCK_FOR(id)                                                                                         \
	((struct kv_step){                                                                                   \
	    STEP_LOCK, bytes_text("job"), .flags = KV_EXTENDED, .lease = (id), .ttl_ms = 5000 })
#define REVOKE(id) ((struct kv_step){ STEP_REVOKE, .flags = KV_EXTENDED, .lease = (id) })
#define HOLDER 6
#define WAITER 7 /* its lease, and the id of its request */

/* Root holds the lock, and app waits for it. */
static struct alone *begin_waiting(uint32_t wait_ms)
{
	struct alone *a = alone_new("n1=n1:1");

	a->level_most = a->level_said = FEATURE_LEVEL_MOST;
	alone_kill(a);
	pass_slowly(a, 2 * ALONE_LISTEN_MS);
	put_admin(a, 1, "root", root_token, 0);
	put_admin(a, 2, "app", app_token, 0);
	ask_as(a, root_token, 3, (struct kv_step){ STEP_SET_ACCESS, .flags = KV_EXTENDED, .number = 1 });
	ask_as(a, root_token, 4, LOCK_FOR(HOLDER));
	send_as(a, app_token, WAITER, LOCK_FOR(WAITER), wait_ms);
	pass_slowly(a, 10);
	return a;
}

/* The hand-over drops its claim and ends its lease, which the leader deletes only after a rest. */
static void drop_waiter(struct alone *a)
{
	put_admin(a, 10, "app", app_token, UINT32_MAX);
	assert_null(alone_answered(a, WAITER));
	ask_as(a, root_token, 11, REVOKE(HOLDER));
}

static void a_waiter_whose_principal_has_changed_asks_again_until_its_old_lease_is_gone(void **state)
{
	struct alone *a = begin_waiting(60000);

	(void)state;
	drop_waiter(a);
	pass_slowly(a, 300);
	assert_int_not_equal(expect_success(a, WAITER).holds, 0);
	alone_free(a);
}

/* The wait ends while the state lane has the request that meets the ended lease. */
static void a_waiter_is_not_told_of_its_ended_lease_at_its_deadline(void **state)
{
	struct alone *a = begin_waiting(200);

	(void)state;
	put_admin(a, 10, "app", app_token, UINT32_MAX);
	a->state_waits = true;
	send_as(a, root_token, 11, REVOKE(HOLDER), 0);
	for (int i = 0; i < 2; i++) {
		pass_slowly(a, 1);
		alone_state_turn(a);
	}
	pass_slowly(a, 200);
	a->state_waits = false;
	pass_slowly(a, 1000);
	expect_success(a, WAITER);
	alone_free(a);
}

/* So the HTTP worker repeats it to the next consensus worker, and a client with an Idempotency-Key to any node. */
static void a_repeated_request_is_not_told_of_its_ended_lease(void **state)
{
	(void)state;
	for (uint32_t wait_ms = 0; wait_ms <= 60000; wait_ms += 60000) {
		struct alone *a = begin_waiting(60000);

		drop_waiter(a);
		replica_cancel(a->replica, ALONE_CLIENT, WAITER);
		send_as(a, app_token, 12, LOCK_FOR(WAITER), wait_ms);
		pass_slowly(a, 400);
		assert_int_not_equal(expect_success(a, 12).holds, 0);
		alone_free(a);
	}
}

static void a_refusal_for_load_does_not_end_a_wait(void **state)
{
	struct alone *a = begin_waiting(3000);
	const uint32_t requests_max = a->replica->o.requests_max;

	(void)state;
	/* The look that finds the claim gone passes, and the request for the lock after it does not. */
	drop_waiter(a);
	a->replica->o.requests_max = 0;
	pass_slowly(a, 1000);
	assert_null(alone_answered(a, WAITER));
	a->replica->o.requests_max = requests_max;
	pass_slowly(a, 300);
	assert_int_not_equal(expect_success(a, WAITER).holds, 0);
	alone_free(a);
}

static void a_wait_that_is_refused_throughout_ends_in_time(void **state)
{
	struct alone *a = begin_waiting(500);

	(void)state;
	a->replica->o.requests_max = 0;
	pass_slowly(a, 600);
	assert_null(alone_answered(a, WAITER));
	pass_slowly(a, 880);
	assert_non_null(alone_answered(a, WAITER));
	assert_int_equal(alone_answered(a, WAITER)->error, ERR_BUSY);
	alone_free(a);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_waiter_behind_a_crowd_is_answered_in_time),
		cmocka_unit_test(a_hang_up_releases_the_lock_unless_the_request_may_be_repeated),
		cmocka_unit_test(a_withdrawal_takes_the_turns_of_the_request_that_it_withdraws),
		cmocka_unit_test(a_waiter_whose_principal_has_changed_asks_again_until_its_old_lease_is_gone),
		cmocka_unit_test(a_waiter_is_not_told_of_its_ended_lease_at_its_deadline),
		cmocka_unit_test(a_repeated_request_is_not_told_of_its_ended_lease),
		cmocka_unit_test(a_refusal_for_load_does_not_end_a_wait),
		cmocka_unit_test(a_wait_that_is_refused_throughout_ends_in_time),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
