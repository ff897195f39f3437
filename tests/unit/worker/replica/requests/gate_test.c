/* Access control on a follower that lags or is cut off. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
/* cmocka wants these before it. */
#include <cmocka.h>

#include "common/report/log.h"
#include "tests/common/replica_alone.h"
#include "worker/replica/base/context.h"
#include "worker/replica/requests/gate.h"

#define LIST "n1=n1:1, n2=n2:1, n3=n3:1"
#define LEADER 2

static struct alone *a;

/* The token of a principal follows from the first letter of its name. */
static struct bytes credential_of(const char *name)
{
	static uint8_t credential[1 + KV_DIGEST_BYTES] = { CREDENTIAL_TOKEN };

	credential[1] = (uint8_t)name[0];
	return bytes_of(credential, name[0] == '\0' ? 0 : sizeof(credential));
}

static void add_admin(const char *name)
{
	struct buf value = { 0 };

	kv_principal_put(&value, &(struct kv_principal){ .admin = 1,
				     .digest = bytes_of(credential_of(name).data + 1, KV_DIGEST_BYTES) });
	alone_replicate(
	    a, LEADER, &(struct kv_step){ STEP_PUT_PRINCIPAL, bytes_text(name), .value = buf_bytes(&value) });
	buf_free(&value);
}

static void switch_on(void)
{
	add_admin("root");
	alone_replicate(a, LEADER, &(struct kv_step){ STEP_SET_ACCESS, .flags = KV_EXTENDED, .number = 1 });
}

/* Answers the last question for a read index. The leader has `ahead` more entries. */
static void give_index(uint64_t ahead)
{
	alone_raft(a, &(struct raft_message){ .type = RAFT_READ_ANSWER,
			  .from = LEADER,
			  .term = 2,
			  .read_answer = { a->replica->identity.start, alone_asked(a),
			      alone_view(a).last.index + ahead } });
	alone_pass(a, 1);
}

static void ask(const char *name, enum request_kind kind, enum read_level level)
{
	struct buf txn = { 0 };

	if (kind == REQUEST_WRITE || kind == REQUEST_READ)
		alone_put_txn(&txn,
		    &(struct kv_step){ kind == REQUEST_WRITE ? STEP_PUT : STEP_GET, .key = bytes_text("k") });
	alone_forget_answers(a);
	replica_request(a->replica, ALONE_CLIENT,
	    &(struct ipc_request){ .id = 1,
		.kind = kind,
		.level = level,
		.time_ms = 5000,
		.credential = credential_of(name),
		.token = bytes_text(kind == REQUEST_WRITE ? "once" : ""),
		.operation = buf_bytes(&txn) },
	    a->now);
	alone_pass(a, 1);
	buf_free(&txn);
}

static void expect(enum err e)
{
	assert_non_null(alone_answered(a, 1));
	assert_int_equal(alone_answered(a, 1)->error, e);
}

static int setup(void **state)
{
	(void)state;
	a = alone_new(LIST);
	a->level_most = a->level_said = FEATURE_LEVEL_MOST;
	alone_kill(a);
	alone_form(a);
	alone_append(a, LEADER, 2, alone_view(a).last, 1);
	return 0;
}

static int teardown(void **state)
{
	(void)state;
	alone_free(a);
	return 0;
}

static void a_refused_write_does_not_reach_the_log(void **state)
{
	(void)state;
	switch_on();
	give_index(0);
	ask("", REQUEST_WRITE, 0);
	give_index(0);
	expect(ERR_UNAUTHENTICATED);
	assert_int_equal(alone_sent(a, PEER_FORWARD), 0);
}

static void a_new_token_waits_for_an_index_from_after_its_request(void **state)
{
	(void)state;
	switch_on();
	ask("new", REQUEST_READ, LEVEL_STALE);
	give_index(0);
	give_index(1);
	assert_null(alone_answered(a, 1));
	add_admin("new");
	expect(ERR_OK);
}

static void watch_as(const char *name, uint64_t id, uint64_t begun_at)
{
	struct buf keys = { 0 }, wants = { 0 };

	kv_keys_put(&keys, &(struct kv_keys){ .scope = SCOPE_KEY, .key = bytes_text("k") });
	kv_watch_put(&wants, &(struct kv_watch){ .flags = WATCH_PUTS, .keys = buf_bytes(&keys) });
	replica_request(a->replica, ALONE_CLIENT,
	    &(struct ipc_request){ .id = id,
		.kind = REQUEST_WATCH,
		.level = LEVEL_STALE,
		.time_ms = 5000,
		.begun_at = begun_at,
		.credential = credential_of(name),
		.operation = buf_bytes(&wants) },
	    a->now);
	alone_pass(a, 1);
	buf_free(&keys);
	buf_free(&wants);
}

static void a_watch_from_before_the_switch_is_judged_and_no_later_one_begins_unjudged(void **state)
{
	uint64_t before;

	(void)state;
	watch_as("root", 2, 0);
	before = replica_watch_revision(a->replica);
	assert_int_not_equal(before, 0);
	switch_on();
	give_index(0);
	assert_false(a->stream_over);
	assert_int_equal(replica_watch_revision(a->replica), 0);
	watch_as("", 1, before);
	give_index(0);
	expect(ERR_UNAUTHENTICATED);
}

static void a_new_leader_is_asked_at_once(void **state)
{
	uint64_t lost;

	(void)state;
	switch_on();
	ask("new", REQUEST_READ, LEVEL_STALE);
	lost = alone_asked(a);
	alone_raft(a, &(struct raft_message){ .type = RAFT_HEARTBEAT, .from = 3, .term = 3 });
	assert_true(alone_asked(a) > lost);
}

static void an_idempotent_write_waits_for_its_principal_before_the_switch(void **state)
{
	(void)state;
	ask("new", REQUEST_WRITE, 0);
	assert_int_equal(alone_sent(a, PEER_FORWARD), 0);
	give_index(1);
	add_admin("new");
	assert_int_equal(alone_sent(a, PEER_FORWARD), 1);
}

static void a_read_from_before_the_switch_is_repeated_under_its_principal(void **state)
{
	(void)state;
	ask("root", REQUEST_READ, LEVEL_LINEARIZABLE);
	give_index(2);
	switch_on();
	give_index(0);
	expect(ERR_OK);
}

static void a_revoked_admin_gains_nothing_by_a_lagging_node(void **state)
{
	(void)state;
	switch_on();
	add_admin("old");
	give_index(0);
	ask("old", REQUEST_TRANSFER, 0);
	give_index(1);
	alone_replicate(a, LEADER, &(struct kv_step){ STEP_DELETE_PRINCIPAL, .key = bytes_text("old") });
	expect(ERR_UNAUTHENTICATED);
	assert_int_equal(alone_sent(a, PEER_TRANSFER), 0);
}

static void a_backup_does_not_slip_in_behind_the_switch(void **state)
{
	(void)state;
	a->state_waits = true;
	switch_on();
	ask("", REQUEST_BACKUP, 0);
	give_index(0);
	a->state_waits = false;
	alone_pass(a, 1);
	expect(ERR_UNAUTHENTICATED);
	give_index(0);
	ask("root", REQUEST_BACKUP, 0);
	give_index(0);
	give_index(0);
	expect(ERR_OK);
}

static void a_cut_off_node_shows_its_state_only_within_the_grace(void **state)
{
	(void)state;
	switch_on();
	give_index(0);
	alone_pass(a, 9900);
	ask("root", REQUEST_READ, LEVEL_STALE);
	expect(ERR_OK);
	alone_pass(a, 100);
	ask("root", REQUEST_READ, LEVEL_STALE);
	expect(ERR_NO_LEADER);
	ask("new", REQUEST_READ, LEVEL_STALE);
	expect(ERR_NO_LEADER);
	ask("root", REQUEST_BACKUP, 0);
	expect(ERR_NO_LEADER);
	ask("root", REQUEST_STATUS, 0);
	expect(ERR_OK);
	ask("", REQUEST_STATUS, 0);
	expect(ERR_UNAUTHENTICATED);
}

static void only_a_member_can_vouch_for_an_admin(void **state)
{
	(void)state;
	switch_on();
	assert_int_equal(gate_check_admin(a->replica, 3, CREDENTIAL_OF_NODE), ERR_OK);
	assert_int_equal(gate_check_admin(a->replica, 3, credential_of("")), ERR_UNAUTHENTICATED);
	assert_int_equal(gate_check_admin(a->replica, 9, CREDENTIAL_OF_NODE), ERR_FOREIGN);
	assert_int_equal(gate_check_admin(a->replica, 9, credential_of("root")), ERR_OK);
}

static void a_node_without_state_shows_only_its_status(void **state)
{
	(void)state;
	alone_free(a);
	a = alone_new(LIST);
	ask("root", REQUEST_INSPECT, 0);
	expect(ERR_NO_LEADER);
	ask("", REQUEST_HOT, 0);
	expect(ERR_NO_LEADER);
	ask("", REQUEST_STATUS, 0);
	expect(ERR_OK);
	alone_form(a);
	ask("", REQUEST_INSPECT, 0);
	expect(ERR_OK);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(
		    an_idempotent_write_waits_for_its_principal_before_the_switch, setup, teardown),
		cmocka_unit_test_setup_teardown(a_refused_write_does_not_reach_the_log, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    a_new_token_waits_for_an_index_from_after_its_request, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    a_read_from_before_the_switch_is_repeated_under_its_principal, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    a_revoked_admin_gains_nothing_by_a_lagging_node, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    a_watch_from_before_the_switch_is_judged_and_no_later_one_begins_unjudged, setup,
		    teardown),
		cmocka_unit_test_setup_teardown(a_new_leader_is_asked_at_once, setup, teardown),
		cmocka_unit_test_setup_teardown(a_backup_does_not_slip_in_behind_the_switch, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    a_cut_off_node_shows_its_state_only_within_the_grace, setup, teardown),
		cmocka_unit_test_setup_teardown(only_a_member_can_vouch_for_an_admin, setup, teardown),
		cmocka_unit_test_setup_teardown(a_node_without_state_shows_only_its_status, setup, teardown),
	};

	log_set_level(LOG_LEVEL_ERROR);
	return cmocka_run_group_tests_name("gate", tests, NULL, NULL);
}
