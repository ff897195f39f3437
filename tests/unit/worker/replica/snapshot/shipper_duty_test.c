/* What the replica does for its shipper: the present for a heartbeat, the turn at a stop, and the base that a quarantine owes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "tests/common/replica_alone.h"
#include "worker/replica/base/context.h"

#define TARGET 5

/* n1 leads, and has applied all that it has. */
static int setup(void **state)
{
	struct alone *a = *state = alone_new("n1=n1:1, n2=n2:1, n3=n3:1");

	a->level_most = a->level_said = FEATURE_LEVEL_MOST;
	alone_kill(a);
	alone_form(a);
	alone_elect(a);
	for (int i = 0; i < 3; i++)
		alone_accept_all(a);
	assert_true(a->replica->meta.level >= FEATURE_LEVEL_BROWSING);
	alone_clear(a);
	return 0;
}

static int teardown(void **state)
{
	alone_free(*state);
	return 0;
}

static struct ipc_duty report(struct alone *a, struct ipc_shipper m)
{
	struct ipc_duty duty;

	m.target = TARGET;
	duty = replica_shipper_reports(a->replica, &m, a->now);
	alone_pass(a, 0);
	return duty;
}

static struct ipc_duty want_present(struct alone *a)
{
	return report(a, (struct ipc_shipper){ .wants_present = true });
}

static void hear_shipper(struct alone *a, struct peer_shipped m)
{
	struct buf frame = { 0 };

	wire_put_u8(&frame, PEER_SHIPPED);
	peer_shipped_put(&frame, &m);
	alone_receive(a, 2, &frame);
}

static void follow(struct alone *a)
{
	alone_raft(
	    a, &(struct raft_message){ .type = RAFT_HEARTBEAT, .from = 2, .term = alone_view(a).term + 1 });
	alone_append(a, 2, alone_view(a).term, alone_view(a).last, 1);
	alone_clear(a);
}

static void hear_clock(struct alone *a, uint64_t from, struct peer_clock m)
{
	struct buf frame = { 0 };

	wire_put_u8(&frame, PEER_CLOCK);
	peer_clock_put(&frame, &m);
	alone_receive(a, from, &frame);
}

static void confirm_read(struct alone *a, uint64_t index)
{
	alone_raft(a, &(struct raft_message){ .type = RAFT_READ_ANSWER,
			  .from = 2,
			  .term = alone_view(a).term,
			  .read_answer = { a->replica->identity.start, alone_asked(a), index } });
	alone_pass(a, 0);
}

static void the_present_needs_a_majority_and_all_entries_that_the_leader_has_dated(void **state)
{
	struct alone *a = *state;
	struct ipc_duty duty;
	uint64_t applied;

	follow(a);
	applied = a->replica->meta.applied_index;
	want_present(a);
	hear_clock(a, 3, (struct peer_clock){ 9000, applied });
	hear_clock(a, 2, (struct peer_clock){ 5000, applied + 1 });
	assert_int_equal(want_present(a).present_index, 0);
	confirm_read(a, applied);
	assert_int_equal(want_present(a).present_index, 0);
	alone_replicate(a, 2, &(struct kv_step){ .kind = STEP_PUT, .key = bytes_text("a") });
	duty = want_present(a);
	assert_true(duty.present_index == applied + 1 && duty.present_ms == 4999);
	assert_int_equal(want_present(a).present_index, 0);
}

static void a_leader_without_a_majority_finds_no_present(void **state)
{
	for (int i = 0; i < 3; i++) {
		assert_int_equal(want_present(*state).present_index, 0);
		alone_pass(*state, 100);
	}
}

static void a_leader_tells_its_clock_only_to_a_shipper_that_asks(void **state)
{
	hear_shipper(*state, (struct peer_shipped){ 0 });
	assert_int_equal(alone_sent(*state, PEER_CLOCK), 0);
	hear_shipper(*state, (struct peer_shipped){ .asks_clock = true });
	assert_int_equal(alone_sent(*state, PEER_CLOCK), 1);
}

static void a_node_that_stops_ships_until_its_own_target_has_what_it_has_committed(void **state)
{
	struct alone *a = *state;
	const struct ipc_shipper leaving = { .is_leaving = true };
	const uint64_t applied = report(a, (struct ipc_shipper){ 0 }).applied;

	hear_shipper(a, (struct peer_shipped){ applied, applied - 1, .target = TARGET });
	assert_true(report(a, leaving).ships);
	hear_shipper(a, (struct peer_shipped){ applied, applied, .target = TARGET + 1 });
	assert_true(report(a, leaving).ships);
	alone_write(a, 1, "later");
	alone_accept_all(a);
	hear_shipper(a, (struct peer_shipped){ .index = applied, .target = TARGET, .leaves = true });
	assert_false(report(a, leaving).ships);
}

static void a_claim_counts_for_any_target_while_its_node_ships_and_a_promise_only_for_the_own(void **state)
{
	struct alone *a = *state;
	const struct ipc_shipper idle = { 0 };
	struct peer_shipped m = { report(a, idle).applied, .target = TARGET + 1, .timeline = 3, .beat_ms = 70,
		.promised_revision = 9 };
	struct ipc_duty duty;

	hear_shipper(a, m);
	duty = report(a, idle);
	assert_true(duty.claimant == 2 && duty.claimed_timeline == 3 && duty.claimed_ms == 70);
	assert_int_equal(duty.promised_revision, 0);
	m.target = TARGET;
	hear_shipper(a, m);
	alone_pass(a, 2000);
	duty = report(a, idle);
	assert_true(duty.claimant == 0 && duty.promised_revision == 9);
}

static void the_base_that_a_quarantine_owes_outlives_starts_until_it_is_paid(void **state)
{
	struct alone *a = *state;
	const struct ipc_shipper idle = { 0 };
	uint64_t debt;

	assert_int_equal(report(a, idle).debt, 0);
	a->replica->quarantined = xstrdup("on purpose");
	wake_parts(a->replica, WAKE_ALL);
	alone_pass(a, 0);
	alone_kill(a);
	report(a, idle);
	assert_int_not_equal(debt = report(a, idle).debt, 0);
	assert_int_equal(report(a, (struct ipc_shipper){ .paid = debt + 1 }).debt, debt);
	assert_int_equal(report(a, (struct ipc_shipper){ .paid = debt }).debt, 0);
	alone_kill(a);
	report(a, idle);
	assert_int_equal(report(a, idle).debt, 0);
}

static void pass_seconds(struct alone *a, int seconds)
{
	for (int i = 0; i < 10 * seconds; i++)
		alone_pass(a, 100);
}

static enum err check_last_entry(struct alone *a, uint64_t id)
{
	const struct kv_meta m = a->replica->meta;

	replica_read_log(a->replica, ALONE_CLIENT,
	    &(struct ipc_read_log){ id, m.applied_index, true, entry_tag(m.applied_term, m.time_ms) },
	    a->now);
	alone_pass(a, 0);
	return alone_answered(a, id)->error;
}

static void a_target_that_ends_on_another_tag_has_another_log(void **state)
{
	struct alone *a = *state;
	const struct kv_meta m = a->replica->meta;

	assert_int_equal(check_last_entry(a, 1), ERR_OK);
	replica_read_log(a->replica, ALONE_CLIENT,
	    &(struct ipc_read_log){ 2, m.applied_index, true, entry_tag(m.applied_term, m.time_ms + 1) },
	    a->now);
	alone_pass(a, 0);
	assert_int_equal(alone_answered(a, 2)->error, ERR_CONFLICT);
}

/* A write that waits for the election has the same term and log time in each run from the same disk. */
static void a_sole_member_knows_which_writes_it_cannot_have_shipped(void **state)
{
	struct alone *a = alone_new("");

	(void)state;
	a->level_most = FEATURE_LEVEL_MOST;
	alone_kill(a);
	alone_write(a, 1, "before");
	pass_seconds(a, 4);
	alone_kill(a);
	pass_seconds(a, 4);
	assert_int_equal(check_last_entry(a, 2), ERR_OK);
	alone_write(a, 3, "after");
	alone_pass(a, 100);
	assert_int_equal(check_last_entry(a, 4), ERR_CONFLICT);
	report(a, (struct ipc_shipper){ .is_active = true, .is_placed = true });
	assert_int_equal(check_last_entry(a, 5), ERR_OK);
	alone_free(a);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(
		    the_present_needs_a_majority_and_all_entries_that_the_leader_has_dated, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    a_leader_without_a_majority_finds_no_present, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    a_leader_tells_its_clock_only_to_a_shipper_that_asks, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    a_node_that_stops_ships_until_its_own_target_has_what_it_has_committed, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    the_base_that_a_quarantine_owes_outlives_starts_until_it_is_paid, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    a_target_that_ends_on_another_tag_has_another_log, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    a_claim_counts_for_any_target_while_its_node_ships_and_a_promise_only_for_the_own, setup,
		    teardown),
		cmocka_unit_test(a_sole_member_knows_which_writes_it_cannot_have_shipped),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
