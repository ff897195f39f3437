/* The defaults that follow a volume, and the space that a node needs with them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/conf/volume.h"
#include "tests/common/fake_disk.h"
#include "worker/replica/replica.h"

#define MIB ((uint64_t)1024 * 1024)

static void assert_defaults(struct volume v, struct volume_defaults in_mib)
{
	const struct volume_defaults d = volume_defaults(v);

	assert_int_equal(d.segment, in_mib.segment * MIB);
	assert_int_equal(d.budget, in_mib.budget * MIB);
	assert_int_equal(d.image_budget, in_mib.image_budget * MIB);
	assert_int_equal(d.window_memory, in_mib.window_memory * MIB);
	assert_int_equal(d.window_disk_least, in_mib.window_disk_least * MIB);
}

static void the_defaults_shrink_below_a_large_volume(void **state)
{
	const struct volume_defaults large = { 64, 256, 1024, 256, 1024 };

	(void)state;
	assert_defaults((struct volume){ 0 }, large);
	assert_defaults((struct volume){ VOLUME_LARGE_BYTES, VOLUME_LARGE_BYTES }, large);
	assert_defaults(
	    (struct volume){ 4000 * MIB, 4000 * MIB }, (struct volume_defaults){ 32, 250, 976, 250, 1000 });
	assert_defaults(
	    (struct volume){ 256 * MIB, 256 * MIB }, (struct volume_defaults){ 4, 16, 16, 16, 64 });
	assert_defaults((struct volume){ 4096, 4096 }, (struct volume_defaults){ 1, 1, 1, 1, 1 });
}

static void a_directory_from_a_larger_volume_keeps_its_window_and_a_budget_that_fits(void **state)
{
	(void)state;
	assert_defaults((struct volume){ 1024 * MIB, VOLUME_LARGE_BYTES },
	    (struct volume_defaults){ 16, 256, 64, 256, 1024 });
	assert_defaults((struct volume){ 256 * MIB, VOLUME_LARGE_BYTES },
	    (struct volume_defaults){ 4, 128, 16, 256, 1024 });
}

static void a_new_node_leaves_three_quarters_of_a_volume_to_its_data(void **state)
{
	struct fake_disk *disk = fake_disk_new();

	(void)state;
	for (uint64_t bytes = 128 * MIB; bytes <= VOLUME_LARGE_BYTES; bytes += 8 * MIB) {
		const struct volume_defaults d = volume_defaults((struct volume){ bytes, bytes });

		assert_in_range(replica_space_for_writes(fake_disk_of(disk), d.segment, d.budget), bytes / 10,
		    bytes / 4 + 2 * MIB);
	}
	fake_disk_free(disk);
}

static void a_ballast_that_is_there_needs_no_more_space(void **state)
{
	struct fake_disk *disk = fake_disk_new();
	struct disk *d = fake_disk_of(disk);
	struct ballast_space seen;
	struct ballast *b;

	(void)state;
	assert_int_equal(replica_space_for_writes(d, 4 * MIB, 0), (12 + 15 + 4 + 256) * MIB);
	assert_int_equal(ballast_open(&b, d, replica_ballast_bytes(4 * MIB)), ERR_OK);
	assert_int_equal(ballast_look(b, 0, &seen), ERR_OK);
	assert_int_equal(replica_space_for_writes(d, 4 * MIB, MIB), (15 + 4 + 16) * MIB);
	ballast_close(b);
	fake_disk_free(disk);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_defaults_shrink_below_a_large_volume),
		cmocka_unit_test(a_directory_from_a_larger_volume_keeps_its_window_and_a_budget_that_fits),
		cmocka_unit_test(a_new_node_leaves_three_quarters_of_a_volume_to_its_data),
		cmocka_unit_test(a_ballast_that_is_there_needs_no_more_space),
	};

	return cmocka_run_group_tests_name("volume", tests, NULL, NULL);
}
