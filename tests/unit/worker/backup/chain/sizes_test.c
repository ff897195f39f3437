/* The sizes of written files. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
/* cmocka wants these before it. */
#include <cmocka.h>

#include "worker/backup/chain/sizes.h"

#define FILES 400

static struct chain_file delta_at(uint64_t index)
{
	return (
	    struct chain_file){ .end = { index, index, 1000 + index }, .entries = 1, .size = 100 + index };
}

static struct chain_file base_at(uint64_t index)
{
	return (struct chain_file){ .end = { index, index, 1000 + index }, .size = 5000 + index };
}

/* It follows the delta that delta_at() makes. */
static void note_file(struct written_sizes *s, const struct chain_file *f)
{
	sizes_note(s, f, delta_at(f->end.index - 1).end.time_ms);
}

static uint64_t total_lack(const struct written_sizes *s, struct chain_file *list, size_t count)
{
	uint64_t lack = 0;

	for (size_t i = 0; i < s->count; i++)
		lack += sizes_lack_of_deltas(&s->runs[i], &(struct chain_files){ list, .count = count });
	return lack;
}

static struct written_sizes pass_through_heartbeat(const struct written_sizes *s)
{
	struct written_sizes read;
	struct buf encoded = { 0 };

	sizes_put(&encoded, s);
	assert_true(encoded.size < 4096 - 256);
	sizes_get(buf_bytes(&encoded), &read);
	buf_free(&encoded);
	return read;
}

/* Shippers take turns, and each begins with the heartbeat of the last. Bases come between. */
static void each_cut_delta_is_found_also_after_a_pruning(void **state)
{
	struct chain_file *list = xcalloc(FILES, sizeof(*list));
	struct written_sizes s = { 0 };

	(void)state;
	for (size_t i = 0; i < FILES; i++) {
		const struct chain_file base = base_at(i + 1);

		list[i] = delta_at(i + 1);
		note_file(&s, &list[i]);
		if (i % 100 == 99)
			note_file(&s, &base);
		if (i % 37 == 0) {
			const struct written_sizes earlier = pass_through_heartbeat(&s);

			s.count = 0;
			sizes_merge(&s, &earlier);
		}
	}
	assert_int_equal(total_lack(&s, list, FILES), 0);
	for (size_t i = 0; i < FILES; i++) {
		list[i].size -= 7;
		assert_int_equal(total_lack(&s, list, FILES), 7);
		assert_int_equal(total_lack(&s, list + 100, FILES - 100), i >= 100 ? 7 : 0);
		list[i].size += 7;
	}
	free(list);
}

static void other_files_than_the_written_ones_are_not_judged(void **state)
{
	struct chain_file list[] = { delta_at(1), delta_at(2), delta_at(3) };
	struct chain_file base = base_at(3);
	struct written_sizes s = { 0 };

	(void)state;
	for (size_t i = 0; i < 3; i++)
		note_file(&s, &list[i]);
	note_file(&s, &base);
	assert_int_equal(total_lack(&s, list + 1, 2), 0);
	list[2].size--;
	list[2].end.time_ms++;
	assert_int_equal(total_lack(&s, list, 3), 0);
	base.size--;
	assert_true(sizes_is_base_cut(&s, &base));
	base.end.time_ms++;
	assert_false(sizes_is_base_cut(&s, &base));
}

/* A node that stops ships its last entries too, so the number of files can be right although one is lost. */
static void a_twin_does_not_stand_in_for_a_lost_delta(void **state)
{
	struct chain_file list[] = { delta_at(1), delta_at(2), delta_at(3) };
	struct written_sizes s = { 0 };

	(void)state;
	for (size_t i = 0; i < 3; i++)
		note_file(&s, &list[i]);
	list[1] = delta_at(1);
	list[1].end.time_ms++;
	assert_int_equal(total_lack(&s, list, 3), 0);
}

/* Two shippers wrote the same entries at different times, and only the other one's file is left. */
static void a_smaller_twin_is_not_taken_for_a_cut_delta(void **state)
{
	struct chain_file list[] = { delta_at(1), delta_at(2), delta_at(3) };
	struct written_sizes s = { 0 };

	(void)state;
	for (size_t i = 0; i < 3; i++)
		note_file(&s, &list[i]);
	for (size_t i = 0; i < 3; i++) {
		list[i].size--;
		assert_int_equal(total_lack(&s, list, 3), 1);
		list[i].end.time_ms -= 6;
		assert_int_equal(total_lack(&s, list, 3), 0);
		list[i] = delta_at(i + 1);
	}
}

/* A lost delta was written again, and its shipper died before the next heartbeat. */
static void a_run_does_not_go_on_after_another_file_than_its_last(void **state)
{
	struct chain_file list[] = { delta_at(1), delta_at(2) };
	struct written_sizes s = { 0 };

	(void)state;
	note_file(&s, &list[0]);
	list[0].end.time_ms += 5000;
	list[0].size--;
	sizes_note(&s, &list[1], list[0].end.time_ms);
	assert_int_equal(total_lack(&s, list, 2), 0);
	list[1].size--;
	assert_int_equal(total_lack(&s, list, 2), 1);
}

/* After a loss, one delta had the entries of several older ones. Then it was lost too. */
static void a_shorter_delta_does_not_stand_in_for_the_first_of_a_run(void **state)
{
	struct chain_file list[] = { delta_at(5), delta_at(6) };
	struct written_sizes s = { 0 };

	(void)state;
	list[0].entries = 5;
	list[0].size += 400;
	note_file(&s, &list[0]);
	note_file(&s, &list[1]);
	list[0].size--;
	assert_int_equal(total_lack(&s, list, 2), 1);
	list[0] = delta_at(5);
	assert_int_equal(total_lack(&s, list, 2), 0);
}

static void an_older_heartbeat_shortens_no_run(void **state)
{
	struct chain_file list[] = { delta_at(1), delta_at(2) };
	struct written_sizes s = { 0 };
	struct written_sizes earlier;

	(void)state;
	note_file(&s, &list[0]);
	earlier = s;
	note_file(&s, &list[1]);
	sizes_merge(&s, &earlier);
	list[1].size--;
	assert_int_equal(total_lack(&s, list, 2), 1);
}

static void the_newest_base_is_never_forgotten(void **state)
{
	const struct chain_file old = base_at(1);
	const struct chain_file newest = base_at(2);
	struct written_sizes s = { 0 };

	(void)state;
	note_file(&s, &old);
	note_file(&s, &newest);
	for (uint64_t index = 4; index < FILES; index += 2) {
		const struct chain_file f = delta_at(index);

		note_file(&s, &f);
	}
	s = pass_through_heartbeat(&s);
	assert_int_equal(s.count, SIZES_RUNS_MOST);
	assert_int_equal(sizes_of_base(&s, &old), 0);
	assert_int_equal(sizes_of_base(&s, &newest), newest.size);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_cut_delta_is_found_also_after_a_pruning),
		cmocka_unit_test(other_files_than_the_written_ones_are_not_judged),
		cmocka_unit_test(a_twin_does_not_stand_in_for_a_lost_delta),
		cmocka_unit_test(a_smaller_twin_is_not_taken_for_a_cut_delta),
		cmocka_unit_test(a_run_does_not_go_on_after_another_file_than_its_last),
		cmocka_unit_test(a_shorter_delta_does_not_stand_in_for_the_first_of_a_run),
		cmocka_unit_test(an_older_heartbeat_shortens_no_run),
		cmocka_unit_test(the_newest_base_is_never_forgotten),
	};

	return cmocka_run_group_tests_name("sizes", tests, NULL, NULL);
}
