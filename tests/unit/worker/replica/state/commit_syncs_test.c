/* Which syncs a single node makes for its writes, on which lane, and what is left if one of them is never made or fails. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
/* cmocka wants these before it. */
#include <cmocka.h>

#include "common/os/sync_queue.h"
#include "common/report/log.h"
#include "tests/common/mem_table.h"
#include "tests/common/mem_tables.h"
#include "tests/common/replica_alone.h"
#include "worker/kv/history/window.h"
#include "worker/kv/state.h"
#include "worker/replica/state/window_dir.h"
#include "worker/replica/state/window_saver.h"
#include "worker/replica/state/write_behind.h"
#include "worker/store/value_dir.h"

#define VALUES "values"
#define VALUE_BYTES ((size_t)200)
#define VALUE_FILE_BYTES 8000
#define BEHIND_MS 5000
#define WINDOW_MEMORY ((uint64_t)64 * 1024)

static struct alone *a;
static struct value_files *files;
static const struct tables_ops *plain_tables;
static const struct disk_ops *plain_disk;
static struct {
	unsigned all, on_state_lane;
	unsigned window_files, segments; /* that got their names */
	bool has_unsynced_segment, has_unsynced_window_file; /* their names */
	unsigned window_directory; /* its syncs */
	unsigned until_failure; /* this sync fails; 0: none */
	bool lacks_descriptors; /* until a file is closed */
	bool window_lacks_descriptor; /* for a new file */
} syncs;

static enum err open_with_files(struct tables *ts, struct table **out)
{
	const enum err e = plain_tables->open(ts, out);

	value_dir_free(files);
	files = value_dir_new(
	    &(struct value_dir_options){ fake_disk_of(a->disk), VALUES, VALUE_BYTES / 2, VALUE_FILE_BYTES });
	value_dir_use_reserve(files);
	mem_table_set_value_files(*out, files);
	return e;
}

static bool count_sync(void)
{
	syncs.all++;
	syncs.on_state_lane += alone_is_on_state_lane(a);
	return syncs.until_failure > 0 && --syncs.until_failure == 0;
}

static enum err sync_counted(struct disk_file *f)
{
	if (count_sync())
		fake_disk_fail_sync(a->disk);
	return plain_disk->sync(f);
}

static enum err sync_dir_counted(struct disk *d, const char *path)
{
	if (syncs.lacks_descriptors)
		return ERR_NO_RESOURCES;
	syncs.window_directory += strcmp(path, WINDOW_DIR) == 0;
	if (strcmp(path, WINDOW_DIR) == 0)
		syncs.has_unsynced_segment = syncs.has_unsynced_window_file = false;
	return count_sync() ? ERR_IO : plain_disk->sync_dir(d, path);
}

static enum err open_counted(struct disk *d, const char *path, enum disk_open how, struct disk_file **out)
{
	if (syncs.lacks_descriptors)
		return ERR_NO_RESOURCES;
	if (how == DISK_CREATE && strstr(path, WINDOW_DIR "/") != NULL && strchr(path, '.') == NULL) {
		if (syncs.window_lacks_descriptor)
			return ERR_NO_RESOURCES;
		syncs.window_files++;
		syncs.has_unsynced_window_file = true;
	}
	return plain_disk->open(d, path, how, out);
}

static void close_counted(struct disk_file *f)
{
	syncs.lacks_descriptors = false;
	plain_disk->close(f);
}

/* A segment must not be ahead of what a power failure leaves of the state. */
static enum err rename_counted(struct disk *d, const char *from, const char *to)
{
	if (strstr(to, ".segment") != NULL) {
		syncs.segments++;
		syncs.has_unsynced_segment = true;
		assert_int_equal(mem_table_volatile(a->replica->table), 0);
	}
	return plain_disk->rename(d, from, to);
}

static void write_key(size_t bytes, int64_t pause_ms)
{
	char key[16];

	snprintf(key, sizeof(key), "key%u", (unsigned)(a->replica->meta.revision % 10));
	alone_forget_answers(a);
	alone_write_bytes(a, 1, key, bytes);
	assert_true(a->died || alone_answered(a, 1)->error == ERR_OK);
	alone_pass(a, pause_ms);
}

static void write_keys(unsigned count, int64_t pause_ms)
{
	for (unsigned i = 0; i < count && !a->died; i++)
		write_key(VALUE_BYTES, pause_ms);
}

/* The replica has no option for it here, so its window is opened again. */
static void shrink_window(void)
{
	window_saver_fini(a->replica);
	a->replica->o.window_memory = WINDOW_MEMORY;
	window_saver_init(a->replica);
	window_set_limit(kv_window(a->replica->kv), WINDOW_MEMORY);
	assert_int_equal(window_saver_clear(a->replica), ERR_OK);
}

static int setup(void **state)
{
	static struct tables_ops tables;
	static struct disk_ops disk;

	(void)state;
	memset(&syncs, 0, sizeof(syncs));
	a = alone_new_on("", (uint64_t)1 << 32);
	plain_tables = a->tables->ops;
	tables = *plain_tables;
	tables.open = open_with_files;
	a->tables->ops = &tables;
	plain_disk = fake_disk_of(a->disk)->ops;
	disk = *plain_disk;
	disk.sync = sync_counted;
	disk.sync_dir = sync_dir_counted;
	disk.open = open_counted;
	disk.close = close_counted;
	disk.rename = rename_counted;
	fake_disk_of(a->disk)->ops = &disk;
	assert_int_equal(disk_make_dir(fake_disk_of(a->disk), VALUES), ERR_OK);
	assert_int_equal(disk_sync_dir(fake_disk_of(a->disk), ""), ERR_OK);
	a->write_behind = span_ms(BEHIND_MS);
	a->level_most = FEATURE_LEVEL_MOST;
	alone_kill(a);
	alone_write(a, 1, "key0");
	for (int i = 0; i < 30; i++)
		alone_pass(a, 100);
	shrink_window();
	write_keys(1, BEHIND_MS);
	alone_pass(a, 1000);
	memset(&syncs, 0, sizeof(syncs));
	return 0;
}

static int teardown(void **state)
{
	(void)state;
	replica_close(a->replica);
	a->replica = NULL;
	value_dir_free(files);
	files = NULL;
	alone_free(a);
	return 0;
}

static void a_lone_write_costs_one_sync(void **state)
{
	(void)state;
	/* With a new segment of the log it would cost more. */
	for (unsigned i = 0; i < 3; i++) {
		write_key(VALUE_BYTES, 60);
		alone_pass(a, 1000);
		assert_int_equal(syncs.all, i + 1);
		assert_int_equal(mem_table_volatile(a->replica->table), 0);
	}
	alone_pass(a, 2000);
	alone_pass(a, 0);
	assert_int_equal(syncs.all, 3 + 2); /* the values and the window */
	alone_pass(a, 15000);
	assert_int_equal(syncs.all, 3 + 2 + 1); /* the mark of the log */
}

static void the_state_lane_syncs_only_the_names_of_window_files(void **state)
{
	const uint64_t floor = kv_floor(a->replica->kv), value_file = a->replica->kv->values.head;

	(void)state;
	for (int i = 0; i < 400; i++) {
		write_keys(1, 40);
		assert_false(syncs.has_unsynced_segment);
		assert_false(syncs.has_unsynced_window_file);
	}
	assert_true(a->replica->kv->values.head > value_file + 5);
	assert_true(syncs.window_files > 2 && syncs.segments > 2);
	assert_int_equal(syncs.on_state_lane, syncs.window_files);
	assert_int_equal(syncs.window_directory, syncs.window_files + syncs.segments);
	assert_int_equal(kv_floor(a->replica->kv), floor);
}

static void writes_and_commits_go_on_while_their_syncs_wait(void **state)
{
	(void)state;
	a->upkeep_waits = true;
	write_keys(3, BEHIND_MS);
	assert_int_equal(write_behind_committed(a->replica), alone_view(a).applied);
	assert_int_equal(syncs.on_state_lane, 0);
	assert_false(sync_queue_is_empty(files->syncs));
	a->upkeep_waits = false;
	alone_pass(a, 0);
	assert_true(sync_queue_is_empty(files->syncs));
}

static void a_commit_that_cannot_wait_includes_the_syncs_of_the_one_before(void **state)
{
	(void)state;
	a->upkeep_waits = true;
	write_keys(1, BEHIND_MS);
	assert_false(sync_queue_is_empty(files->syncs));
	assert_int_equal(write_behind_commit(a->replica), ERR_OK);
	assert_true(sync_queue_is_empty(files->syncs));
}

static void a_change_of_principals_waits_for_its_syncs(void **state)
{
	struct buf grant = { 0 }, principal = { 0 }, txn = { 0 };

	(void)state;
	a->upkeep_waits = true;
	write_keys(1, 0);
	kv_grant_put(&grant, &(struct kv_grant){ .rights = RIGHT_READ });
	kv_principal_put(&principal, &(struct kv_principal){ .grants = buf_bytes(&grant) });
	alone_put_txn(&txn, &(struct kv_step){ .kind = STEP_PUT_PRINCIPAL,
				.key = bytes_text(KV_ANONYMOUS),
				.value = buf_bytes(&principal) });
	replica_request(a->replica, ALONE_CLIENT,
	    &(struct ipc_request){
		.id = 2, .kind = REQUEST_WRITE, .time_ms = 5000, .operation = buf_bytes(&txn) },
	    a->now);
	alone_pass(a, 0);
	assert_int_equal(write_behind_committed(a->replica), alone_view(a).applied);
	assert_true(sync_queue_is_empty(files->syncs));
	buf_free(&grant);
	buf_free(&principal);
	buf_free(&txn);
}

static void a_segment_gets_its_name_after_the_flush_even_if_that_is_late(void **state)
{
	(void)state;
	a->upkeep_waits = true;
	while (syncs.segments == 0)
		write_keys(1, 40);
}

static void the_device_is_read_only_after_the_queued_sync(void **state)
{
	uint8_t byte = 0;

	(void)state;
	a->upkeep_waits = true;
	for (int fetches = 0; fetches < 2; fetches++) {
		const struct value_place place = { a->replica->kv->values.head, 0, 1 };
		struct value_load load = { .access = VALUE_FROM_DEVICE };

		write_keys(1, BEHIND_MS);
		assert_false(sync_queue_is_empty(files->syncs));
		if (fetches)
			free(files->ops->plan_fetch(files, &place, 1, &load));
		else
			assert_int_equal(files->ops->read(files, place, VALUE_FROM_DEVICE, &byte), ERR_OK);
		assert_true(sync_queue_is_empty(files->syncs));
	}
}

static void write_until_value_file(uint64_t number)
{
	while (a->replica->kv->values.head < number)
		write_keys(1, 0);
	alone_pass(a, BEHIND_MS);
	write_keys(1, 200);
}

static void a_read_without_a_descriptor_fails_no_queued_sync(void **state)
{
	const uint64_t first = a->replica->kv->values.head;
	uint8_t byte = 0;

	(void)state;
	write_until_value_file(first + 1);
	a->upkeep_waits = true;
	write_until_value_file(first + 2);
	assert_false(sync_queue_is_empty(files->syncs));
	files->ops->forget(files, first);
	syncs.lacks_descriptors = true;
	assert_int_equal(
	    files->ops->read(files, (struct value_place){ first, 0, 1 }, VALUE_WAIT, &byte), ERR_OK);
	assert_int_equal(sync_queue_run(files->syncs), ERR_OK);
}

/* Takes what was not flushed, starts again, and reads all values. */
static void cut_power(void)
{
	struct random dice = { 1 };
	struct table *t = a->replica->table;

	fake_disk_die_at(a->disk, fake_disk_calls(a->disk), 0);
	a->may_die = true;
	replica_close(a->replica);
	a->replica = NULL;
	value_dir_free(files);
	files = NULL;
	mem_table_set_value_files(t, NULL);
	fake_disk_after_power_cut(a->disk, &dice, 0);
	mem_table_crash(t, mem_table_volatile(t));
	syncs.until_failure = 0;
	a->died = false;
	alone_kill(a);
	alone_pass(a, 2000);
	alone_forget_answers(a);
	alone_list(a, 1, LEVEL_LINEARIZABLE);
	assert_false(a->died);
	assert_int_equal(alone_answered(a, 1)->error, ERR_OK);
}

static void a_power_failure_after_any_write_keeps_the_values_and_the_past(void **state)
{
	for (unsigned writes = 1; writes < 300; writes += 7) {
		const uint64_t floor = kv_floor(a->replica->kv);
		uint64_t revision = 0;

		write_keys(writes, 40);
		revision = a->replica->meta.revision;
		cut_power();
		assert_int_equal(a->replica->meta.revision, revision);
		assert_int_equal(kv_floor(a->replica->kv), floor);
		teardown(state);
		setup(state);
	}
}

static void a_commit_waits_until_the_window_has_a_descriptor(void **state)
{
	const uint64_t floor = kv_floor(a->replica->kv);

	(void)state;
	syncs.window_lacks_descriptor = true;
	cut_power();
	write_keys(2, BEHIND_MS);
	assert_true(write_behind_committed(a->replica) < alone_view(a).applied);
	syncs.window_lacks_descriptor = false;
	write_keys(2, BEHIND_MS);
	assert_int_equal(write_behind_committed(a->replica), alone_view(a).applied);
	cut_power();
	assert_int_equal(kv_floor(a->replica->kv), floor);
}

static void any_sync_of_a_commit_may_fail(void **state)
{
	unsigned deaths = 0, pauses = 0;

	for (unsigned failing = 1; failing <= 6; failing++) {
		uint64_t revision = 0;

		a->may_die = a->upkeep_waits = true;
		write_keys(70, 0);
		alone_pass(a, BEHIND_MS);
		revision = a->replica->meta.revision;
		syncs.until_failure = failing;
		a->upkeep_waits = false;
		alone_pass(a, 0);
		alone_pass(a, 1000);
		deaths += a->died;
		pauses += window_saver_is_paused(a->replica);
		cut_power();
		assert_int_equal(a->replica->meta.revision, revision);
		teardown(state);
		setup(state);
	}
	assert_true(deaths > 0 && pauses > 0);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
	const struct CMUnitTest tests[] = {
		TEST(a_lone_write_costs_one_sync),
		TEST(the_state_lane_syncs_only_the_names_of_window_files),
		TEST(writes_and_commits_go_on_while_their_syncs_wait),
		TEST(a_commit_that_cannot_wait_includes_the_syncs_of_the_one_before),
		TEST(a_change_of_principals_waits_for_its_syncs),
		TEST(a_segment_gets_its_name_after_the_flush_even_if_that_is_late),
		TEST(the_device_is_read_only_after_the_queued_sync),
		TEST(a_read_without_a_descriptor_fails_no_queued_sync),
		TEST(a_power_failure_after_any_write_keeps_the_values_and_the_past),
		TEST(a_commit_waits_until_the_window_has_a_descriptor),
		TEST(any_sync_of_a_commit_may_fail),
	};

	log_set_level(LOG_LEVEL_ERROR);
	return cmocka_run_group_tests_name("commit syncs", tests, NULL, NULL);
}
