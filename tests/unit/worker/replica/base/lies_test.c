/* What a connected node can say that no honest one does, and what the receiver makes of it (docs/decisions/0027). */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "tests/common/replica_alone.h"
#include "worker/replica/base/context.h"

#define LIST "n1=n1:1, n2=n2:1, n3=n3:1"
#define STRANGER 9
#define MIB (1024 * 1024)

#define SAY(a, from, NAME, name, ...)                                                                        \
	do {                                                                                                 \
		struct buf said = { 0 };                                                                     \
                                                                                                             \
		wire_put_u8(&said, PEER_##NAME);                                                             \
		peer_##name##_put(&said, &(struct peer_##name){ __VA_ARGS__ });                              \
		alone_receive(a, from, &said);                                                               \
	} while (0)

static struct bytes filler(size_t size)
{
	static uint8_t all[PEER_FRAME_BYTES_TAKEN];

	return bytes_of(memset(all, 'x', size), size);
}

static uint64_t cluster_of(const struct alone *a)
{
	return replica_view(a->replica).cluster;
}

/* It follows n2 in term 2, and has committed the entries 1.1, 2.2 and 2.3. */
static struct alone *follower(void)
{
	struct alone *a = alone_follower_of(LIST, 2);

	alone_hello(a, 2, cluster_of(a), false);
	alone_hello(a, 3, cluster_of(a), false);
	alone_hello_as(a, STRANGER, "n9", "n9:1", cluster_of(a), false);
	alone_append(a, 2, 2, (struct raft_pos){ 1, 1 }, 2);
	alone_clear(a);
	return a;
}

/* The node has refused this many messages, and can start again. */
static void end(struct alone *a, uint64_t refused)
{
	uint64_t counted = a->replica->metrics->peer_refused_messages_total->value;

	assert_int_equal(alone_restart(a), ERR_OK);
	assert_int_equal(counted, refused);
	alone_free(a);
}

static void beat(struct alone *a, uint64_t from, uint64_t term)
{
	alone_raft(a, &(struct raft_message){ .type = RAFT_HEARTBEAT, .from = from, .term = term });
	alone_clear(a);
}

/* `leader` 0: in silence. */
static void pass(struct alone *a, int ms, uint64_t leader)
{
	for (; ms > 0; ms -= 100) {
		alone_pass(a, 100);
		if (leader != 0)
			beat(a, leader, 2);
		alone_clear(a);
	}
}

static struct blob *config_of(uint64_t incarnation, struct bytes http)
{
	struct buf b = { 0 };
	struct blob *data;

	raft_member_put(&b, &(struct raft_member){ incarnation, RAFT_VOTER, bytes_text("n2"),
				bytes_text("n2:1"), http, 0, 0, { 0 } });
	data = blob_new(buf_bytes(&b));
	buf_free(&b);
	return data;
}

/* The fields of the last frame, which must be of this type. */
static struct reader last_sent(const struct alone *a, enum peer_type type)
{
	struct reader r = reader_of(blob_bytes(a->frames[a->frame_count - 1].bytes));

	assert_int_equal(wire_get_u8(&r), type);
	return r;
}

/* ---- raft ---- */

static void last_term_is_not_taken(void **state)
{
	struct alone *a = follower();

	(void)state;
	beat(a, 3, UINT64_MAX);
	alone_elect(a);
	assert_int_equal(alone_view(a).term, 3);
	end(a, 1);
}

static void flood_of_high_terms_is_one_step(void **state)
{
	struct alone *a = follower();

	(void)state;
	for (uint64_t i = 1; i <= 100; i++)
		beat(a, 3, i * RAFT_TERM_STEP);
	beat(a, 3, RAFT_COUNTER_MAX);
	assert_in_range(alone_view(a).term, 2, 2 + RAFT_TERM_STEP);
	alone_elect(a);
	end(a, 0);
}

static void leader_hears_of_no_second_leader(void **state)
{
	struct alone *a = alone_leader_of(LIST);

	(void)state;
	beat(a, STRANGER, alone_view(a).term);
	assert_int_equal(alone_view(a).role, RAFT_LEADER);
	end(a, 1);
}

static void follower_hears_of_no_second_leader(void **state)
{
	struct alone *a = follower();

	(void)state;
	alone_append(a, 3, 2, alone_view(a).last, 1);
	assert_int_equal(alone_view(a).leader, 2);
	SAY(a, 3, AGREED, agreed, .term = 2, .disputed = 8);
	SAY(a, 3, IMAGE, image, .term = 2, .number = 1, .frames = filler(10));
	end(a, 3);
}

static void committed_entry_is_not_overwritten(void **state)
{
	struct alone *a = follower();

	(void)state;
	alone_append(a, 3, 3, (struct raft_pos){ 1, 1 }, 3);
	assert_int_equal(alone_view(a).term, 2);
	end(a, 1);
	a = follower();
	alone_append(a, 3, 3, (struct raft_pos){ 1, 3 }, 1);
	assert_int_equal(alone_view(a).term, 2);
	end(a, 1);
}

static void former_leader_may_contradict_what_is_committed(void **state)
{
	struct alone *a = follower();

	(void)state;
	alone_append(a, 3, 3, alone_view(a).last, 1);
	alone_append(a, 2, 2, (struct raft_pos){ 2, 3 }, 1);
	end(a, 0);
}

static void founding_entry_is_not_overwritten(void **state)
{
	struct alone *a = alone_follower_of(LIST, 2);

	(void)state;
	alone_append(a, 2, 2, (struct raft_pos){ 0, 0 }, 1);
	end(a, 1);
}

static void entries_out_of_order_are_refused(void **state)
{
	struct alone *a = follower();

	(void)state;
	alone_append(a, 2, 2, (struct raft_pos){ 2, UINT64_MAX }, 5);
	alone_append(a, 2, 2, (struct raft_pos){ 3, 4 }, 1);
	end(a, 2);
}

static void unusable_configuration_is_not_appended(void **state)
{
	struct alone *a = follower();

	(void)state;
	alone_append_one(a, 2, ENTRY_CONFIG, blob_new(filler(5)));
	alone_append_one(a, 2, ENTRY_CONFIG, config_of(2, filler(PEER_TEXT_BYTES_MAX + 1)));
	assert_int_equal(alone_view(a).last.index, 3);
	end(a, 2);
}

static void read_index_comes_from_the_leader(void **state)
{
	struct alone *a = follower();
	struct raft_message m = {
		.type = RAFT_READ_ANSWER, .from = 3, .term = 2, .read_answer = { 1, 1000, 1 }
	};

	(void)state;
	alone_read(a, 1, LEVEL_LINEARIZABLE, "key");
	alone_raft(a, &m);
	assert_null(alone_answered(a, 1));
	end(a, 1);
}

static void answers_to_nothing_are_refused(void **state)
{
	struct alone *a = alone_leader_of(LIST);

	(void)state;
	alone_raft(a, &(struct raft_message){
			  RAFT_APPEND_ANSWER, 2, 0, 2, .append_answer = { .accepted = 1, .index = 99 } });
	alone_raft(
	    a, &(struct raft_message){ RAFT_HEARTBEAT_ANSWER, 2, 0, 2, .heartbeat_answer = { .round = 99 } });
	SAY(a, 2, HASH, hash, .index = UINT64_MAX);
	SAY(a, 2, IMAGE_ACK, image_ack, .index = UINT64_MAX);
	end(a, 4);
}

static void candidate_has_no_log_from_the_future(void **state)
{
	struct alone *a = follower();

	(void)state;
	alone_raft(a, &(struct raft_message){ RAFT_VOTE, 3, 0, 3, .vote = { UINT64_MAX, 1, 1 } });
	assert_int_equal(alone_view(a).vote, 0);
	end(a, 1);
}

static void nobody_speaks_for_another(void **state)
{
	struct alone *a = alone_leader_of(LIST);
	struct buf b = { 0 };

	(void)state;
	wire_put_u8(&b, PEER_RAFT);
	raft_message_put(
	    &b, &(struct raft_message){ .type = RAFT_HEARTBEAT, .from = 2, .to = a->self, .term = 5 });
	alone_receive(a, 3, &b);
	kv_command_put(
	    &b, &(struct kv_command){ .origin_incarnation = 2, .origin_start = 1, .origin_number = 1 });
	SAY(a, 3, FORWARD, forward, .term = 2, .number = 1, .command = buf_bytes(&b));
	buf_free(&b);
	assert_int_equal(alone_view(a).term, 2);
	assert_int_equal(alone_view(a).last.index, 2);
	end(a, 2);
}

static void node_without_a_cluster_does_not_lead(void **state)
{
	struct alone *a = follower();

	(void)state;
	alone_hello_as(a, 8, "n8", "n8:1", 0, false);
	beat(a, 8, 3);
	assert_int_equal(alone_view(a).leader, 2);
	SAY(a, 8, TRANSFER, transfer, .term = 2);
	end(a, 2);
}

static void delayed_hello_and_later_versions_are_no_lies(void **state)
{
	struct alone *a = follower();
	struct buf b = { 0 };

	(void)state;
	alone_hello(a, 2, 0, true);
	beat(a, 2, 2);
	wire_put_u8(&b, 200);
	alone_receive(a, 2, &b);
	wire_put_u8(&b, PEER_RAFT);
	wire_put_u8(&b, 200);
	alone_receive(a, 2, &b);
	end(a, 0);
}

/* ---- requests ---- */

static void forwarded_write_fits_into_an_append(void **state)
{
	struct alone *a = alone_leader_of(LIST);
	struct buf b = { 0 };

	(void)state;
	kv_command_put(&b, &(struct kv_command){ .origin_incarnation = 2,
			       .origin_start = 1,
			       .origin_number = 1,
			       .token = filler(PEER_FRAME_BYTES_TAKEN - 70) });
	SAY(a, 2, FORWARD, forward, .term = 2, .number = 1, .command = buf_bytes(&b));
	buf_free(&b);
	end(a, 1);
}

static void huge_address_does_not_reach_the_log(void **state)
{
	struct alone *a = alone_leader_of(LIST);
	struct buf b = { 0 };

	(void)state;
	alone_hello_as(a, 4, "n4", "n4:1", 0, true);
	member_change_put(&b, &(struct member_change){
				  .kind = MEMBER_ADD, .peer = bytes_text("n4:1"), .http = filler(MIB / 2) });
	SAY(a, 2, CHANGE, change, .term = 2, 1, 1000, buf_bytes(&b));
	SAY(a, 4, ASK, ask, .number = 1, .kind = REQUEST_CHANGE, .operation = buf_bytes(&b));
	buf_free(&b);
	assert_int_equal(alone_view(a).last.index, 2);
	end(a, 2);
}

static uint64_t forward_one(struct alone *a)
{
	struct peer_forward m;
	struct reader r;

	alone_write(a, 1, "key");
	r = last_sent(a, PEER_FORWARD);
	assert_true(peer_forward_get(&r, &m));
	return m.number;
}

static void only_the_leader_refuses_a_write(void **state)
{
	struct alone *a = follower();
	uint64_t number = forward_one(a);

	(void)state;
	SAY(a, 3, REFUSE, refuse, 2, number, ERR_NOT_LEADER);
	alone_pass(a, 200);
	assert_int_equal(alone_sent(a, PEER_FORWARD), 1);
	SAY(a, 3, CHANGED, changed, .term = 2, .number = number);
	end(a, 2);
}

static void refusal_is_no_success(void **state)
{
	struct alone *a = follower();
	uint64_t number = forward_one(a);

	(void)state;
	SAY(a, 2, REFUSE, refuse, 2, number, ERR_OK);
	assert_null(alone_answered(a, 1));
	end(a, 1);
}

static void only_the_asked_node_tells(void **state)
{
	struct alone *a = follower();
	struct peer_ask m;
	struct reader r;

	(void)state;
	alone_read(a, 1, LEVEL_LEADER, "key");
	r = last_sent(a, PEER_ASK);
	assert_true(peer_ask_get(&r, &m));
	SAY(a, STRANGER, TELL, tell, .start = 1, .number = m.number);
	assert_null(alone_answered(a, 1));
	SAY(a, 2, TELL, tell, .start = 1, .number = m.number);
	assert_non_null(alone_answered(a, 1));
	end(a, 1);
}

/* ---- members ---- */

static void removal_that_the_log_disproves_is_refused(void **state)
{
	struct alone *a = follower();

	(void)state;
	SAY(a, 2, GONE, gone, 3);
	assert_false(replica_view(a->replica).removed);
	end(a, 1);
}

static void follower_is_removed_only_by_its_leader(void **state)
{
	struct alone *a = follower();

	(void)state;
	SAY(a, STRANGER, GONE, gone, 99);
	SAY(a, 3, GONE, gone, 99);
	pass(a, 3000, 2);
	pass(a, 3000, 0);
	assert_false(replica_view(a->replica).removed);
	beat(a, 2, 2);
	SAY(a, 2, GONE, gone, 99);
	assert_true(replica_view(a->replica).removed);
	end(a, 0);
}

static void leader_with_a_majority_is_not_removed(void **state)
{
	struct alone *a = alone_leader_of(LIST);

	(void)state;
	alone_hello(a, 3, cluster_of(a), false);
	SAY(a, 3, GONE, gone, 99);
	for (int i = 0; i < 40; i++) {
		pass(a, 100, 0);
		alone_accept(a, 2);
	}
	pass(a, 4000, 0);
	assert_false(replica_view(a->replica).removed);
	end(a, 0);
}

/* All members that it knows may have been replaced while it was down. */
static void node_without_a_leader_believes_a_stranger_in_the_end(void **state)
{
	struct alone *a = follower();

	(void)state;
	pass(a, 1500, 0);
	SAY(a, STRANGER, GONE, gone, 99);
	pass(a, 1000, 0);
	assert_false(replica_view(a->replica).removed);
	pass(a, 2000, 0);
	assert_true(replica_view(a->replica).removed);
	end(a, 0);
}

/* The sender may be a leader that was added after the copy was made, so this is never doubted. */
static void unknown_node_is_believed_about_a_disk_that_was_set_back(void **state)
{
	struct alone *a = follower();
	struct peer_hello h = { .cluster = cluster_of(a),
		.incarnation = STRANGER,
		.id = bytes_text("n9"),
		.peer = bytes_text("n9:1"),
		.forgot_term = 7,
		.forgot_index = 99 };

	(void)state;
	a->may_die = true;
	replica_on_hello(a->replica, &h, &h.peer, a->now);
	assert_true(a->died);
	alone_free(a);
}

static void huge_founding_is_not_saved(void **state)
{
	struct alone *a = alone_new("");
	struct blob *founding = config_of(2, filler(MIB));

	(void)state;
	alone_hello(a, 2, 7, false);
	SAY(a, 2, ADOPT, adopt, 7, blob_bytes(founding));
	blob_unref(founding);
	end(a, 1);
}

static void nobody_speaks_for_another_cluster(void **state)
{
	struct alone *a = alone_new(LIST);
	struct blob *founding = config_of(2, filler(10));

	(void)state;
	alone_hello(a, 2, 7, false);
	alone_hello(a, 3, 0, false);
	for (uint64_t from = 2; from <= 3; from++) {
		SAY(a, from, CLAIM, claim, 8);
		SAY(a, from, FORM, form, 8, blob_bytes(founding));
		SAY(a, from, ADOPT, adopt, 8, blob_bytes(founding));
	}
	assert_int_equal(cluster_of(a), 0);
	SAY(a, 2, ADOPT, adopt, 7, blob_bytes(founding));
	assert_int_equal(cluster_of(a), 7);
	blob_unref(founding);
	end(a, 6);
}

/* ---- memory ---- */

static void waiting_reads_are_bounded(void **state)
{
	struct alone *a = alone_leader_of(LIST);
	struct raft *r = a->replica->raft;
	struct raft_message m = { .type = RAFT_READ, .from = STRANGER, .to = a->self, .term = 2 }, sent;
	struct raft_ready rd;

	(void)state;
	for (int i = 0; i < 2 * RAFT_READS_MAX; i++)
		raft_receive(r, &m, a->now);
	alone_pass(a, 0);
	assert_int_not_equal(alone_sent_raft(a, RAFT_HEARTBEAT, &sent), 0);
	m = (struct raft_message){ RAFT_HEARTBEAT_ANSWER, 2, a->self, 2,
		.heartbeat_answer = { .round = sent.heartbeat.round } };
	raft_receive(r, &m, a->now);
	assert_true(raft_ready(r, &rd));
	assert_int_equal(rd.message_count, RAFT_READS_MAX);
	raft_advance(r);
	end(a, 0);
}

static void waiting_pieces_are_bounded(void **state)
{
	struct alone *a = follower();
	struct buf b = { 0 };
	struct job *job;
	size_t waiting = 0;

	(void)state;
	for (uint64_t i = 0; i < 100; i++) {
		wire_put_u8(&b, PEER_IMAGE);
		peer_image_put(&b, &(struct peer_image){ 2, 1, i, 0, filler(MIB) });
		replica_on_frame(a->replica, 2, buf_bytes(&b), a->now);
		buf_free(&b);
	}
	for (size_t i = 0; i < a->lane_count; i++)
		STAILQ_FOREACH (job, &a->lanes[i].queued, link)
			waiting++;
	assert_in_range(waiting, 1, 33);
	pass(a, 100, 2);
	SAY(a, 2, IMAGE, image, 2, 2, 0, 0, filler(10));
	assert_int_equal(alone_sent(a, PEER_IMAGE_ACK), 1);
	end(a, 0);
}

static void node_that_takes_no_answers_gets_no_more(void **state)
{
	struct alone *a = follower();

	(void)state;
	SAY(a, STRANGER, ASK, ask, .number = 1, .kind = REQUEST_TRANSFER, .operation = bytes_text("n2"));
	a->peer_unsent = 1024 * MIB;
	SAY(a, STRANGER, ASK, ask, .number = 2, .kind = REQUEST_TRANSFER, .operation = bytes_text("n2"));
	assert_int_equal(alone_sent(a, PEER_TELL), 1);
	end(a, 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(last_term_is_not_taken),
		cmocka_unit_test(flood_of_high_terms_is_one_step),
		cmocka_unit_test(leader_hears_of_no_second_leader),
		cmocka_unit_test(follower_hears_of_no_second_leader),
		cmocka_unit_test(committed_entry_is_not_overwritten),
		cmocka_unit_test(former_leader_may_contradict_what_is_committed),
		cmocka_unit_test(founding_entry_is_not_overwritten),
		cmocka_unit_test(entries_out_of_order_are_refused),
		cmocka_unit_test(unusable_configuration_is_not_appended),
		cmocka_unit_test(read_index_comes_from_the_leader),
		cmocka_unit_test(answers_to_nothing_are_refused),
		cmocka_unit_test(candidate_has_no_log_from_the_future),
		cmocka_unit_test(nobody_speaks_for_another),
		cmocka_unit_test(node_without_a_cluster_does_not_lead),
		cmocka_unit_test(delayed_hello_and_later_versions_are_no_lies),
		cmocka_unit_test(forwarded_write_fits_into_an_append),
		cmocka_unit_test(huge_address_does_not_reach_the_log),
		cmocka_unit_test(only_the_leader_refuses_a_write),
		cmocka_unit_test(refusal_is_no_success),
		cmocka_unit_test(only_the_asked_node_tells),
		cmocka_unit_test(removal_that_the_log_disproves_is_refused),
		cmocka_unit_test(follower_is_removed_only_by_its_leader),
		cmocka_unit_test(leader_with_a_majority_is_not_removed),
		cmocka_unit_test(node_without_a_leader_believes_a_stranger_in_the_end),
		cmocka_unit_test(unknown_node_is_believed_about_a_disk_that_was_set_back),
		cmocka_unit_test(huge_founding_is_not_saved),
		cmocka_unit_test(nobody_speaks_for_another_cluster),
		cmocka_unit_test(waiting_reads_are_bounded),
		cmocka_unit_test(waiting_pieces_are_bounded),
		cmocka_unit_test(node_that_takes_no_answers_gets_no_more),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
