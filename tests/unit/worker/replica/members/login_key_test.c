/* The keys of logins on a follower (docs/decisions/0082). */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
/* cmocka wants these before it. */
#include <cmocka.h>

#include "tests/common/replica_alone.h"
#include "worker/kv/access/identify.h"
#include "worker/replica/base/context.h"
#include "worker/replica/members/login_file.h"

#define LEADER 2
#define OTHER 3
#define OWN ALONE_WALL_MS
#define OLDER (OWN - 10)
#define NEWER (OWN + 10)

static struct alone *a;

static void begin_at_level(unsigned level)
{
	a = alone_new("n1=n1:1, n2=n2:1, n3=n3:1");
	a->level_most = a->level_said = level;
	a->has_login_keys = true;
	alone_kill(a);
	alone_form(a);
	alone_raft(a, &(struct raft_message){ .type = RAFT_HEARTBEAT, .from = LEADER, .term = 2 });
}

static int end_alone(void **state)
{
	(void)state;
	alone_free(a);
	return 0;
}

static void commit_members(unsigned level, uint8_t roles_of_other, bool unstarted)
{
	struct raft_member m = { a->self, RAFT_VOTER, bytes_text("n1"), bytes_text("n1:1"), .level = level };
	struct buf data = { 0 };

	raft_config_begin(&data, level);
	raft_config_put(&data, level, &m);
	m = (struct raft_member){ LEADER, RAFT_VOTER, bytes_text("n2"), bytes_text("n2:1"), .level = level };
	raft_config_put(&data, level, &m);
	m = (struct raft_member){ OTHER, roles_of_other, bytes_text("n3"), bytes_text("n3:1"),
		.level = level };
	m.listing.unstarted = unstarted;
	raft_config_put(&data, level, &m);
	alone_append_one(a, LEADER, ENTRY_CONFIG, blob_new(buf_bytes(&data)));
	buf_free(&data);
}

static void join_at_level(unsigned level)
{
	begin_at_level(level);
	commit_members(level, RAFT_VOTER, false);
	alone_clear(a);
}

static void remove_other(unsigned level)
{
	commit_members(level, RAFT_LEARNER, false);
	alone_clear(a);
	commit_members(level, RAFT_GONE, false);
}

static void revoke_logins(void)
{
	alone_replicate(a, LEADER, &(struct kv_step){ STEP_REVOKE_LOGINS, .flags = KV_EXTENDED });
}

static void let_removals_end_logins(void)
{
	alone_replicate(a, LEADER,
	    &(struct kv_step){ STEP_PUT_SETTINGS, .flags = KV_EXTENDED, .limit = CLUSTER_REMOVAL_ENDS_LOGINS,
		.number = CLUSTER_REMOVAL_ENDS_LOGINS });
}

static struct ipc_login_key key_of(uint64_t epoch, uint8_t made_ms, uint64_t source)
{
	return (struct ipc_login_key){ .epoch = epoch, .source = source, .secret = { [7] = made_ms } };
}

static void receive_message(uint64_t from, struct peer_login_key m)
{
	struct buf frame = { 0 };

	wire_put_u8(&frame, PEER_LOGIN_KEY);
	peer_login_key_put(&frame, &m);
	alone_receive(a, from, &frame);
}

static void receive_key(uint64_t from, struct ipc_login_key key)
{
	struct buf ring = { 0 };

	login_ring_put(&ring, &(struct login_ring){ 1, { key } });
	receive_message(from, (struct peer_login_key){ .ring = buf_bytes(&ring) });
	buf_free(&ring);
}

static void expect_key(size_t place, uint64_t epoch, uint64_t turn, uint8_t made_ms)
{
	const struct bytes ring = replica_standing(a->replica).login_key;
	const struct ipc_login_key *keys = (const void *)ring.data;

	assert_true(place < ring.size / sizeof(*keys));
	assert_int_equal(keys[place].epoch, epoch);
	assert_int_equal(keys[place].turn, turn);
	assert_int_equal(keys[place].secret[7], made_ms);
}

static size_t count_told(uint64_t to)
{
	size_t count = 0;

	for (size_t i = 0; i < a->frame_count; i++)
		count += a->frames[i].to == to && a->frames[i].bytes->data[0] == PEER_LOGIN_KEY;
	return count;
}

static void test_the_oldest_key_wins(void **state)
{
	(void)state;
	join_at_level(FEATURE_LEVEL_ROLES);
	receive_key(LEADER, key_of(0, NEWER, 0));
	expect_key(0, 0, 0, OWN);
	assert_int_equal(count_told(LEADER), 1);
	receive_key(LEADER, key_of(0, OLDER, 0));
	expect_key(0, 0, 0, OLDER);
	assert_int_equal(count_told(OTHER), 1);
}

static void test_nothing_changes_the_key_below_the_level(void **state)
{
	(void)state;
	join_at_level(FEATURE_LEVEL_ROLES);
	receive_key(LEADER, key_of(0, OLDER, 7));
	remove_other(FEATURE_LEVEL_ROLES);
	expect_key(0, 0, 0, OLDER);
}

static void test_a_removed_member_neither_gets_nor_gives_the_next_key(void **state)
{
	(void)state;
	join_at_level(FEATURE_LEVEL_MOST);
	let_removals_end_logins();
	receive_key(OTHER, key_of(1, OLDER, 0));
	remove_other(FEATURE_LEVEL_MOST);
	receive_key(OTHER, key_of(1, OLDER, 0));
	expect_key(0, 1, 0, OWN);
	expect_key(1, 0, 0, OWN);
	assert_int_equal(count_told(LEADER), 1);
	assert_int_equal(count_told(OTHER), 0);
}

static void test_a_member_that_never_started_has_had_no_key(void **state)
{
	(void)state;
	begin_at_level(FEATURE_LEVEL_MOST);
	commit_members(FEATURE_LEVEL_MOST, RAFT_LEARNER, true);
	let_removals_end_logins();
	commit_members(FEATURE_LEVEL_MOST, RAFT_GONE, true);
	expect_key(0, 0, 0, OWN);
}

/* This node may not know yet whom the later epoch excludes. */
static void test_a_key_waits_for_its_epoch(void **state)
{
	(void)state;
	join_at_level(FEATURE_LEVEL_MOST);
	receive_key(LEADER, key_of(1, NEWER, 0));
	expect_key(0, 0, 0, OWN);
	assert_int_equal(alone_sent(a, PEER_LOGIN_KEY), 0);
	revoke_logins();
	expect_key(0, 1, 0, NEWER);
}

/* The state of a member that starts may be from before a revocation, or between two. */
static void test_a_retired_key_never_becomes_the_present_one(void **state)
{
	struct buf ring = { 0 };

	(void)state;
	for (uint64_t retired = 0; retired < 2; retired++) {
		if (retired > 0)
			alone_free(a);
		join_at_level(FEATURE_LEVEL_MOST);
		login_ring_put(
		    &ring, &(struct login_ring){ 2, { key_of(2, NEWER, 0), key_of(retired, OLDER, 0) } });
		receive_message(LEADER, (struct peer_login_key){ .ring = buf_bytes(&ring) });
		buf_free(&ring);
		expect_key(0, 0, 0, OWN);
		revoke_logins();
		expect_key(0, 1, 0, OWN);
		revoke_logins();
		expect_key(0, 2, 0, NEWER);
		expect_key(2 - retired, retired, 0, OLDER);
	}
}

static void test_only_a_key_from_before_the_start_yields_to_another_file(void **state)
{
	struct ipc_login_key answer = key_of(0, NEWER, 7);

	(void)state;
	join_at_level(FEATURE_LEVEL_MOST);
	receive_key(LEADER, key_of(0, OLDER, 0));
	expect_key(0, 0, 0, OLDER);
	receive_key(LEADER, key_of(0, OLDER - 1, 7));
	expect_key(0, 0, 1, OWN);
	expect_key(1, 0, 0, OLDER - 1);
	answer.turn = 2;
	receive_key(LEADER, answer);
	expect_key(0, 0, 2, NEWER);
}

static void test_the_ring_keeps_the_newest_keys(void **state)
{
	(void)state;
	join_at_level(FEATURE_LEVEL_MOST);
	for (int i = 0; i < IPC_LOGIN_KEYS_MAX; i++)
		revoke_logins();
	receive_key(LEADER, key_of(0, OLDER, 0));
	for (size_t i = 0; i < IPC_LOGIN_KEYS_MAX; i++)
		expect_key(i, IPC_LOGIN_KEYS_MAX - i, 0, OWN);
}

static bool is_taken(enum credential_kind kind, uint64_t epoch)
{
	const struct principal *p = principal_by_name(a->replica->principals, bytes_text("ann"));
	struct buf credential = { 0 };
	struct kv_caller caller;
	bool taken;

	wire_put_u8(&credential, (uint8_t)kind);
	wire_put_u64(&credential, p->is.number);
	wire_put_u64(&credential, p->stamp);
	wire_put_u64(&credential, epoch);
	taken = principals_identify(a->replica->principals, buf_bytes(&credential), &caller);
	buf_free(&credential);
	return taken;
}

static void test_a_removal_leaves_the_renewals_and_a_revocation_does_not(void **state)
{
	(void)state;
	join_at_level(FEATURE_LEVEL_MOST);
	alone_replicate(a, LEADER,
	    &(struct kv_step){ STEP_ADD_USER, bytes_text("ann"),
		.value = bytes_text("$2b$04$.....................................................") });
	assert_true(is_taken(CREDENTIAL_LOGIN, 0));
	let_removals_end_logins();
	remove_other(FEATURE_LEVEL_MOST);
	assert_false(is_taken(CREDENTIAL_LOGIN, 0));
	assert_true(is_taken(CREDENTIAL_LOGIN, 1));
	assert_true(is_taken(CREDENTIAL_ENDED_LOGIN, 0));
	revoke_logins();
	alone_kill(a);
	assert_false(is_taken(CREDENTIAL_LOGIN, 1));
	assert_false(is_taken(CREDENTIAL_ENDED_LOGIN, 1));
	assert_true(is_taken(CREDENTIAL_ENDED_LOGIN, 2));
}

static void test_a_removal_ends_the_logins_only_at_the_level_before_settings(void **state)
{
	(void)state;
	join_at_level(FEATURE_LEVEL_LOGIN_EPOCHS);
	remove_other(FEATURE_LEVEL_LOGIN_EPOCHS);
	expect_key(0, 1, 0, OWN);
	alone_free(a);
	join_at_level(FEATURE_LEVEL_SETTINGS);
	remove_other(FEATURE_LEVEL_SETTINGS);
	expect_key(0, 0, 0, OWN);
}

/* --- stored keys --- */

static void restart_with_source(uint64_t source)
{
	a->login_source = source;
	alone_kill(a);
	alone_clear(a);
	alone_hello(a, LEADER, a->replica->identity.cluster, true);
	alone_raft(a, &(struct raft_message){ .type = RAFT_HEARTBEAT, .from = LEADER, .term = 2 });
}

static void store_older_key(void)
{
	join_at_level(FEATURE_LEVEL_MOST);
	restart_with_source(7);
	receive_key(LEADER, key_of(0, OLDER, 7));
	alone_pass(a, 1);
}

static void give_index(void)
{
	alone_raft(
	    a, &(struct raft_message){ .type = RAFT_READ_ANSWER,
		   .from = LEADER,
		   .term = 2,
		   .read_answer = { a->replica->identity.start, alone_asked(a), alone_view(a).last.index } });
	alone_pass(a, 1);
}

static void test_a_stored_key_counts_only_with_its_key_file(void **state)
{
	bool is_there;

	(void)state;
	store_older_key();
	restart_with_source(7);
	expect_key(0, 0, 0, OLDER);
	restart_with_source(8);
	expect_key(0, 0, 0, OWN);
	restart_with_source(7);
	expect_key(0, 0, 0, OWN);
	restart_with_source(0);
	assert_int_equal(disk_find(fake_disk_of(a->disk), "", LOGIN_FILE, &is_there), ERR_OK);
	assert_false(is_there);
}

static void test_a_stored_key_counts_only_in_its_cluster_and_undamaged(void **state)
{
	struct login_file f = { 0 };

	(void)state;
	store_older_key();
	a->replica->identity.cluster++;
	login_file_read(a->replica, &f);
	a->replica->identity.cluster--;
	assert_true(f.saved.count == 0 && f.is_stale);
	fake_disk_flip(a->disk, LOGIN_FILE, 60, 1);
	restart_with_source(7);
	expect_key(0, 0, 0, OWN);
}

static void test_a_first_key_file_takes_the_key_over(void **state)
{
	(void)state;
	join_at_level(FEATURE_LEVEL_MOST);
	restart_with_source(7);
	receive_key(LEADER, key_of(0, OLDER, 0));
	expect_key(0, 0, 1, OLDER);
	restart_with_source(8);
	receive_key(LEADER, (struct ipc_login_key){ .turn = 1, .source = 7, .secret = { [7] = OLDER } });
	expect_key(0, 0, 2, OWN);
}

static void write_as_ann(void)
{
	const struct principal *p = principal_by_name(a->replica->principals, bytes_text("ann"));
	struct buf credential = { 0 }, txn = { 0 };

	wire_put_u8(&credential, CREDENTIAL_LOGIN);
	wire_put_u64(&credential, p->is.number);
	wire_put_u64(&credential, p->stamp);
	wire_put_u64(&credential, 0);
	alone_put_txn(&txn, &(struct kv_step){ STEP_PUT, .key = bytes_text("k") });
	replica_request(a->replica, ALONE_CLIENT,
	    &(struct ipc_request){ .id = 1,
		.kind = REQUEST_WRITE,
		.time_ms = 5000,
		.credential = buf_bytes(&credential),
		.operation = buf_bytes(&txn) },
	    a->now);
	alone_pass(a, 1);
	buf_free(&credential);
	buf_free(&txn);
}

static void test_a_stored_key_serves_and_spreads_only_after_catching_up(void **state)
{
	(void)state;
	store_older_key();
	alone_replicate(a, LEADER,
	    &(struct kv_step){ STEP_ADD_USER, bytes_text("ann"),
		.value = bytes_text("$2b$04$.....................................................") });
	alone_replicate(
	    a, LEADER, &(struct kv_step){ STEP_GRANT_ROLE, bytes_text("ann"), .value = bytes_text(KV_ROOT) });
	alone_replicate(a, LEADER, &(struct kv_step){ STEP_SET_ACCESS, .flags = KV_EXTENDED, .number = 1 });
	restart_with_source(7);
	write_as_ann();
	assert_true(
	    count_told(LEADER) == 0 && alone_sent(a, PEER_FORWARD) == 0 && alone_answered(a, 1) == NULL);
	revoke_logins();
	give_index();
	give_index();
	assert_int_equal(alone_answered(a, 1)->error, ERR_UNAUTHENTICATED);
	assert_true(count_told(LEADER) == 1 && alone_sent(a, PEER_FORWARD) == 0);
	expect_key(0, 1, 0, OWN);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_teardown(test_a_first_key_file_takes_the_key_over, end_alone),
		cmocka_unit_test_teardown(
		    test_a_removal_ends_the_logins_only_at_the_level_before_settings, end_alone),
		cmocka_unit_test_teardown(test_a_stored_key_counts_only_with_its_key_file, end_alone),
		cmocka_unit_test_teardown(
		    test_a_stored_key_counts_only_in_its_cluster_and_undamaged, end_alone),
		cmocka_unit_test_teardown(
		    test_a_stored_key_serves_and_spreads_only_after_catching_up, end_alone),
		cmocka_unit_test_teardown(test_the_oldest_key_wins, end_alone),
		cmocka_unit_test_teardown(test_nothing_changes_the_key_below_the_level, end_alone),
		cmocka_unit_test_teardown(
		    test_a_removed_member_neither_gets_nor_gives_the_next_key, end_alone),
		cmocka_unit_test_teardown(test_a_member_that_never_started_has_had_no_key, end_alone),
		cmocka_unit_test_teardown(test_a_key_waits_for_its_epoch, end_alone),
		cmocka_unit_test_teardown(test_a_retired_key_never_becomes_the_present_one, end_alone),
		cmocka_unit_test_teardown(
		    test_only_a_key_from_before_the_start_yields_to_another_file, end_alone),
		cmocka_unit_test_teardown(test_the_ring_keeps_the_newest_keys, end_alone),
		cmocka_unit_test_teardown(
		    test_a_removal_leaves_the_renewals_and_a_revocation_does_not, end_alone),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
