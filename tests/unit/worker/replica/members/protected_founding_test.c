/*
 * A node with [access] first_admin must serve no stranger: without a cluster, with a log of which nothing is applied, and afterwards.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#include "common/report/log.h"
#include "tests/common/hex.h"
#include "tests/common/replica_alone.h"
#include "worker/kv/access/principals.h"
#include "worker/replica/base/context.h"

#define LIST "n1=n1:1, n2=n2:1, n3=n3:1"
#define NAMES "kv, op"
#define LEADER 2
#define CLUSTER 77
#define REQUEST_MS 3000
#define OLD_LEVEL (RAFT_LEVEL_FIRST_ADMINS - 1)

static const enum request_kind kinds[] = { REQUEST_WRITE, REQUEST_READ, REQUEST_WATCH, REQUEST_CHANGE,
	REQUEST_TRANSFER, REQUEST_BACKUP, REQUEST_INSPECT, REQUEST_HOT, REQUEST_PURGE, REQUEST_DEFRAGMENT };
#define KINDS countof(kinds)

static struct alone *a;

static void start(const char *members, const char *first_admins)
{
	a = alone_new(members);
	a->level_most = a->level_said = FEATURE_LEVEL_MOST;
	a->first_admins = first_admins;
	alone_kill(a);
}

static int teardown(void **state)
{
	(void)state;
	alone_free(a);
	return 0;
}

static void pass(int ms)
{
	for (; ms > 0; ms -= 100) {
		alone_clear(a);
		alone_pass(a, 100);
	}
}

static void put_operation(enum request_kind kind, struct buf *out)
{
	struct buf keys = { 0 };

	kv_keys_put(&keys, &(struct kv_keys){ SCOPE_KEY, .key = bytes_text("k") });
	if (kind == REQUEST_WRITE || kind == REQUEST_READ)
		alone_put_txn(out,
		    &(struct kv_step){ kind == REQUEST_WRITE ? STEP_PUT : STEP_GET, .key = bytes_text("k") });
	else if (kind == REQUEST_WATCH)
		kv_watch_put(out, &(struct kv_watch){ .flags = WATCH_PUTS, .keys = buf_bytes(&keys) });
	else if (kind == REQUEST_CHANGE)
		member_change_put(out, &(struct member_change){ MEMBER_REMOVE, .id = bytes_text("n3") });
	buf_free(&keys);
}

/* NULL: without a certificate. A request that can be stale is, because it then needs no leader. */
static void ask(const char *certificate, enum request_kind kind)
{
	const bool is_stale = kind == REQUEST_READ || kind == REQUEST_WATCH || kind == REQUEST_BACKUP;
	struct buf credential = { 0 }, operation = { 0 };

	if (certificate != NULL) {
		wire_put_u8(&credential, CREDENTIAL_CERTIFICATE);
		wire_put_bytes(&credential, bytes_text(certificate));
	}
	put_operation(kind, &operation);
	replica_request(a->replica, ALONE_CLIENT,
	    &(struct ipc_request){ .id = kind + 1,
		.kind = kind,
		.level = is_stale ? LEVEL_STALE : LEVEL_LINEARIZABLE,
		.time_ms = REQUEST_MS,
		.credential = buf_bytes(&credential),
		.operation = buf_bytes(&operation) },
	    a->now);
	alone_pass(a, 0);
	buf_free(&credential);
	buf_free(&operation);
}

static enum err answer_to(enum request_kind kind)
{
	assert_non_null(alone_answered(a, kind + 1));
	return alone_answered(a, kind + 1)->error;
}

static void ask_all_as_stranger(void)
{
	alone_forget_answers(a);
	for (size_t i = 0; i < KINDS; i++)
		ask(NULL, kinds[i]);
}

static void expect_none_served(void)
{
	pass(2 * REQUEST_MS);
	for (size_t i = 0; i < KINDS; i++)
		if (answer_to(kinds[i]) == ERR_OK || answer_to(kinds[i]) == ERR_BAD_REQUEST)
			fail_msg("a request of kind %d gets: %s", kinds[i], err_text(answer_to(kinds[i])));
}

static void expect_closed(void)
{
	ask_all_as_stranger();
	expect_none_served();
}

static void expect_foreseen(void)
{
	expect_closed();
	assert_int_equal(answer_to(REQUEST_INSPECT), ERR_UNAUTHENTICATED);
	alone_forget_answers(a);
	ask("op", REQUEST_INSPECT);
	assert_int_equal(answer_to(REQUEST_INSPECT), ERR_OK);
	assert_int_equal(replica_view(a->replica).applied, 0);
}

static void expect_barred(void)
{
	expect_closed();
	assert_null(replica_raft(a->replica));
	assert_non_null(strstr(alone_problem(a), "takes no part in a new cluster without access control"));
}

/* n2 has founded the cluster with this incarnation of n1, and tells so by a FORM or an ADOPT. */
static void hear_founding(enum peer_type type, uint64_t n1, unsigned level, const char *names)
{
	static const char *const ids[] = { "n1", "n2", "n3" }, *const peers[] = { "n1:1", "n2:1", "n3:1" };
	struct buf founding = { 0 }, frame = { 0 };

	raft_config_begin(&founding, level);
	for (size_t i = 0; i < 3; i++)
		raft_config_put_founder(&founding, level,
		    &(struct raft_member){ i == 0 ? n1 : i + 1, RAFT_VOTER, bytes_text(ids[i]),
			bytes_text(peers[i]), bytes_text("http://there"), 1, level, { 0 } },
		    (struct raft_founding){ .first_admins = bytes_text(i == 0 ? names : "") });
	wire_put_u8(&frame, type);
	if (type == PEER_FORM)
		peer_form_put(&frame, &(struct peer_form){ CLUSTER, buf_bytes(&founding) });
	else
		peer_adopt_put(&frame, &(struct peer_adopt){ CLUSTER, buf_bytes(&founding) });
	alone_hello(a, LEADER, CLUSTER, true);
	alone_receive(a, LEADER, &frame);
	buf_free(&founding);
}

static void a_listed_node_is_closed_while_it_waits_for_the_others(void **state)
{
	(void)state;
	start(LIST, NAMES);
	expect_closed();
	assert_null(replica_raft(a->replica));
}

static void a_founder_knows_its_admins_before_entry_1_is_applied_also_after_a_restart(void **state)
{
	(void)state;
	start(LIST, NAMES);
	alone_form(a);
	expect_foreseen();
	alone_kill(a);
	expect_foreseen();
	a->first_admins = NULL;
	alone_kill(a);
	expect_foreseen();
}

static void a_leader_that_has_not_applied_entry_1_proposes_nothing_for_a_stranger(void **state)
{
	(void)state;
	start(LIST, NAMES);
	a->state_waits = true;
	alone_form(a);
	alone_elect(a);
	alone_accept_all(a);
	const uint64_t last = alone_view(a).last.index;

	assert_int_equal(alone_view(a).commit, last);
	expect_closed();
	assert_int_equal(alone_view(a).last.index, last);
	assert_int_equal(replica_view(a->replica).applied, 0);
}

static void a_lone_node_is_closed_before_it_has_founded(void **state)
{
	(void)state;
	start("", NAMES);
	ask_all_as_stranger();
	assert_null(replica_raft(a->replica));
	expect_none_served();
	assert_int_equal(answer_to(REQUEST_WRITE), ERR_UNAUTHENTICATED);
	assert_int_equal(answer_to(REQUEST_READ), ERR_UNAUTHENTICATED);
}

static void a_lone_node_founds_without_a_write_and_serves_the_admin_who_waits(void **state)
{
	(void)state;
	start("", NAMES);
	ask("op", REQUEST_READ);
	pass(REQUEST_MS);
	assert_true(replica_view(a->replica).leads);
	assert_int_equal(answer_to(REQUEST_READ), ERR_OK);
	alone_kill(a);
	pass(REQUEST_MS);
	expect_closed();
	for (size_t i = 0; i < KINDS; i++)
		assert_int_equal(answer_to(kinds[i]), ERR_UNAUTHENTICATED);
}

static void change_and_restart(const struct kv_step *change)
{
	struct buf txn = { 0 };

	start("", NAMES);
	alone_put_txn(&txn, change);
	replica_request(a->replica, ALONE_CLIENT,
	    &(struct ipc_request){ .id = REQUEST_WRITE + 1,
		.kind = REQUEST_WRITE,
		.time_ms = REQUEST_MS,
		.credential = CREDENTIAL_OF_NODE,
		.operation = buf_bytes(&txn) },
	    a->now);
	buf_free(&txn);
	pass(REQUEST_MS);
	assert_int_equal(answer_to(REQUEST_WRITE), ERR_OK);
	alone_kill(a);
}

static void a_restart_does_not_bring_a_deleted_admin_back(void **state)
{
	(void)state;
	change_and_restart(&(struct kv_step){ STEP_DELETE_PRINCIPAL, .key = bytes_text("admin") });
	assert_non_null(principal_by_certificate(a->replica->principals, bytes_text("kv")));
	assert_null(principal_by_certificate(a->replica->principals, bytes_text("op")));
}

static void a_restart_does_not_turn_access_control_on_again(void **state)
{
	(void)state;
	change_and_restart(&(struct kv_step){ STEP_SET_ACCESS, .flags = KV_EXTENDED });
	assert_int_equal(principals_enforced(a->replica->principals), 0);
}

static void the_deciding_node_founds_nothing_with_an_older_one(void **state)
{
	(void)state;
	start(LIST, NAMES);
	alone_hello(a, 2, 0, true);
	a->level_said = OLD_LEVEL;
	alone_hello(a, 3, 0, true);
	expect_barred();
}

static void a_founder_stays_out_if_an_older_node_has_decided(void **state)
{
	(void)state;
	start(LIST, NAMES);
	a->level_said = OLD_LEVEL;
	hear_founding(PEER_FORM, a->self, OLD_LEVEL, "");
	expect_barred();
	hear_founding(PEER_ADOPT, a->self, OLD_LEVEL, "");
	expect_barred();
}

static void a_founder_stays_out_if_the_deciding_node_lacks_the_option(void **state)
{
	(void)state;
	start(LIST, NAMES);
	hear_founding(PEER_FORM, a->self, FEATURE_LEVEL_MOST, "");
	expect_barred();
}

static void a_founder_without_the_option_follows_the_entry(void **state)
{
	(void)state;
	start(LIST, NULL);
	hear_founding(PEER_FORM, a->self, FEATURE_LEVEL_MOST, NAMES);
	expect_foreseen();
}

/* They may have been deleted long ago. */
static void a_node_that_is_added_later_is_closed_and_does_not_trust_the_first_admins(void **state)
{
	(void)state;
	start(LIST, NAMES);
	hear_founding(PEER_ADOPT, 9, FEATURE_LEVEL_MOST, NAMES);
	assert_non_null(replica_raft(a->replica));
	ask("op", REQUEST_INSPECT);
	assert_int_equal(answer_to(REQUEST_INSPECT), ERR_NO_LEADER);
	expect_closed();
}

static void a_node_with_the_option_can_be_added_to_an_open_cluster(void **state)
{
	(void)state;
	start(LIST, NAMES);
	hear_founding(PEER_ADOPT, 9, OLD_LEVEL, "");
	alone_append(a, LEADER, 2, alone_view(a).last, 1);
	assert_int_equal(replica_view(a->replica).applied, 2);
	assert_int_equal(principals_enforced(a->replica->principals), 0);
}

static void put_lone_founding(struct buf *out, unsigned level, uint64_t settings)
{
	buf_clear(out);
	raft_config_begin(out, level);
	raft_config_put_founder(out, level,
	    &(struct raft_member){
		7, RAFT_VOTER, bytes_text("n"), bytes_text("p"), bytes_text("h"), 2, level, { 0 } },
	    (struct raft_founding){ bytes_text(NAMES), settings });
}

static void the_founding_entry_keeps_its_bytes(void **state)
{
	struct buf entry = { 0 };

	(void)state;
	put_lone_founding(&entry, 14, 0);
	expect_hex(buf_bytes(&entry),
	    "0000000000000000020e00" /* HEAD */
	    "45000000" /* the member's size */
	    "070000000000000001010000006e0100000070010000006802000000000000000e00" /* FULL */
	    "00000000000000000000000000000000000000000000000000" /* LISTING */
	    "060000006b762c206f70" /* FOUNDER */);
	assert_true(bytes_equal(raft_founding_of(buf_bytes(&entry)).first_admins, bytes_text(NAMES)));
	for (size_t size = 0; size < entry.size; size++)
		assert_int_equal(raft_founding_of(bytes_of(entry.data, size)).first_admins.size, 0);
	assert_int_equal(raft_founding_of(buf_bytes(&entry)).settings, 0);
	put_lone_founding(&entry, 16, 4);
	expect_hex(bytes_of(entry.data + entry.size - 18, 18),
	    "060000006b762c206f70" /* FOUNDER */ "0400000000000000" /* SETTINGS */);
	assert_int_equal(raft_founding_of(buf_bytes(&entry)).settings, 4);
	/* An older node would skip the field, so no node may read it. */
	put_lone_founding(&entry, 13, 0);
	assert_int_equal(raft_founding_of(buf_bytes(&entry)).first_admins.size, 0);
	buf_free(&entry);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_teardown(a_listed_node_is_closed_while_it_waits_for_the_others, teardown),
		cmocka_unit_test_teardown(
		    a_founder_knows_its_admins_before_entry_1_is_applied_also_after_a_restart, teardown),
		cmocka_unit_test_teardown(
		    a_leader_that_has_not_applied_entry_1_proposes_nothing_for_a_stranger, teardown),
		cmocka_unit_test_teardown(a_lone_node_is_closed_before_it_has_founded, teardown),
		cmocka_unit_test_teardown(
		    a_lone_node_founds_without_a_write_and_serves_the_admin_who_waits, teardown),
		cmocka_unit_test_teardown(a_restart_does_not_bring_a_deleted_admin_back, teardown),
		cmocka_unit_test_teardown(a_restart_does_not_turn_access_control_on_again, teardown),
		cmocka_unit_test_teardown(the_deciding_node_founds_nothing_with_an_older_one, teardown),
		cmocka_unit_test_teardown(a_founder_stays_out_if_an_older_node_has_decided, teardown),
		cmocka_unit_test_teardown(
		    a_founder_stays_out_if_the_deciding_node_lacks_the_option, teardown),
		cmocka_unit_test_teardown(a_founder_without_the_option_follows_the_entry, teardown),
		cmocka_unit_test_teardown(
		    a_node_that_is_added_later_is_closed_and_does_not_trust_the_first_admins, teardown),
		cmocka_unit_test_teardown(a_node_with_the_option_can_be_added_to_an_open_cluster, teardown),
		cmocka_unit_test(the_founding_entry_keeps_its_bytes),
	};

	log_set_level(LOG_LEVEL_ERROR);
	return cmocka_run_group_tests_name("protected_founding", tests, NULL, NULL);
}
