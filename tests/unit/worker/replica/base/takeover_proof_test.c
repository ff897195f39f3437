#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
/* cmocka wants these before it. */
#include <cmocka.h>

#include "worker/kv/origin.h"
#include "worker/replica/base/takeover_proof.h"

#define CLUSTER 77

/* The source had revision 50 at index 100 in its database, and revision 54 at index 110 after its log. */
static const struct kv_origin origin = { { 100, 50, 0x50 }, { 0, 20, 0x20 }, { 110, 54, 0x54 }, 0 };
static struct buf own_outline, other_outline, record;

static struct bytes put_outline(struct buf *b, struct kv_point database)
{
	buf_clear(b);
	wire_put_u64(b, database.revision);
	wire_put_u64(b, database.digest);
	wire_put_u64(b, 0);
	wire_put_u64(b, 0);
	return buf_bytes(b);
}

static struct takeover files_with(uint64_t index, uint64_t revision, uint64_t digest)
{
	const struct kv_point database = { index, revision, digest };

	return (struct takeover){ .own = { .applied = index, .outline = put_outline(&own_outline, database) },
		.committed = { 2, index },
		.has_data = revision > 1 };
}

static struct peer_takeover cluster_with(const struct kv_origin *o, uint64_t moved)
{
	buf_clear(&record);
	kv_origin_put(&record, o);
	return (struct peer_takeover){
		.formed = 1, .own_cluster = CLUSTER, .moved = moved, .origin = buf_bytes(&record)
	};
}

static enum proof judge(struct takeover t, struct peer_takeover cluster)
{
	return proof_judge(&t, &cluster);
}

static enum takeover_doubt find_doubt(struct takeover t, struct peer_takeover p)
{
	return proof_find_doubt(&t, &p);
}

static void files_are_judged_by_the_record(void **state)
{
	static const struct {
		struct kv_point database;
		enum proof proof;
	} cases[] = {
		{ { 100, 50, 0x50 }, PROOF_PROVEN },
		{ { 98, 50, 0x50 }, PROOF_PROVEN },
		{ { 110, 54, 0x54 }, PROOF_PROVEN },
		{ { 40, 20, 0x20 }, PROOF_BEHIND },
		{ { 90, 45, 0x45 }, PROOF_BEHIND },
		{ { 105, 52, 0x52 }, PROOF_BEHIND },
		{ { 0, 1, 1 }, PROOF_BEHIND },
		{ { 100, 50, 0x51 }, PROOF_CONTRADICTED },
		{ { 110, 54, 0x55 }, PROOF_CONTRADICTED },
		{ { 40, 20, 0x21 }, PROOF_CONTRADICTED },
		{ { 100, 51, 0x51 }, PROOF_CONTRADICTED },
		{ { 100, 49, 0x49 }, PROOF_CONTRADICTED },
		{ { 90, 52, 0x52 }, PROOF_CONTRADICTED },
		{ { 105, 49, 0x49 }, PROOF_CONTRADICTED },
		{ { 0, 55, 0x55 }, PROOF_CONTRADICTED },
		{ { 111, 54, 0x54 }, PROOF_CONTRADICTED },
	};

	(void)state;
	for (size_t i = 0; i < countof(cases); i++) {
		const struct kv_point p = cases[i].database;

		/* A recovery has moved the state since. */
		if (judge(files_with(p.index, p.revision, p.digest), cluster_with(&origin, 9000)) !=
		    cases[i].proof)
			fail_msg("case %zu", i);
	}
}

static void members_compare_their_revisions_by_index(void **state)
{
	const struct peer_takeover other = { .applied = 100,
		.outline = put_outline(&other_outline, origin.database) };

	(void)state;
	assert_int_equal(find_doubt(files_with(90, 45, 0x45), other), TAKEOVER_NO_DOUBT);
	assert_int_equal(find_doubt(files_with(120, 60, 0x60), other), TAKEOVER_NO_DOUBT);
	assert_int_equal(find_doubt(files_with(100, 49, 0x49), other), TAKEOVER_REVISIONS_DIFFER);
	assert_int_equal(find_doubt(files_with(120, 49, 0x49), other), TAKEOVER_REVISIONS_DIFFER);
	assert_int_equal(find_doubt(files_with(90, 51, 0x51), other), TAKEOVER_REVISIONS_DIFFER);
	/* An earlier version tells no index. */
	assert_int_equal(
	    find_doubt(files_with(100, 49, 0x49), (struct peer_takeover){ .outline = other.outline }),
	    TAKEOVER_NO_DOUBT);
}

static void a_cluster_without_a_record_is_judged_by_what_it_has(void **state)
{
	const struct kv_origin none = { .overruled = 0 };
	struct peer_takeover cluster = cluster_with(&none, 0);

	(void)state;
	assert_int_equal(find_doubt(files_with(5, 2, 2), cluster), TAKEOVER_NO_IMPORT);
	assert_int_equal(find_doubt(files_with(3, 1, 1), cluster), TAKEOVER_NO_DOUBT);
	cluster.moved = 54;
	assert_int_equal(judge(files_with(100, 50, 0x50), cluster), PROOF_NOT_COMPARABLE);
	assert_int_equal(judge(files_with(100, 55, 0x55), cluster), PROOF_CONTRADICTED);
	put_outline(&other_outline, origin.database);
	wire_put_u64(&other_outline, 2);
	wire_put_u64(&other_outline, 110);
	cluster.outline = buf_bytes(&other_outline);
	assert_int_equal(judge(files_with(100, 50, 0x50), cluster), PROOF_PROVEN);
	assert_int_equal(judge(files_with(90, 45, 0x45), cluster), PROOF_NOT_COMPARABLE);
}

static void an_import_against_a_vote_proves_nothing(void **state)
{
	struct kv_origin forced = origin;

	(void)state;
	forced.overruled = 2;
	assert_int_equal(judge(files_with(100, 50, 0x50), cluster_with(&forced, 54)), PROOF_NOT_COMPARABLE);
	assert_int_equal(judge(files_with(100, 51, 0x51), cluster_with(&forced, 54)), PROOF_CONTRADICTED);
}

static void a_restored_directory_joins_its_own_cluster_only_if_asked_to(void **state)
{
	struct takeover t = files_with(3, 50, 0x50);
	struct peer_takeover cluster = cluster_with(&origin, 54);

	(void)state;
	t.written_by = CLUSTER + 1;
	assert_int_equal(find_doubt(t, cluster), TAKEOVER_NO_DOUBT);
	t.written_by = CLUSTER;
	assert_int_equal(find_doubt(t, cluster), TAKEOVER_RESTORED);
	t.may_undo_restore = true;
	assert_int_equal(judge(t, cluster), PROOF_BEHIND);
	cluster.leaderless = 1;
	assert_int_equal(find_doubt(t, cluster), TAKEOVER_RESTORED);
}

static void the_record_keeps_its_bytes(void **state)
{
	static const uint8_t golden[81] = { 1, [1] = 100, [9] = 50, [17] = 0x50, [33] = 20, [41] = 0x20,
		[49] = 110, [57] = 54, [65] = 0x54 };
	const struct kv_origin read = kv_origin_of(bytes_of(golden, sizeof(golden)));

	(void)state;
	assert_true(bytes_equal(cluster_with(&origin, 0).origin, bytes_of(golden, sizeof(golden))));
	assert_memory_equal(&read, &origin, sizeof(origin));
	assert_int_equal(kv_origin_of(bytes_of(golden, sizeof(golden) - 1)).imported.revision, 0);
}

static int free_buffers(void **state)
{
	(void)state;
	buf_free(&own_outline);
	buf_free(&other_outline);
	buf_free(&record);
	return 0;
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(files_are_judged_by_the_record),
		cmocka_unit_test(members_compare_their_revisions_by_index),
		cmocka_unit_test(a_cluster_without_a_record_is_judged_by_what_it_has),
		cmocka_unit_test(an_import_against_a_vote_proves_nothing),
		cmocka_unit_test(a_restored_directory_joins_its_own_cluster_only_if_asked_to),
		cmocka_unit_test(the_record_keeps_its_bytes),
	};

	return cmocka_run_group_tests_name("takeover_proof", tests, NULL, free_buffers);
}
