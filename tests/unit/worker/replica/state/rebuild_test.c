/* A node whose state has no record numbers. image_receive_test.c and backup_test.c have images and backups meanwhile. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "tests/common/kv_drive.h"
#include "tests/common/mem_table.h"
#include "tests/common/mem_tables.h"
#include "tests/common/replica_alone.h"
#include "worker/replica/state/maintenance.h"
#include "worker/replica/state/rebuild.h"

#define MIB ((uint64_t)1024 * 1024)
#define KEYS 12
#define STATE_BYTES (100 * MIB)
#define PLENTY (1000 * MIB)

static void pass_seconds(struct alone *a, int seconds)
{
	for (int i = 0; i < seconds * 10; i++)
		alone_pass(a, 100);
}

static void write_key(struct alone *a, uint64_t id, size_t bytes)
{
	char key[16];

	snprintf(key, sizeof(key), "key%u", (unsigned)(id % KEYS));
	alone_write_bytes(a, id, key, bytes);
}

/* A single node with a state of several slices. It has just started, and its state lane waits. */
static struct alone *begin_on(uint64_t free)
{
	struct alone *a = alone_new_on("", free);

	for (uint64_t id = 1; id <= KEYS; id++) {
		write_key(a, id, 100 * 1024);
		pass_seconds(a, 1);
	}
	alone_forget_answers(a);
	mem_table_uncount(mem_tables_in_force(a->tables), STATE_BYTES);
	a->state_waits = true;
	alone_kill(a);
	pass_seconds(a, 2);
	return a;
}

static void copy_a_slice(struct alone *a)
{
	for (int i = 0; i < 10 && mem_tables_beside(a->tables) == 0; i++)
		alone_state_turn(a);
	assert_int_equal(mem_tables_beside(a->tables), 1);
}

static void let_run(struct alone *a, int seconds)
{
	a->state_waits = false;
	alone_pass(a, 0);
	pass_seconds(a, seconds);
}

static void expect_rebuilt(struct alone *a)
{
	struct table *t = mem_tables_in_force(a->tables);
	struct kv_hash hash = drive_hash(t);
	uint64_t count;

	assert_int_equal(mem_tables_adopted(a->tables), 1);
	assert_int_equal(mem_tables_beside(a->tables), 0);
	assert_ptr_equal(a->replica->table, t);
	assert_memory_equal(&hash, &a->replica->meta.hash, sizeof(hash));
	assert_int_equal(table_count(t, TABLE_KEYS, bytes_text(""), bytes_text(""), &count), ERR_OK);
	assert_int_equal(count, KEYS);
}

static void expect_serves_as_before(struct alone *a)
{
	assert_int_equal(mem_tables_adopted(a->tables), 0);
	assert_int_equal(mem_tables_beside(a->tables), 0);
	write_key(a, 1, 10);
	assert_int_equal(alone_answered(a, 1)->error, ERR_OK);
}

static void idle_node_rebuilds_once_and_may_compact_its_log(void **state)
{
	struct alone *a = begin_on(PLENTY);
	const struct kv *kv = a->replica->kv;

	(void)state;
	let_run(a, 0);
	expect_rebuilt(a);
	assert_ptr_equal(a->replica->kv, kv);
	assert_int_equal(maintenance_durable(a->replica), a->replica->meta.applied_index);
	alone_kill(a);
	let_run(a, 10);
	expect_rebuilt(a);
	alone_free(a);
}

/* The writes of each round are more than a slice, so the new table never comes close. */
static void rebuild_ends_under_heavy_writes(void **state)
{
	struct alone *a = begin_on(PLENTY);
	uint64_t id = 0;

	(void)state;
	copy_a_slice(a);
	while (mem_tables_adopted(a->tables) == 0) {
		assert_true(++id < 50);
		write_key(a, id, 300 * 1024);
		alone_state_turn(a);
		alone_state_turn(a);
	}
	assert_true(id > 16);
	let_run(a, 1);
	for (; id > 0; id--)
		assert_int_equal(alone_answered(a, id)->error, ERR_OK);
	expect_rebuilt(a);
	alone_free(a);
}

static void node_ends_at_every_step(void **state)
{
	bool over = false;

	(void)state;
	for (int i = 0; !over; i++) {
		struct alone *a = begin_on(PLENTY);

		assert_true(i < 100);
		for (int step = 0; step < i / 2; step++)
			alone_state_turn(a);
		over = mem_tables_adopted(a->tables) == 1;
		a->lanes_finish = i % 2 == 1;
		replica_close(a->replica);
		a->replica = NULL;
		assert_int_equal(mem_tables_beside(a->tables), 0);
		alone_kill(a);
		let_run(a, 2);
		expect_rebuilt(a);
		alone_free(a);
	}
}

/* The entry and the switch are in one turn of the state lane. */
static void new_table_has_the_index_of_an_entry_just_before_the_switch(void **state)
{
	struct alone *a = begin_on(PLENTY);
	uint64_t id = 0;
	struct kv *kv;

	(void)state;
	copy_a_slice(a);
	while (!rebuild_is_switching(a->replica)) {
		assert_true(++id < 50);
		write_key(a, id, 10);
		alone_state_turn(a);
	}
	/* The commit at the end of the turn would put the index right, but a power cut may take that commit. */
	a->upkeep_waits = true;
	let_run(a, 0);
	mem_table_crash(a->replica->table, mem_table_volatile(a->replica->table));
	assert_int_equal(kv_open(&kv, a->replica->table), ERR_OK);
	assert_int_equal(kv_meta(kv)->applied_index, a->replica->meta.applied_index);
	kv_close(kv);
	alone_free(a);
}

static void expect_waits_for_space(struct alone *a)
{
	let_run(a, 6);
	expect_serves_as_before(a);
	fake_disk_set_free(a->disk, PLENTY);
	let_run(a, 11);
	expect_rebuilt(a);
	alone_free(a);
}

static void rebuild_does_not_begin_without_space_for_all_of_it(void **state)
{
	(void)state;
	expect_waits_for_space(begin_on(STATE_BYTES + 20 * MIB));
}

static void rebuild_gives_its_space_back_before_the_disk_is_full(void **state)
{
	struct alone *a = begin_on(PLENTY);

	(void)state;
	copy_a_slice(a);
	fake_disk_set_free(a->disk, 20 * MIB);
	pass_seconds(a, 2);
	expect_waits_for_space(a);
}

static void use_up_the_ballast(struct alone *a)
{
	while (disk_relieve(fake_disk_of(a->disk)))
		;
	fake_disk_set_free(a->disk, 0);
}

/* The lanes of the state and of its maintenance are in writes that wait for the space of the new table. */
static void rebuild_gives_its_space_back_while_the_state_waits_for_it(void **state)
{
	bool is_last = false;

	(void)state;
	for (int steps = 0; !is_last; steps++) {
		struct alone *a = begin_on(PLENTY);

		assert_true(steps < 50);
		copy_a_slice(a);
		for (int i = 0; i < steps; i++)
			alone_state_turn(a);
		is_last = rebuild_is_switching(a->replica);
		a->upkeep_waits = true;
		use_up_the_ballast(a);
		pass_seconds(a, 2);
		assert_int_equal(mem_tables_beside(a->tables), 0);
		a->upkeep_waits = false;
		fake_disk_set_free(a->disk, STATE_BYTES);
		expect_waits_for_space(a);
	}
}

static void error_of_the_new_table_ends_only_the_attempt(void **state)
{
	(void)state;
	for (int late = 0; late < 2; late++) {
		struct alone *a = begin_on(PLENTY);

		copy_a_slice(a);
		for (int i = 0; late && i < 50 && !rebuild_is_switching(a->replica); i++)
			alone_state_turn(a);
		mem_table_fail_puts(mem_tables_last_beside(a->tables));
		let_run(a, 1);
		expect_serves_as_before(a);
		let_run(a, 5);
		expect_rebuilt(a);
		alone_free(a);
	}
}

static void records_that_do_not_match_the_hash_are_not_adopted(void **state)
{
	struct alone *a = begin_on(PLENTY);

	(void)state;
	table_remove(a->replica->table, TABLE_KEYS, bytes_text("key7"));
	let_run(a, 10);
	expect_serves_as_before(a);
	assert_true(rebuild_deadline(a->replica).ns == INSTANT_NEVER.ns);
	alone_free(a);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(idle_node_rebuilds_once_and_may_compact_its_log),
		cmocka_unit_test(rebuild_ends_under_heavy_writes),
		cmocka_unit_test(node_ends_at_every_step),
		cmocka_unit_test(new_table_has_the_index_of_an_entry_just_before_the_switch),
		cmocka_unit_test(rebuild_does_not_begin_without_space_for_all_of_it),
		cmocka_unit_test(rebuild_gives_its_space_back_before_the_disk_is_full),
		cmocka_unit_test(rebuild_gives_its_space_back_while_the_state_waits_for_it),
		cmocka_unit_test(error_of_the_new_table_ends_only_the_attempt),
		cmocka_unit_test(records_that_do_not_match_the_hash_are_not_adopted),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
