/* When the leader records that the cluster has a backup. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
/* cmocka wants these before it. */
#include <cmocka.h>

#include "tests/common/replica_alone.h"
#include "worker/kv/access/principals.h"
#include "worker/replica/base/context.h"

#define LIST "n1=n1:1,n2=n2:1,n3=n3:1"
#define OTHER 2
#define STRANGER 99

static struct alone *a;

static void begin_as_follower(unsigned level)
{
	a = alone_new(LIST);
	a->level_most = a->level_said = level;
	alone_kill(a);
	alone_form(a);
	alone_append(a, OTHER, 2, alone_view(a).last, 1);
}

static enum backup_record settled_record(void)
{
	for (int i = 0; i < 8; i++) {
		alone_accept_all(a);
		alone_pass(a, 200);
	}
	return principals_backup_record(a->replica->principals);
}

static void hear_shipper(uint64_t from, uint64_t index, bool leaves)
{
	struct buf frame = { 0 };

	wire_put_u8(&frame, PEER_SHIPPED);
	peer_shipped_put(
	    &frame, &(struct peer_shipped){ .applied = index, .index = index, .leaves = leaves });
	alone_receive(a, from, &frame);
}

static void hear_schedule(uint64_t from)
{
	struct buf frame = { 0 };

	wire_put_u8(&frame, PEER_BACKED_UP);
	peer_backed_up_put(&frame, &(struct peer_backed_up){ 1000 });
	alone_receive(a, from, &frame);
}

static void a_backup_that_works_is_recorded_by_one_entry_without_a_revision(void **state)
{
	uint64_t last;
	uint64_t revision;

	(void)state;
	begin_as_follower(FEATURE_LEVEL_BACKUP_RECORD);
	alone_elect(a);
	settled_record();
	last = alone_view(a).last.index;
	revision = a->replica->meta.revision;
	hear_shipper(OTHER, 0, false);
	hear_shipper(STRANGER, 2, false);
	hear_schedule(STRANGER);
	assert_int_equal(settled_record(), BACKUP_NEVER);
	for (int i = 0; i < 3; i++) {
		hear_shipper(OTHER, 2, false);
		hear_shipper(OTHER, 2, false);
		assert_int_equal(settled_record(), BACKUP_CONTINUOUS);
	}
	assert_int_equal(alone_view(a).last.index, last + 1);
	assert_int_equal(a->replica->meta.revision, revision);
	alone_free(a);
}

static void only_a_later_backup_undoes_a_dismissal(void **state)
{
	(void)state;
	begin_as_follower(FEATURE_LEVEL_BACKUP_RECORD);
	hear_schedule(OTHER);
	alone_replicate(a, OTHER,
	    &(struct kv_step){ STEP_SET_BACKUP_RECORD, .flags = KV_EXTENDED, .number = BACKUP_DISMISSED });
	alone_elect(a);
	assert_int_equal(settled_record(), BACKUP_DISMISSED);
	hear_shipper(OTHER, 2, true);
	assert_int_equal(settled_record(), BACKUP_DISMISSED);
	hear_schedule(OTHER);
	assert_int_equal(settled_record(), BACKUP_SCHEDULED);
	hear_shipper(OTHER, 2, false);
	hear_schedule(OTHER);
	assert_int_equal(settled_record(), BACKUP_CONTINUOUS);
	hear_schedule(OTHER);
	assert_int_equal(settled_record(), BACKUP_CONTINUOUS);
	alone_free(a);
}

static void below_the_level_no_entry_is_proposed(void **state)
{
	uint64_t last;

	(void)state;
	begin_as_follower(FEATURE_LEVEL_BACKUP_RECORD - 1);
	alone_elect(a);
	settled_record();
	last = alone_view(a).last.index;
	hear_schedule(OTHER);
	assert_int_equal(settled_record(), BACKUP_NEVER);
	assert_int_equal(alone_view(a).last.index, last);
	alone_free(a);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_backup_that_works_is_recorded_by_one_entry_without_a_revision),
		cmocka_unit_test(only_a_later_backup_undoes_a_dismissal),
		cmocka_unit_test(below_the_level_no_entry_is_proposed),
	};

	return cmocka_run_group_tests_name("backup_memory", tests, NULL, NULL);
}
