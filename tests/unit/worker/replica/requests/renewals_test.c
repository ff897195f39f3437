/* Renewals while the state lane is busy: which are answered at once, and which wait for the entries before them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "tests/common/replica_alone.h"
#include "tests/unit/kept_log.h"
#include "worker/kv/access/principals.h"
#include "worker/replica/base/context.h"

#define STEP(name, ...) ((struct kv_step){ .kind = STEP_##name, .flags = KV_EXTENDED, __VA_ARGS__ })
#define TTL_MS 2000
#define LEASE 7
#define OTHER_LEASE 8

static struct alone *node;
static uint64_t last_id;
static uint8_t token[1 + KV_DIGEST_BYTES]; /* the credential of the next requests, unless it is zeroed */

static uint64_t ask(enum request_kind kind, struct kv_step step)
{
	struct ipc_request q = { .id = ++last_id, .kind = (uint8_t)kind, .time_ms = 5000 };
	struct buf txn = { 0 };

	alone_put_txn(&txn, &step);
	q.operation = buf_bytes(&txn);
	q.credential = bytes_of(token, token[0] != 0 ? sizeof(token) : 0);
	replica_request(node->replica, ALONE_CLIENT, &q, node->now);
	alone_pass(node, 0);
	buf_free(&txn);
	return q.id;
}

/* ERR_TIMEOUT: the request has no answer yet. Sets *records to those of its step. */
static enum err outcome_with(uint64_t id, struct bytes *records)
{
	const struct alone_answer *answer = alone_answered(node, id);
	struct kv_step_result step;
	struct kv_result result;
	struct reader reader;

	if (answer == NULL || answer->error != ERR_OK)
		return answer == NULL ? ERR_TIMEOUT : answer->error;
	reader = reader_of(blob_bytes(answer->result));
	assert_true(kv_result_get(&reader, &result));
	reader = reader_of(result.steps);
	kv_step_result_get(&reader, &step);
	*records = step.records;
	return (enum err)result.error;
}

static enum err outcome(uint64_t id)
{
	struct bytes records;

	return outcome_with(id, &records);
}

static struct reader write_now(struct kv_step step)
{
	struct bytes records = { NULL, 0 };

	assert_int_equal(outcome_with(ask(REQUEST_WRITE, step), &records), ERR_OK);
	return reader_of(records);
}

static uint64_t renew(uint64_t lease)
{
	return ask(REQUEST_READ, STEP(RENEW, .lease = lease));
}

/* The lane has a put, and does not finish it. */
static void hold_lane(void)
{
	node->state_waits = true;
	alone_write(node, ++last_id, "key");
}

static void release_lane(void)
{
	node->state_waits = false;
	alone_pass(node, 0);
}

static void let_pass(int64_t ms)
{
	for (; ms > 0; ms -= 50)
		alone_pass(node, 50);
}

static void restart_and_lead(void)
{
	alone_kill(node);
	while (alone_view(node).role != RAFT_LEADER)
		let_pass(50);
	let_pass(100);
}

static int begin_with_leases(void **state)
{
	(void)state;
	kept_forget();
	token[0] = 0;
	node = alone_new("");
	node->level_most = FEATURE_LEVEL_MOST;
	alone_kill(node);
	alone_write(node, ++last_id, "first");
	let_pass(3000);
	write_now(STEP(GRANT, .lease = LEASE, .ttl_ms = TTL_MS));
	write_now(STEP(GRANT, .lease = OTHER_LEASE, .ttl_ms = TTL_MS));
	return 0;
}

static int end_node(void **state)
{
	(void)state;
	alone_free(node);
	return 0;
}

static void a_lease_that_is_renewed_outlasts_a_busy_lane(void **state)
{
	(void)state;
	hold_lane();
	for (int i = 0; i < 8; i++) {
		let_pass(TTL_MS / 4);
		assert_int_equal(outcome(renew(LEASE)), ERR_OK);
	}
	release_lane();
	let_pass(TTL_MS / 2);
	assert_int_equal(outcome(renew(OTHER_LEASE)), ERR_NO_LEASE);
	assert_int_equal(outcome(renew(LEASE)), ERR_OK);
}

static void a_renewal_waits_for_the_end_and_the_grant_of_its_lease(void **state)
{
	uint64_t ended = 0, granted = 0;

	(void)state;
	hold_lane();
	ask(REQUEST_WRITE, STEP(REVOKE, .lease = LEASE));
	ask(REQUEST_WRITE, STEP(GRANT, .lease = 9, .ttl_ms = TTL_MS));
	ended = renew(LEASE);
	granted = renew(9);
	assert_int_equal(outcome(renew(OTHER_LEASE)), ERR_OK);
	assert_int_equal(outcome(ended), ERR_TIMEOUT);
	assert_int_equal(outcome(granted), ERR_TIMEOUT);
	release_lane();
	assert_int_equal(outcome(ended), ERR_NO_LEASE);
	assert_int_equal(outcome(granted), ERR_OK);
}

static uint64_t take_lock(const char *name, uint64_t lease)
{
	struct reader records =
	    write_now(STEP(LOCK, .key = bytes_text(name), .lease = lease, .ttl_ms = TTL_MS));
	struct kv_lock lock;

	assert_true(kv_lock_get(&records, &lock));
	return lock.token;
}

/* With a restart, the leader learns from the table which lock a lease was made for. */
static void check_release_of_a_lock(bool restarts)
{
	uint64_t fence = take_lock("mine", 20), renewal = 0;

	take_lock("other", 21);
	if (restarts) {
		let_pass(500);
		restart_and_lead();
	}
	hold_lane();
	ask(REQUEST_WRITE, STEP(UNLOCK, .key = bytes_text("mine"), .number = fence));
	renewal = renew(20);
	assert_int_equal(outcome(renew(21)), ERR_OK);
	assert_int_equal(outcome(renewal), ERR_TIMEOUT);
	release_lane();
	assert_int_equal(outcome(renewal), ERR_NO_LEASE);
}

static void a_renewal_waits_for_the_release_of_its_own_lock(void **state)
{
	(void)state;
	check_release_of_a_lock(false);
}

static void a_new_leader_knows_the_lock_of_a_lease(void **state)
{
	(void)state;
	check_release_of_a_lock(true);
}

static void no_renewal_succeeds_after_a_survey_has_named_its_lease(void **state)
{
	uint64_t renewal = 0;

	(void)state;
	/* The entry with the end is proposed, but not committed. */
	node->log_waits = true;
	let_pass(TTL_MS + 400);
	renewal = renew(LEASE);
	assert_int_equal(outcome(renewal), ERR_TIMEOUT);
	node->log_waits = false;
	let_pass(400);
	assert_int_equal(outcome(renewal), ERR_NO_LEASE);
}

static void a_session_is_told_as_the_lane_tells_it(void **state)
{
	struct kv_session session = { .name = bytes_text("name") };
	struct bytes told = { NULL, 0 };
	struct buf value = { 0 };
	struct reader records, opened;

	(void)state;
	kv_session_put(&value, &session);
	records = opened = write_now(STEP(OPEN_SESSION, .value = buf_bytes(&value), .ttl_ms = 10000));
	assert_true(kv_session_get(&records, &session));
	for (int term = 0; term < 2; term++) {
		hold_lane();
		assert_int_equal(
		    outcome_with(
			ask(REQUEST_READ, STEP(RENEW, .lease = session.lease, .options = KV_SESSION)), &told),
		    ERR_OK);
		assert_true(bytes_equal(told, bytes_of(opened.at, opened.left)));
		release_lane();
		let_pass(500);
		restart_and_lead();
	}
	assert_int_equal(
	    outcome(ask(REQUEST_READ, STEP(RENEW, .lease = LEASE, .options = KV_SESSION))), ERR_NO_LEASE);
	buf_free(&value);
}

/* --- access control; the token of a principal is the first letter of its name --- */

static void act_as(const char *name)
{
	token[0] = CREDENTIAL_TOKEN;
	token[1] = (uint8_t)name[0];
}

static uint64_t put_principal(const char *name, bool admin, uint8_t rights)
{
	uint8_t digest[KV_DIGEST_BYTES] = { (uint8_t)name[0] };
	struct buf grants = { 0 }, value = { 0 };
	uint64_t id = 0;

	kv_grant_put(&grants, &(struct kv_grant){ .realm = REALM_KEYS, .rights = rights });
	kv_principal_put(&value,
	    &(struct kv_principal){
		.admin = admin, .digest = bytes_of(digest, sizeof(digest)), .grants = buf_bytes(&grants) });
	id = ask(REQUEST_WRITE, STEP(PUT_PRINCIPAL, .key = bytes_text(name), .value = buf_bytes(&value)));
	buf_free(&grants);
	buf_free(&value);
	return id;
}

static void make_principals(void)
{
	assert_int_equal(outcome(put_principal("root", true, RIGHT_READ)), ERR_OK);
	assert_int_equal(outcome(put_principal("alice", false, RIGHT_WRITE)), ERR_OK);
	assert_int_equal(outcome(put_principal("bob", false, RIGHT_WRITE)), ERR_OK);
}

static void a_renewal_waits_for_a_change_of_its_own_principal(void **state)
{
	uint64_t foreign = 0, demoted = 0;

	(void)state;
	make_principals();
	write_now(STEP(SET_ACCESS, .number = 1));
	act_as("alice");
	write_now(STEP(GRANT, .lease = 30, .ttl_ms = TTL_MS));
	act_as("root");
	hold_lane();
	put_principal("alice", false, RIGHT_READ);
	act_as("alice");
	demoted = renew(30);
	act_as("bob");
	foreign = renew(30);
	assert_int_equal(outcome(renew(LEASE)), ERR_OK);
	release_lane();
	assert_int_equal(outcome(demoted), ERR_FORBIDDEN);
	assert_int_equal(outcome(foreign), ERR_FORBIDDEN);
}

static void a_renewal_waits_for_access_control_to_be_switched_on(void **state)
{
	uint64_t renewal = 0;

	(void)state;
	make_principals();
	hold_lane();
	ask(REQUEST_WRITE, STEP(SET_ACCESS, .number = 1));
	renewal = renew(LEASE);
	release_lane();
	assert_int_equal(outcome(renewal), ERR_UNAUTHENTICATED);
}

static void act_as_ended_login(const char *name)
{
	token[0] = CREDENTIAL_ENDED_LOGIN;
	wire_store_u64(token + 1, principal_by_name(node->replica->principals, bytes_text(name))->is.number);
}

static void a_renewal_waits_for_the_revocation_of_logins(void **state)
{
	uint64_t renewal = 0;

	(void)state;
	make_principals();
	write_now(STEP(SET_ACCESS, .number = 1));
	hold_lane();
	act_as_ended_login("alice");
	assert_int_equal(outcome(renew(LEASE)), ERR_OK);
	memset(token, 0, sizeof(token));
	act_as("root");
	ask(REQUEST_WRITE, (struct kv_step){ .kind = STEP_REVOKE_LOGINS });
	act_as_ended_login("alice");
	renewal = renew(LEASE);
	release_lane();
	let_pass(500);
	assert_int_equal(outcome(renewal), ERR_UNAUTHENTICATED);
	memset(token, 0, sizeof(token));
}

#define RENEWAL_TEST(name) cmocka_unit_test_setup_teardown(name, begin_with_leases, end_node)

int main(void)
{
	const struct CMUnitTest tests[] = {
		RENEWAL_TEST(a_lease_that_is_renewed_outlasts_a_busy_lane),
		RENEWAL_TEST(a_renewal_waits_for_the_end_and_the_grant_of_its_lease),
		RENEWAL_TEST(a_renewal_waits_for_the_release_of_its_own_lock),
		RENEWAL_TEST(a_new_leader_knows_the_lock_of_a_lease),
		RENEWAL_TEST(no_renewal_succeeds_after_a_survey_has_named_its_lease),
		RENEWAL_TEST(a_session_is_told_as_the_lane_tells_it),
		RENEWAL_TEST(a_renewal_waits_for_a_change_of_its_own_principal),
		RENEWAL_TEST(a_renewal_waits_for_access_control_to_be_switched_on),
		RENEWAL_TEST(a_renewal_waits_for_the_revocation_of_logins),
	};

	return cmocka_run_group_tests_name("renewals", tests, NULL, NULL);
}
