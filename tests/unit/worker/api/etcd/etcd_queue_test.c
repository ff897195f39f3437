#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "tests/common/etcd_drive.h"
#include "tests/common/fake_call.h"
#include "worker/api/etcd/rpc/grpc.h"
#include "worker/kv/lease/timers.h"

/* The services Lock and Election. Their calls share one state machine, and the test decides when each gets its answers. */

#define CALLS_MAX 8
#define TEXT(text) proto_data(bytes_text(text))

static struct etcd_drive d;
static struct proto_memory memory;
static struct fake_call *calls[CALLS_MAX];
static size_t call_count;
static struct buf result, text;

static enum grpc_code call_unary(const struct unary *method, const ProtobufCMessage *request)
{
	buf_clear(&text);
	proto_pack(&text, request);
	return etcd_drive_call(&d, method, buf_bytes(&text));
}

static int setup(void **state)
{
	Etcd__LeaseGrantRequest q = ETCD__LEASE_GRANT_REQUEST__INIT;

	(void)state;
	etcd_drive_start(&d);
	q.ttl = 100;
	for (q.id = 0xa; q.id <= 0xc; q.id++)
		assert_int_equal(call_unary(&etcd_lease_grant, &q.base), GRPC_OK);
	return 0;
}

static int teardown(void **state)
{
	(void)state;
	while (call_count > 0)
		fake_call_free(calls[--call_count]);
	etcd_drive_stop(&d);
	proto_memory_free(&memory);
	buf_free(&result);
	buf_free(&text);
	return 0;
}

/* --- the consensus worker --- */

static struct fake_flight *last_flight(struct fake_call *f)
{
	return &f->flights[f->count - 1];
}

/* Leaves the result in `result`, and gives no answer. */
static void apply_flight(struct fake_call *f)
{
	struct bytes txn = buf_bytes(&last_flight(f)->operation);
	bool writes = last_flight(f)->kind == REQUEST_WRITE;

	buf_clear(&result);
	assert_int_equal(kv_txn_check(txn, writes, FEATURE_LEVEL_MOST), ERR_OK);
	if (writes)
		etcd_drive_write(&d, txn, &result);
	else
		assert_int_equal(kv_read(d.kv, CALLER_NODE, txn, &result), ERR_OK);
}

static void answer_flight(struct fake_call *f, struct bytes encoded, bool more)
{
	fake_call_answer(f, f->count - 1,
	    &(struct ipc_answer){ .revision = kv_meta(d.kv)->revision, .more = more, .result = encoded });
}

static void fail_flight(struct fake_call *f, enum err e, enum applied applied)
{
	fake_call_answer(
	    f, f->count - 1, &(struct ipc_answer){ .error = (uint16_t)e, .applied = (uint8_t)applied });
}

/* Keeps the position in the flight's operation, as the HTTP worker does. Returns false if the watch has nothing to say. */
static bool feed_watch(struct fake_call *f)
{
	struct fake_flight *flight = last_flight(f);
	struct reader r = reader_of(buf_bytes(&flight->operation));
	struct buf moved = { 0 };
	struct kv_result read;
	struct kv_events piece;
	struct kv_watch watch;
	struct bytes encoded;

	operation_clear(&d.op);
	operation_of_step(&d.op, REQUEST_READ,
	    &(struct kv_step){ .kind = STEP_EVENTS,
		.value = buf_bytes(&flight->operation),
		.limit = flight->answered ? 100000 : 0 });
	buf_clear(&result);
	assert_int_equal(kv_read(d.kv, CALLER_NODE, buf_bytes(&d.op.txn), &result), ERR_OK);
	assert_true(kv_watch_get(&r, &watch));
	r = reader_of(buf_bytes(&result));
	assert_true(kv_result_get(&r, &read) && read.error == ERR_OK);
	encoded = unary_first_step(&(struct answer){ .result = read }).records;
	r = reader_of(encoded);
	assert_true(kv_events_get(&r, &piece));
	if (flight->answered && piece.events.size == 0)
		return false;
	watch.revision = piece.revision;
	kv_watch_put(&moved, &watch);
	buf_free(&flight->operation);
	flight->operation = moved;
	answer_flight(f, encoded, true);
	return true;
}

static bool step_call(struct fake_call *f)
{
	if (f->call.state != CALL_OPEN || !last_flight(f)->open)
		return false;
	if (last_flight(f)->kind == REQUEST_WATCH)
		return feed_watch(f);
	apply_flight(f);
	answer_flight(f, buf_bytes(&result), false);
	return true;
}

/* Returns true if the call has finished. */
static bool run_call(struct fake_call *f)
{
	while (step_call(f))
		;
	return f->call.state == CALL_FINISHED;
}

/* --- the HTTP worker --- */

static void pass_time(struct fake_call *f, int64_t ms)
{
	f->now = instant_add(f->now, span_ms(ms));
	fake_call_ops(f)->tick(&f->call);
}

/* The exchange is over. Returns true if the call goes on. */
static bool detach_call(struct fake_call *f)
{
	if (!fake_call_ops(f)->detaches(&f->call))
		return false;
	f->call.state = CALL_OPEN;
	pass_time(f, 100);
	return true;
}

/* --- the clients --- */

static struct fake_call *begin_call(
    const char *path, const ProtobufCMessage *request, const char *const *metadata)
{
	struct fake_call *f = calls[call_count++] = fake_call_new(path);
	struct buf body = { 0 };

	buf_extend(&body, 5);
	proto_pack(&body, request);
	body.data[4] = (uint8_t)(body.size - 5);
	fake_call_begin(f, metadata, buf_bytes(&body));
	buf_free(&body);
	return f;
}

static struct fake_call *begin_lock_with(int64_t lease, const char *const *metadata)
{
	Etcd__LockRequest q = ETCD__LOCK_REQUEST__INIT;

	q.name = TEXT("n");
	q.lease = lease;
	return begin_call("/v3lockpb.Lock/Lock", &q.base, metadata);
}

static struct fake_call *begin_lock(int64_t lease)
{
	return begin_lock_with(lease, NULL);
}

static struct fake_call *begin_campaign(int64_t lease, const char *value)
{
	Etcd__CampaignRequest q = ETCD__CAMPAIGN_REQUEST__INIT;

	q.name = TEXT("n");
	q.lease = lease;
	q.value = TEXT(value);
	return begin_call("/v3electionpb.Election/Campaign", &q.base, NULL);
}

static struct fake_call *wait_in_line(struct fake_call *f)
{
	assert_false(run_call(f));
	assert_int_equal(last_flight(f)->kind, REQUEST_WATCH);
	return f;
}

static void expect_status(struct fake_call *f, enum grpc_code code, const char *why)
{
	assert_true(run_call(f));
	assert_string_equal(buf_text(grpc_why(&f->call)), why);
	assert_int_equal(((struct grpc_call *)f->call.data)->code, code);
}

static void expect_win(struct fake_call *f)
{
	expect_status(f, GRPC_OK, "");
	assert_false(detach_call(f));
}

static void expect_withdrawal(struct fake_call *f)
{
	assert_true(detach_call(f) && run_call(f));
	assert_int_equal(f->call.out.size, 0);
}

static void unlock_key(const char *key)
{
	Etcd__UnlockRequest q = ETCD__UNLOCK_REQUEST__INIT;

	q.key = TEXT(key);
	assert_int_equal(call_unary(&etcd_unlock, &q.base), GRPC_OK);
}

/* `wanted` has the keys in the order of their creation, as "key=value ". */
static void expect_queue(const char *wanted)
{
	Etcd__RangeRequest q = ETCD__RANGE_REQUEST__INIT;
	const Etcd__RangeResponse *r;

	q.key = TEXT("n");
	q.range_end = TEXT("o");
	q.sort_target = ETCD__SORT_TARGET__BY_CREATE;
	assert_int_equal(call_unary(&etcd_range, &q.base), GRPC_OK);
	r = proto_unpack(&memory, &etcd__range_response__descriptor, buf_bytes(&d.out));
	buf_clear(&text);
	for (size_t i = 0; i < r->n_kvs; i++) {
		buf_append(&text, proto_bytes(r->kvs[i]->key));
		buf_append_text(&text, "=");
		buf_append(&text, proto_bytes(r->kvs[i]->value));
		buf_append_text(&text, " ");
	}
	assert_string_equal(buf_text(&text), wanted);
}

/* --- the cases --- */

static void waiters_win_in_the_order_of_their_keys(void **state)
{
	struct fake_call *a = begin_lock(0xc), *b = begin_lock(0xb), *c = begin_lock(0xa);

	(void)state;
	expect_win(a);
	assert_int_equal(a->count, 1);
	wait_in_line(b);
	wait_in_line(c);
	expect_queue("n/c= n/b= n/a= ");
	expect_withdrawal(b);
	wait_in_line(c);
	unlock_key("n/c");
	expect_win(c);
	expect_queue("n/a= ");
}

static void a_waiter_that_fails_leaves_the_queue(void **state)
{
	struct fake_call *f;

	(void)state;
	expect_win(begin_lock(0xa));
	f = wait_in_line(begin_lock_with(0xb, (const char *const[]){ "grpc-timeout", "1S", NULL }));
	assert_int_equal(f->flights[0].time_ms, 0);
	pass_time(f, 1000);
	expect_status(f, GRPC_DEADLINE_EXCEEDED, "context deadline exceeded");
	expect_withdrawal(f);
	f = wait_in_line(begin_lock_with(0xb, (const char *const[]){ "hasleader", "true", NULL }));
	f->env.node.cut_off = true;
	pass_time(f, 100);
	expect_status(f, GRPC_UNAVAILABLE, "etcdserver: no leader");
	expect_withdrawal(f);
	f = wait_in_line(begin_lock(0xb));
	fake_call_ops(f)->stop(&f->call);
	expect_status(f, GRPC_UNAVAILABLE, "etcdserver: server stopped");
	assert_true(detach_call(f));
	fake_call_ops(f)->stop(&f->call);
	assert_true(run_call(f));
	expect_queue("n/a= ");
}

static void a_client_may_go_at_any_step(void **state)
{
	(void)state;
	expect_withdrawal(begin_lock(0xa));
	expect_queue("");
	expect_win(begin_lock(0xa));
	for (int steps = 0; steps < 4; steps++) {
		struct fake_call *f = begin_lock(0xb);

		for (int i = 0; i < steps; i++)
			assert_true(step_call(f));
		expect_withdrawal(f);
		expect_queue("n/a= ");
	}
}

static void a_write_of_unknown_outcome_is_withdrawn_too(void **state)
{
	struct fake_call *f = begin_lock(0xb);

	(void)state;
	expect_win(begin_lock(0xa));
	apply_flight(f);
	fail_flight(f, ERR_RESTARTED, APPLIED_UNKNOWN);
	assert_true(detach_call(f));
	fail_flight(f, ERR_NO_LEADER, APPLIED_NO);
	pass_time(f, 500);
	assert_true(step_call(f));
	fail_flight(f, ERR_TIMEOUT, APPLIED_UNKNOWN);
	expect_queue("n/a= n/b= ");
	pass_time(f, 500);
	assert_true(run_call(f));
	expect_queue("n/a= ");
	/* But not for ever. */
	assert_true(detach_call(f = begin_lock(0xb)));
	pass_time(f, 60000);
	assert_int_equal(f->call.state, CALL_FINISHED);
	fail_flight(f = begin_lock(0xb), ERR_NO_LEADER, APPLIED_NO);
	expect_status(f, GRPC_UNAVAILABLE, "etcdserver: no leader");
	assert_false(detach_call(f));
}

static void a_late_withdrawal_brings_back_no_value_and_no_key(void **state)
{
	struct fake_call *first = begin_campaign(0xa, "old"), *second = begin_campaign(0xa, "old");

	(void)state;
	fail_flight(first, ERR_TIMEOUT, APPLIED_UNKNOWN);
	fail_flight(second, ERR_TIMEOUT, APPLIED_UNKNOWN);
	expect_win(begin_campaign(0xa, "new"));
	expect_withdrawal(first);
	expect_queue("n/a=new ");
	unlock_key("n/a");
	assert_true(detach_call(second) && step_call(second));
	expect_queue("");
	assert_true(run_call(second));
}

static void a_waiter_keeps_its_place_through_faults(void **state)
{
	struct fake_call *f = begin_lock(0xb);

	(void)state;
	expect_win(begin_lock(0xa));
	fail_flight(wait_in_line(f), ERR_COMPACTED, APPLIED_NO);
	pass_time(f, 500);
	fail_flight(f, ERR_NO_LEADER, APPLIED_NO);
	unlock_key("n/a");
	assert_false(run_call(f));
	pass_time(f, 500);
	expect_win(f);
}

static void a_waiter_without_its_lease_or_its_key_does_not_win(void **state)
{
	struct fake_call *b = begin_lock(0xb), *c = begin_lock(0xc);
	Etcd__LeaseId revoke = ETCD__LEASE_ID__INIT;

	(void)state;
	expect_win(begin_lock(0xa));
	wait_in_line(b);
	revoke.id = 0xb;
	assert_int_equal(call_unary(&etcd_lease_revoke, &revoke.base), GRPC_OK);
	expect_status(b, GRPC_UNKNOWN, "mutex: session is expired");
	expect_status(begin_lock(0xb), GRPC_NOT_FOUND, "etcdserver: requested lease not found");
	wait_in_line(c);
	unlock_key("n/c");
	expect_status(c, GRPC_UNKNOWN, "mutex: session is expired");
	/* The time is over, and the leader has not deleted the key yet. */
	c = wait_in_line(begin_lock(0xc));
	unlock_key("n/a");
	kv_set_clock(d.kv, 1, 100000);
	expect_status(c, GRPC_UNKNOWN, "mutex: session is expired");
}

static void a_withdrawal_never_takes_what_another_call_has_won(void **state)
{
	struct fake_call *first = begin_lock(0xb), *second = begin_lock(0xb);

	(void)state;
	expect_win(begin_lock(0xa));
	expect_withdrawal(begin_lock(0xa));
	expect_queue("n/a= ");
	wait_in_line(first);
	assert_true(detach_call(wait_in_line(second)));
	unlock_key("n/a");
	expect_win(first);
	assert_true(run_call(second));
	expect_queue("n/b= ");
	/* The repetition of a call keeps the place. */
	assert_true(detach_call(first = wait_in_line(begin_lock(0xc))));
	wait_in_line(begin_lock(0xa));
	wait_in_line(begin_lock(0xc));
	assert_true(run_call(first));
	expect_queue("n/b= n/c= n/a= ");
}

static void lease_0_makes_a_lease_that_lasts_through_the_wait(void **state)
{
	struct fake_call *f = begin_lock(0);

	(void)state;
	expect_win(begin_lock(0xa));
	expect_withdrawal(wait_in_line(begin_lock(0)));
	expect_queue("n/a= ");
	for (uint64_t now_ms = 20000; now_ms <= 80000; now_ms += 20000) {
		wait_in_line(f);
		kv_set_clock(d.kv, 1, now_ms);
		pass_time(f, 20000);
		assert_int_equal(last_flight(f)->kind, REQUEST_READ);
	}
	unlock_key("n/a");
	expect_win(f);
}

static enum grpc_code proclaim_value(Etcd__LeaderKey *leader, const char *value)
{
	Etcd__ProclaimRequest q = ETCD__PROCLAIM_REQUEST__INIT;

	q.leader = leader;
	q.value = TEXT(value);
	return call_unary(&etcd_proclaim, &q.base);
}

static void resign_key(Etcd__LeaderKey *leader)
{
	Etcd__ResignRequest q = ETCD__RESIGN_REQUEST__INIT;

	q.leader = leader;
	assert_int_equal(call_unary(&etcd_resign, &q.base), GRPC_OK);
}

static Etcd__LeaderKey *win_election(struct fake_call *f)
{
	struct bytes body, message;

	expect_win(f);
	body = buf_bytes(&f->call.out);
	assert_true(grpc_read_message(&f->call, &body, SIZE_MAX, &message));
	return (
	    (Etcd__CampaignResponse *)proto_unpack(&memory, &etcd__campaign_response__descriptor, message))
	    ->leader;
}

static void expect_observed(struct fake_call *f, const char *wanted)
{
	struct bytes body, message;

	assert_false(run_call(f));
	buf_clear(&text);
	for (body = buf_bytes(&f->call.out); grpc_read_message(&f->call, &body, SIZE_MAX, &message);) {
		const Etcd__LeaderResponse *r =
		    proto_unpack(&memory, &etcd__leader_response__descriptor, message);

		buf_append(&text, proto_bytes(r->kv->value));
	}
	assert_string_equal(buf_text(&text), wanted);
}

static void an_observer_hears_only_of_leaders(void **state)
{
	Etcd__LeaderRequest q = ETCD__LEADER_REQUEST__INIT;
	struct fake_call *observer, *next = begin_campaign(0xb, "C");
	Etcd__LeaderKey *leader;

	(void)state;
	q.name = TEXT("n");
	expect_observed(observer = begin_call("/v3electionpb.Election/Observe", &q.base, NULL), "");
	leader = win_election(begin_campaign(0xa, "A"));
	wait_in_line(next);
	assert_int_equal(proclaim_value(leader, "B"), GRPC_OK);
	expect_observed(observer, "AB");
	fail_flight(observer, ERR_COMPACTED, APPLIED_NO);
	pass_time(observer, 200);
	expect_observed(observer, "AB");
	resign_key(leader);
	expect_observed(observer, "ABC");
	resign_key(win_election(next));
	expect_observed(observer, "ABC");
	assert_int_equal(call_unary(&etcd_leader, &q.base), GRPC_UNKNOWN);
	/* The same key, but of a later campaign. */
	win_election(begin_campaign(0xa, "D"));
	assert_int_equal(proclaim_value(leader, "E"), GRPC_UNKNOWN);
	resign_key(leader);
	expect_queue("n/a=D ");
	expect_observed(observer, "ABCD");
}

static void after_a_failed_watch_a_read_decides(void **state)
{
	Etcd__LeaderRequest q = ETCD__LEADER_REQUEST__INIT;

	(void)state;
	q.name = TEXT("n");
	expect_win(begin_lock(0xa));
	for (int observes = 0; observes < 2; observes++) {
		struct fake_call *f = wait_in_line(
		    observes ? begin_call("/v3electionpb.Election/Observe", &q.base, NULL) : begin_lock(0xb));

		fail_flight(f, ERR_BUSY, APPLIED_NO);
		pass_time(f, 199);
		assert_false(step_call(f));
		pass_time(f, 1);
		assert_int_equal(last_flight(f)->kind, REQUEST_READ);
		fail_flight(wait_in_line(f), ERR_FORBIDDEN, APPLIED_NO);
		pass_time(f, 200);
		fail_flight(f, ERR_UNAUTHENTICATED, APPLIED_NO);
		expect_status(f, GRPC_UNAUTHENTICATED, "etcdserver: invalid auth token");
	}
}

static void an_observer_that_gets_no_watch_ends(void **state)
{
	Etcd__LeaderRequest q = ETCD__LEADER_REQUEST__INIT;
	struct fake_call *f;

	(void)state;
	q.name = TEXT("n");
	f = begin_call("/v3electionpb.Election/Observe", &q.base, NULL);
	for (int refusals = 0; refusals < 5; refusals++) {
		pass_time(f, 200);
		assert_int_equal(last_flight(f)->kind, REQUEST_READ);
		assert_true(step_call(f));
		assert_int_equal(last_flight(f)->kind, REQUEST_WATCH);
		assert_int_equal(f->call.state, CALL_OPEN);
		fail_flight(f, ERR_UNAUTHENTICATED, APPLIED_NO);
	}
	expect_status(f, GRPC_UNAUTHENTICATED, "etcdserver: invalid auth token");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(waiters_win_in_the_order_of_their_keys),
		TEST(a_waiter_that_fails_leaves_the_queue),
		TEST(a_client_may_go_at_any_step),
		TEST(a_write_of_unknown_outcome_is_withdrawn_too),
		TEST(a_late_withdrawal_brings_back_no_value_and_no_key),
		TEST(a_waiter_keeps_its_place_through_faults),
		TEST(a_waiter_without_its_lease_or_its_key_does_not_win),
		TEST(a_withdrawal_never_takes_what_another_call_has_won),
		TEST(lease_0_makes_a_lease_that_lasts_through_the_wait),
		TEST(an_observer_hears_only_of_leaders),
		TEST(after_a_failed_watch_a_read_decides),
		TEST(an_observer_that_gets_no_watch_ends),
	};

	return cmocka_run_group_tests_name("etcd_queue", tests, NULL, NULL);
}
