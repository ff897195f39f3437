/* A node that founds a cluster alone: it listens first, and stops if the leader of its old cluster calls later. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "common/crc.h"
#include "common/report/log.h"
#include "tests/common/replica_alone.h"
#include "worker/replica/datadir/alone_note.h"
#include "worker/replica/members/late_call.h"

#define OLD_CLUSTER 77
#define CALLER 9
#define THREE "n1=n1:1, n2=n2:1, n3=n3:1"

/* A node of the old cluster dials. Its roll has this member, or is empty. */
static void call_at(struct alone *a, const char *dialed, const char *member, const char *founders)
{
	struct peer_hello hello = { .cluster = OLD_CLUSTER,
		.incarnation = CALLER,
		.start = 1,
		.id = bytes_text("n9"),
		.peer = bytes_text("n9:1"),
		.list = bytes_text(founders),
		.dialed = bytes_text(dialed) };
	struct buf roll = { 0 };

	if (member != NULL) {
		wire_put_u32(&roll, crc32c(0, bytes_text("n9=n9:1")));
		wire_put_u32(&roll, crc32c(0, bytes_text(member)));
	}
	hello.roll = buf_bytes(&roll);
	if (replica_cluster(a->replica) != 0)
		replica_on_other_cluster(a->replica, &hello, NULL, a->now);
	else
		replica_on_hello(a->replica, &hello, NULL, a->now);
	buf_free(&roll);
	alone_pass(a, 0);
}

static void call_with(struct alone *a, const char *member, const char *founders)
{
	call_at(a, "n1:1", member, founders);
}

static void claim_as_survivor(struct alone *a, const char *founders)
{
	struct buf frame = { 0 };

	call_with(a, NULL, founders);
	wire_put_u8(&frame, PEER_CLAIM);
	peer_claim_put(&frame, &(struct peer_claim){ OLD_CLUSTER });
	alone_receive(a, CALLER, &frame);
}

static void pass_seconds(struct alone *a, int seconds)
{
	for (int i = 0; i < 10 * seconds; i++)
		alone_pass(a, 100);
}

/* Returns what a write and a stale read both get. */
static enum err try_requests(struct alone *a)
{
	alone_forget_answers(a);
	alone_write(a, 1, "key");
	alone_read(a, 2, LEVEL_STALE, "key");
	pass_seconds(a, 2);
	assert_non_null(alone_answered(a, 1));
	assert_non_null(alone_answered(a, 2));
	assert_int_equal(alone_answered(a, 1)->error, alone_answered(a, 2)->error);
	return alone_answered(a, 1)->error;
}

static struct alone *found_alone(void)
{
	struct alone *a = alone_new("");

	assert_int_equal(try_requests(a), ERR_OK);
	return a;
}

static void nothing_is_served_while_the_node_listens(void **state)
{
	static const char *const lists[] = { "", "n1=n1:1" };

	(void)state;
	for (size_t i = 0; i < 2; i++) {
		struct alone *a = alone_new(lists[i]);

		alone_read(a, 1, LEVEL_LINEARIZABLE, "key");
		alone_read(a, 2, LEVEL_STALE, "key");
		alone_ask(a, 3, REQUEST_PROBE);
		pass_seconds(a, 1);
		assert_int_equal(a->answer_count, 0);
		assert_null(replica_raft(a->replica));
		pass_seconds(a, 1);
		assert_int_equal(a->answer_count, 3);
		assert_int_equal(alone_answered(a, 1)->error, ERR_OK);
		alone_free(a);
	}
}

static void a_restart_does_not_listen(void **state)
{
	struct alone *a = found_alone();

	(void)state;
	alone_kill(a);
	alone_read(a, 3, LEVEL_LINEARIZABLE, "key");
	alone_pass(a, 100);
	assert_non_null(alone_answered(a, 3));
	alone_free(a);
}

static void a_claim_bars_at_once(void **state)
{
	struct alone *a = alone_new("n1=n1:1");

	(void)state;
	alone_read(a, 1, LEVEL_LINEARIZABLE, "key");
	claim_as_survivor(a, "n1=n1:1");
	alone_pass(a, 0);
	assert_non_null(alone_answered(a, 1));
	assert_int_equal(alone_answered(a, 1)->error, ERR_FOREIGN);
	assert_int_equal(try_requests(a), ERR_FOREIGN);
	alone_free(a);
}

static void only_a_leader_bars_a_node_whose_list_was_changed(void **state)
{
	struct alone *a = alone_new("n1=n1:1");

	(void)state;
	claim_as_survivor(a, THREE);
	assert_int_equal(try_requests(a), ERR_OK);
	alone_free(a);
	a = alone_new("n1=n1:1");
	call_with(a, "n1=n1:1", THREE);
	assert_int_equal(try_requests(a), ERR_FOREIGN);
	alone_free(a);
}

/* Another node of the survivor's name dials. */
static void call_in_its_place(struct alone *a, uint64_t incarnation, enum peer_damage damaged)
{
	const struct peer_hello hello = { .incarnation = incarnation,
		.start = 1,
		.id = bytes_text("n9"),
		.peer = bytes_text("n9:1"),
		.damaged = damaged };

	replica_on_hello(a->replica, &hello, NULL, a->now);
	pass_seconds(a, 1);
}

static void only_a_leader_keeps_several_empty_founders_from_founding_for_good(void **state)
{
	(void)state;
	for (int leads = 0; leads < 2; leads++) {
		struct alone *a = alone_new(THREE);

		if (leads)
			call_with(a, "n1=n1:1", THREE);
		else
			claim_as_survivor(a, THREE);
		alone_hello(a, 2, 0, true);
		alone_hello(a, 3, 0, true);
		pass_seconds(a, 1);
		assert_null(replica_raft(a->replica));
		assert_non_null(strstr(alone_problem(a), "this node has no data"));
		replica_on_lost(a->replica, CALLER, a->now);
		call_in_its_place(a, CALLER + 1, DAMAGE_NONE);
		assert_int_equal(replica_raft(a->replica) == NULL, leads);
		alone_free(a);
	}
}

/* A recovery begins by stopping it. */
static void a_survivor_counts_until_it_is_emptied_too(void **state)
{
	struct alone *a = alone_new(THREE);

	(void)state;
	claim_as_survivor(a, THREE);
	replica_on_lost(a->replica, CALLER, a->now);
	alone_hello(a, 2, 0, true);
	alone_hello(a, 3, 0, true);
	pass_seconds(a, 5);
	assert_null(replica_raft(a->replica));
	assert_non_null(strstr(alone_problem(a), "because n9 may still have"));
	assert_non_null(strstr(a->peers, "n9:1 ")); /* an empty node that joins over HTTP dials nobody */
	call_in_its_place(a, CALLER, DAMAGE_NONE); /* a hello from before it joined, which was delayed */
	call_in_its_place(a, CALLER + 1, DAMAGE_STATE);
	assert_null(replica_raft(a->replica));
	call_in_its_place(a, CALLER + 1, DAMAGE_NONE);
	assert_non_null(replica_raft(a->replica));
	alone_free(a);
}

static void meet_damaged_member(struct alone *a)
{
	const struct peer_hello hello = { .incarnation = 3,
		.start = 1,
		.id = bytes_text("n3"),
		.peer = bytes_text("n3:1"),
		.damaged = DAMAGE_STATE };

	alone_hello(a, 2, 0, true);
	replica_on_hello(a->replica, &hello, &hello.peer, a->now);
	pass_seconds(a, 1);
}

static void a_damaged_member_is_no_empty_founder(void **state)
{
	struct alone *a = alone_new(THREE);

	(void)state;
	meet_damaged_member(a);
	assert_null(replica_raft(a->replica));
	replica_on_unreachable(a->replica, 3, a->now);
	pass_seconds(a, 1);
	assert_non_null(strstr(alone_problem(a), "this node has no data"));
	alone_hello(a, 3, 0, true);
	pass_seconds(a, 1);
	assert_non_null(replica_raft(a->replica));
	alone_free(a);
}

static void a_new_cluster_is_not_founded_with_a_damaged_member(void **state)
{
	struct alone *a = alone_new(THREE);

	(void)state;
	a->new_cluster = true;
	alone_kill(a);
	meet_damaged_member(a);
	assert_null(replica_raft(a->replica));
	alone_free(a);
}

static void a_late_call_stops_the_node_until_it_is_confirmed(void **state)
{
	struct alone *a = found_alone();

	(void)state;
	alone_kill(a);
	call_with(a, "n1=n1:1", "");
	assert_int_equal(try_requests(a), ERR_FOREIGN);
	assert_non_null(strstr(alone_problem(a), "start it once with --new-cluster"));
	alone_kill(a);
	assert_int_equal(try_requests(a), ERR_FOREIGN);
	a->new_cluster = true;
	alone_kill(a);
	a->new_cluster = false;
	alone_kill(a);
	call_with(a, "n1=n1:1", "");
	assert_int_equal(try_requests(a), ERR_OK);
	alone_free(a);
}

static void a_call_for_another_node_stops_nothing(void **state)
{
	struct alone *a = found_alone();

	(void)state;
	call_with(a, NULL, "");
	call_with(a, "n2=n1:1", "");
	call_with(a, "n1=n2:1", "");
	call_at(a, "n1.elsewhere:1", "n1=n1.elsewhere:1", "");
	assert_int_equal(try_requests(a), ERR_OK);
	alone_free(a);
}

static void a_cluster_without_its_own_note_is_not_stopped(void **state)
{
	struct alone *a = found_alone();

	(void)state;
	assert_int_equal(
	    alone_note_write(&(struct alone_note){ 1, OLD_CLUSTER }, fake_disk_of(a->disk)), ERR_OK);
	for (int starts = 0; starts < 2; starts++) {
		alone_kill(a);
		call_with(a, "n1=n1:1", "");
		assert_int_equal(try_requests(a), ERR_OK);
	}
	alone_free(a);
}

static void a_damaged_note_does_not_prevent_a_start(void **state)
{
	struct alone *a = found_alone();

	(void)state;
	fake_disk_flip(a->disk, data_name(DATA_ALONE), 9, 1);
	alone_kill(a);
	assert_int_equal(try_requests(a), ERR_OK);
	alone_free(a);
}

static void a_failed_read_of_the_note_lifts_no_bar(void **state)
{
	struct alone *a = found_alone();

	(void)state;
	call_with(a, "n1=n1:1", "");
	fake_disk_fail_reads(a->disk, data_name(DATA_ALONE), 0, 2);
	assert_int_equal(alone_restart(a), ERR_IO);
	alone_kill(a);
	assert_int_not_equal(try_requests(a), ERR_OK);
	alone_free(a);
}

static void a_cluster_that_was_asked_for_is_not_stopped(void **state)
{
	struct alone *a = alone_new("");

	(void)state;
	a->new_cluster = true;
	alone_kill(a);
	claim_as_survivor(a, "");
	assert_int_equal(try_requests(a), ERR_OK);
	call_with(a, "n1=n1:1", "");
	assert_int_equal(try_requests(a), ERR_OK);
	alone_free(a);
}

/* Lets time pass, in which n2 acknowledges the log and answers heartbeats. */
static void pass_with_n2(struct alone *a)
{
	for (int i = 0; i < 6; i++) {
		struct raft_message beat,
		    m = { .type = RAFT_HEARTBEAT_ANSWER, .from = 2, .term = alone_view(a).term };

		alone_pass(a, 100);
		alone_accept(a, 2);
		if (alone_sent_raft(a, RAFT_HEARTBEAT, &beat) == 0)
			continue;
		m.heartbeat_answer.round = beat.heartbeat.round;
		alone_raft(a, &m);
	}
}

static void change_n2(struct alone *a, struct member_change c)
{
	c.id = bytes_text("n2");
	alone_forget_answers(a);
	alone_hello(a, 2, replica_cluster(a->replica), true);
	alone_change(a, 5, &c);
	pass_with_n2(a);
}

static size_t count_voters(const struct alone *a)
{
	return raft_config(replica_raft(a->replica))->quorum.incoming.count;
}

static size_t count_roll(const struct alone *a)
{
	struct buf roll = { 0 };
	size_t count;

	late_call_put_roll(a->replica, a->now, &roll);
	count = roll.size / sizeof(uint32_t);
	buf_free(&roll);
	return count;
}

static void a_cluster_that_has_grown_is_not_stopped(void **state)
{
	struct alone *a = found_alone();

	(void)state;
	change_n2(a, (struct member_change){ MEMBER_ADD, .peer = bytes_text("n2:1") });
	assert_int_equal(count_voters(a), 2);
	call_with(a, "n1=n1:1", "");
	assert_string_equal(alone_problem(a), "");
	change_n2(a, (struct member_change){ .kind = MEMBER_REMOVE });
	assert_int_equal(count_voters(a), 1);
	call_with(a, "n1=n1:1", "");
	assert_int_equal(try_requests(a), ERR_OK);
	alone_free(a);
}

static void a_node_that_has_lost_its_state_is_not_stopped(void **state)
{
	struct alone *a = found_alone();

	(void)state;
	a->state_lost = "it was damaged";
	alone_kill(a);
	call_with(a, "n1=n1:1", "");
	assert_null(strstr(alone_problem(a), "stopped serving"));
	alone_free(a);
}

static void only_a_leader_that_others_confirm_has_a_roll(void **state)
{
	struct alone *a = found_alone();

	(void)state;
	assert_int_equal(count_roll(a), 0);
	alone_free(a);
	a = alone_follower_of(THREE, 2);
	assert_int_equal(count_roll(a), 0);
	alone_free(a);
	a = alone_leader_of(THREE);
	assert_int_equal(count_roll(a), 3);
	/* It has not noticed yet that it was stopped for a while. */
	a->now = instant_add(a->now, span_ms(10000));
	assert_int_equal(count_roll(a), 0);
	alone_free(a);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_damaged_member_is_no_empty_founder),
		cmocka_unit_test(a_new_cluster_is_not_founded_with_a_damaged_member),
		cmocka_unit_test(nothing_is_served_while_the_node_listens),
		cmocka_unit_test(a_restart_does_not_listen),
		cmocka_unit_test(a_claim_bars_at_once),
		cmocka_unit_test(only_a_leader_bars_a_node_whose_list_was_changed),
		cmocka_unit_test(only_a_leader_keeps_several_empty_founders_from_founding_for_good),
		cmocka_unit_test(a_survivor_counts_until_it_is_emptied_too),
		cmocka_unit_test(a_late_call_stops_the_node_until_it_is_confirmed),
		cmocka_unit_test(a_call_for_another_node_stops_nothing),
		cmocka_unit_test(a_cluster_without_its_own_note_is_not_stopped),
		cmocka_unit_test(a_damaged_note_does_not_prevent_a_start),
		cmocka_unit_test(a_failed_read_of_the_note_lifts_no_bar),
		cmocka_unit_test(a_cluster_that_was_asked_for_is_not_stopped),
		cmocka_unit_test(a_cluster_that_has_grown_is_not_stopped),
		cmocka_unit_test(a_node_that_has_lost_its_state_is_not_stopped),
		cmocka_unit_test(only_a_leader_that_others_confirm_has_a_roll),
	};

	log_set_level(LOG_LEVEL_ERROR);
	return cmocka_run_group_tests_name("late call", tests, NULL, NULL);
}
