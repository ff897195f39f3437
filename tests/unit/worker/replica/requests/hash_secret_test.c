/* Who gets the state hash, and who a digest of it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
/* cmocka wants these before it. */
#include <cmocka.h>

#include "common/report/log.h"
#include "common/report/status.h"
#include "tests/common/replica_alone.h"
#include "worker/kv/access/principals.h"
#include "worker/replica/base/context.h"

#define LIST "n1=n1:1,n2=n2:1,n3=n3:1"
#define LEADER 2
#define CLUSTER 77

static struct alone *a;

/* The token of a principal follows from the first letter of its name. */
static struct bytes token_of(const char *name)
{
	static uint8_t credential[1 + KV_DIGEST_BYTES] = { CREDENTIAL_TOKEN };

	credential[1] = (uint8_t)name[0];
	return bytes_of(credential, sizeof(credential));
}

static void add_principal(const char *name, uint8_t admin, const char *readable)
{
	struct buf value = { 0 };
	struct buf grants = { 0 };

	kv_grant_put(&grants, &(struct kv_grant){ REALM_KEYS, RIGHT_READ, .prefix = bytes_text(readable) });
	kv_principal_put(&value, &(struct kv_principal){ .admin = admin,
				     .digest = bytes_of(token_of(name).data + 1, KV_DIGEST_BYTES),
				     .grants = buf_bytes(&grants) });
	alone_replicate(
	    a, LEADER, &(struct kv_step){ STEP_PUT_PRINCIPAL, bytes_text(name), .value = buf_bytes(&value) });
	buf_free(&grants);
	buf_free(&value);
}

static void switch_access(bool on)
{
	alone_replicate(a, LEADER, &(struct kv_step){ STEP_SET_ACCESS, .flags = KV_EXTENDED, .number = on });
}

static void set_secret(const char *secret)
{
	alone_replicate(a, LEADER, &(struct kv_step){ STEP_SET_HASH_SECRET, .value = bytes_text(secret) });
}

static void begin_at_level(unsigned level)
{
	a = alone_new(LIST);
	a->level_most = a->level_said = level;
	alone_kill(a);
	alone_form(a);
	alone_append(a, LEADER, 2, alone_view(a).last, 1);
	add_principal("root", 1, "r/");
	add_principal("dumper", 0, "");
	add_principal("tenant", 0, "t/");
	switch_access(true);
}

static void hear_agreement(void)
{
	struct buf frame = { 0 };

	wire_put_u8(&frame, PEER_AGREED);
	peer_agreed_put(&frame, &(struct peer_agreed){ 2, 1000, 7, 8, 0 });
	alone_receive(a, LEADER, &frame);
}

static void ask_status(uint64_t id, const char *name)
{
	replica_request(a->replica, ALONE_CLIENT,
	    &(struct ipc_request){
		.id = id, .kind = REQUEST_STATUS, .time_ms = 5000, .credential = token_of(name) },
	    a->now);
}

static struct status_node answered_status(uint64_t id)
{
	struct reader r = reader_of(blob_bytes(alone_answered(a, id)->result));
	struct status_node s;

	assert_true(status_node_get(&r, &s));
	return s;
}

static struct status_node status_for(const char *name)
{
	alone_forget_answers(a);
	ask_status(1, name);
	alone_pass(a, 1);
	return answered_status(1);
}

static bool is_plain(struct status_node s)
{
	const struct kv_hash hash = kv_state_hash(&a->replica->meta);

	return s.hash_high == hash.high || s.hash_low == hash.low;
}

static void only_readers_of_all_keys_get_the_hashes(void **state)
{
	struct status_node s;

	(void)state;
	begin_at_level(FEATURE_LEVEL_HASH_SECRET);
	set_secret("first");
	hear_agreement();
	/* In one turn, which encodes the status once. */
	ask_status(1, "tenant");
	ask_status(2, "root");
	ask_status(3, "dumper");
	ask_status(4, "tenant");
	alone_pass(a, 1);
	assert_true(is_plain(answered_status(2)) && is_plain(answered_status(3)));
	assert_int_equal(answered_status(2).agreed_low, 8);
	assert_false(is_plain(answered_status(1)) || is_plain(answered_status(4)));
	/* printf '\7\0\0\0\0\0\0\0\10\0\0\0\0\0\0\0' | openssl sha256 -hmac first */
	s = answered_status(4);
	assert_int_equal(s.agreed_high, UINT64_C(0xa7746fa4a0f8a44b));
	assert_int_equal(s.agreed_low, UINT64_C(0x4eaaf951ef15b93a));
	alone_kill(a);
	alone_append(a, LEADER, 2, alone_view(a).last, 0);
	assert_int_equal(status_for("tenant").hash_low, s.hash_low);
	alone_free(a);
}

static void below_the_level_all_get_the_hash(void **state)
{
	(void)state;
	begin_at_level(FEATURE_LEVEL_HASH_SECRET - 1);
	assert_true(is_plain(status_for("tenant")));
	alone_free(a);
}

static void a_secret_counts_until_access_control_is_switched_off(void **state)
{
	(void)state;
	begin_at_level(FEATURE_LEVEL_HASH_SECRET);
	assert_int_equal(status_for("tenant").hash_high | status_for("tenant").hash_low, 0);
	set_secret("first");
	set_secret("second");
	assert_true(bytes_equal(principals_hash_secret(a->replica->principals), bytes_text("first")));
	switch_access(false);
	assert_true(is_plain(status_for("tenant")));
	set_secret("seen by all");
	switch_access(true);
	assert_int_equal(status_for("tenant").hash_high | status_for("tenant").hash_low, 0);
	alone_free(a);
}

static void a_leader_proposes_one_secret_that_takes_no_revision(void **state)
{
	uint64_t last;
	uint64_t revision;

	(void)state;
	begin_at_level(FEATURE_LEVEL_HASH_SECRET);
	revision = a->replica->meta.revision;
	alone_elect(a);
	last = alone_view(a).last.index;
	alone_accept_all(a);
	alone_pass(a, 300);
	for (int i = 0; i < 3; i++) {
		alone_accept_all(a);
		alone_pass(a, 200);
	}
	assert_int_equal(alone_view(a).last.index, last + 1);
	assert_int_equal(a->replica->meta.revision, revision);
	assert_int_not_equal(status_for("tenant").hash_low, 0);
	assert_false(is_plain(status_for("tenant")));
	alone_free(a);
}

static void a_new_member_hides_the_agreed_hash_until_it_can_judge(void **state)
{
	struct buf founding = { 0 };
	struct buf frame = { 0 };

	(void)state;
	a = alone_new("");
	a->joins = true;
	alone_kill(a);
	alone_hello(a, LEADER, CLUSTER, true);
	raft_member_put(&founding, &(struct raft_member){ LEADER, RAFT_VOTER, bytes_text("n2"),
				       bytes_text("n2:1"), .http = bytes_text("http://there") });
	wire_put_u8(&frame, PEER_ADOPT);
	peer_adopt_put(&frame, &(struct peer_adopt){ CLUSTER, buf_bytes(&founding) });
	alone_receive(a, LEADER, &frame);
	alone_append(a, LEADER, 2, alone_view(a).last, 1);
	hear_agreement();
	assert_int_equal(status_for("tenant").agreed, 1000);
	assert_int_equal(status_for("tenant").agreed_low, 0);
	buf_free(&founding);
	alone_free(a);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_readers_of_all_keys_get_the_hashes),
		cmocka_unit_test(below_the_level_all_get_the_hash),
		cmocka_unit_test(a_secret_counts_until_access_control_is_switched_off),
		cmocka_unit_test(a_leader_proposes_one_secret_that_takes_no_revision),
		cmocka_unit_test(a_new_member_hides_the_agreed_hash_until_it_can_judge),
	};

	log_set_level(LOG_LEVEL_ERROR);
	return cmocka_run_group_tests_name("hash_secret", tests, NULL, NULL);
}
