#define _GNU_SOURCE
#include <db.h>
#include <errno.h>
#include <fcntl.h>
#include <malloc.h>
#include <pthread.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>
/* cmocka wants these before it. */
#include <cmocka.h>

#include "tests/common/kv_drive.h"
#include "tests/common/kv_random.h"
#include "tests/common/mem_table.h"
#include "tests/common/store_case.h"
#include "worker/store/store.h"

#define T(text) bytes_text(text)

static void put(struct table *t, const char *key, const char *record)
{
	assert_int_equal(table_put(t, TABLE_KEYS, T(key), T(record)), ERR_OK);
}

static void expect_record(struct table *t, const char *key, const char *record)
{
	struct buf got = { 0 };
	enum err e;

	buf_append_text(&got, "x");
	e = table_get(t, TABLE_KEYS, T(key), &got);
	assert_int_equal(e, record == NULL ? ERR_NOT_FOUND : ERR_OK);
	assert_string_equal(buf_text(&got) + 1, record == NULL ? "" : record);
	buf_free(&got);
}

static void what_is_committed_is_there_after_a_restart(void **state)
{
	struct table *t = store_enter();

	(void)state;
	put(t, "a", "1");
	put(t, "b", "2");
	expect_record(t, "a", "1");
	assert_int_equal(table_commit(t), ERR_OK);
	put(t, "a", "3");
	assert_int_equal(table_remove(t, TABLE_KEYS, T("b")), ERR_OK);
	expect_record(t, "b", NULL);
	store_leave(t);
	t = store_enter();
	expect_record(t, "a", "1");
	expect_record(t, "b", "2");
	assert_int_equal(table_flush(t), ERR_OK);
	assert_int_equal(table_checkpoint(t), ERR_OK);
	store_leave(t);
	t = store_enter();
	expect_record(t, "a", "1");
	store_leave(t);
}

static void recovery_says_how_far_it_is(void **state)
{
	struct table *t = store_enter();
	char key[16];

	(void)state;
	assert_int_equal(store_progress.times, 0);
	for (unsigned i = 0; i < 5000; i++) {
		snprintf(key, sizeof(key), "%u", i);
		put(t, key, "1");
		assert_int_equal(table_commit(t), ERR_OK);
	}
	store_leave(t);
	store_leave(store_enter());
	assert_true(store_progress.times > 1000);
	assert_true(store_progress.least < 10 && store_progress.most > 90 &&
		    store_progress.most <= store_progress.total);
	assert_int_equal(store_progress.total, 100);
}

static void the_environment_lies_behind_a_link(void **state)
{
	char path[96], to[16] = { 0 };
	struct stat st;

	(void)state;
	store_leave(store_enter());
	snprintf(path, sizeof(path), "%s/state", store_dir);
	assert_int_equal(readlink(path, to, sizeof(to) - 1), 7);
	assert_string_equal(to, "state.0");
	snprintf(path, sizeof(path), "%s/state.0", store_dir);
	assert_int_equal(stat(path, &st), 0);
	assert_int_equal(st.st_mode & 0777, 0700);
}

/* M_PERTURB makes malloc() fill memory with the complement of a byte. That stands for values that the process has freed. */
static void a_new_page_takes_nothing_from_the_heap_to_the_disk(void **state)
{
	char path[96], page[4096], stale[64];
	struct table *t;
	FILE *file;

	(void)state;
	memset(stale, 'S', sizeof(stale));
	mallopt(M_PERTURB, 'S' ^ 0xff);
	t = store_enter();
	for (unsigned i = 0; i < 1000; i++) {
		snprintf(path, sizeof(path), "%u", i);
		put(t, path, "1");
	}
	assert_int_equal(table_commit(t), ERR_OK);
	store_leave(t);
	mallopt(M_PERTURB, 0);
	snprintf(path, sizeof(path), "%s/state/state.db", store_dir);
	assert_non_null(file = fopen(path, "re"));
	while (fread(page, sizeof(page), 1, file) == 1)
		assert_null(memmem(page, sizeof(page), stale, sizeof(stale)));
	assert_true(ftell(file) > (long)sizeof(page));
	fclose(file);
}

static void a_directory_that_is_not_there_is_an_error(void **state)
{
	struct table *t;

	(void)state;
	store_tables = store_case_new("/nonexistent/holdfast");
	assert_int_equal(tables_open(store_tables, &t), ERR_NOT_FOUND);
	store_free(store_tables);
	assert_null(t);
}

static bool count_until(void *arg, struct bytes key, struct bytes record)
{
	uint64_t *left = arg;

	(void)record;
	assert_true(key.size > 0);
	return --*left > 0;
}

static bool collect(void *arg, struct bytes key, struct bytes record)
{
	wire_put_bytes(arg, key);
	wire_put_bytes(arg, record);
	return true;
}

/* Records of all sizes up to the largest, with keys up to the longest, in two tables beside each other. */
static void scans_give_every_record_in_order(void **state)
{
	struct table *t = store_enter(), *m = mem_table_new();
	struct buf is = { 0 }, want = { 0 }, record = { 0 };
	struct random r = { 5 };
	uint8_t key[KV_KEY_BYTES_MAX];

	(void)state;
	buf_extend(&record, KV_VALUE_BYTES_MAX + 64);
	for (int i = 0; i < 600; i++) {
		size_t size = 1 + (size_t)random_below(&r, i % 50 == 0 ? sizeof(key) : 20);
		size_t value = (size_t)random_below(&r, i % 100 == 0 ? record.size : 600);

		memset(key, 'k', sizeof(key));
		key[size - 1] = (uint8_t)random_next(&r);
		key[0] = (uint8_t)random_below(&r, 8);
		memset(record.data, (int)random_below(&r, 256), value);
		enum kv_table table = i % 3 == 0 ? TABLE_TOKENS : TABLE_KEYS;
		assert_int_equal(
		    table_put(t, table, bytes_of(key, size), bytes_of(record.data, value)), ERR_OK);
		table_put(m, table, bytes_of(key, size), bytes_of(record.data, value));
	}
	for (enum kv_table table = TABLE_META; table <= TABLE_MEMBERS; table++) {
		for (uint8_t from = 0; from < 10; from++) {
			buf_clear(&is);
			buf_clear(&want);
			assert_int_equal(
			    table_scan(t, table, bytes_of(&from, from > 0), collect, &is), ERR_OK);
			table_scan(m, table, bytes_of(&from, from > 0), collect, &want);
			assert_int_equal(is.size, want.size);
			assert_true(bytes_equal(buf_bytes(&is), buf_bytes(&want)));
		}
	}
	uint64_t left = 7;
	assert_int_equal(table_scan(t, TABLE_KEYS, T(""), count_until, &left), ERR_OK);
	assert_int_equal(left, 0);
	store_leave(t);
	mem_table_free(m);
	buf_free(&is);
	buf_free(&want);
	buf_free(&record);
}

static uint64_t count_of(struct table *t, enum kv_table table, struct bytes from, struct bytes to)
{
	uint64_t count = 77;

	assert_int_equal(table_count(t, table, from, to, &count), ERR_OK);
	return count;
}

static bool join_two(void *arg, struct bytes key, struct bytes record)
{
	struct buf *out = arg;

	buf_append(out, key);
	buf_append(out, record);
	return out->size < 4;
}

static void expect_two_below(struct table *t, const char *below, const char *want)
{
	struct buf got = { 0 };

	assert_int_equal(table_scan_back(t, TABLE_KEYS, T(below), join_two, &got), ERR_OK);
	assert_string_equal(buf_text(&got), want);
	buf_free(&got);
}

static void ranges_include_their_beginning_and_not_their_end(void **state)
{
	struct table *t = store_enter();

	(void)state;
	assert_int_equal(count_of(t, TABLE_KEYS, T(""), T("")), 0);
	expect_two_below(t, "", "");
	put(t, "b", "1");
	put(t, "d", "2");
	put(t, "f", "3");
	assert_int_equal(count_of(t, TABLE_KEYS, T(""), T("")), 3);
	assert_int_equal(count_of(t, TABLE_KEYS, T("b"), T("f")), 2);
	assert_int_equal(count_of(t, TABLE_KEYS, T("c"), T("z")), 2);
	assert_int_equal(count_of(t, TABLE_KEYS, T("d"), T("d")), 0);
	assert_int_equal(count_of(t, TABLE_KEYS, T("f"), T("b")), 0);
	expect_two_below(t, "", "f3d2");
	expect_two_below(t, "f", "d2b1");
	expect_two_below(t, "c", "b1");
	expect_two_below(t, "b", "");
	store_leave(t);
}

/* One key in 16 is too long for a page. */
static struct bytes draw_key(struct random *r, char key[static 2048])
{
	unsigned n = (unsigned)random_below(r, 1500);

	snprintf(key, 2048, "%-*u", n % 16 == 0 ? 2000 : 60, n);
	return T(key);
}

static void expect_same_range(struct table *t, struct table *model, struct random *r)
{
	char one[2048], two[2048];
	enum kv_table table = (enum kv_table)random_below(r, 4);
	struct bytes from = random_below(r, 4) == 0 ? T("") : draw_key(r, one);
	struct bytes to = random_below(r, 4) == 0 ? T("") : draw_key(r, two);
	struct buf is = { 0 }, want = { 0 };

	assert_int_equal(count_of(t, table, from, to), count_of(model, table, from, to));
	assert_int_equal(table_scan_back(t, table, to, collect, &is), ERR_OK);
	table_scan_back(model, table, to, collect, &want);
	assert_true(bytes_equal(buf_bytes(&is), buf_bytes(&want)));
	buf_free(&is);
	buf_free(&want);
}

static void compare_ranges_while_keys_change(struct table *t)
{
	static const uint8_t zeros[9000];
	struct table *model = mem_table_new();
	struct random r = { 14 };
	struct buf got = { 0 };
	char text[2048];

	for (int i = 0; i < 12000; i++) {
		enum kv_table table = (enum kv_table)random_below(&r, 3);
		struct bytes key = draw_key(&r, text);
		struct bytes record = bytes_of(zeros, random_below(&r, i % 20 == 0 ? sizeof(zeros) : 400));

		if (i < 6000) {
			assert_int_equal(table_put(t, table, key, record), ERR_OK);
			table_put(model, table, key, record);
		} else if (table_get(model, table, key, &got) == ERR_OK) {
			assert_int_equal(table_remove(t, table, key), ERR_OK);
			table_remove(model, table, key);
		}
		if (i % 70 == 0)
			assert_int_equal(table_commit(t), ERR_OK);
		if (i % 30 == 0)
			expect_same_range(t, model, &r);
	}
	buf_free(&got);
	mem_table_free(model);
}

/* A scratch table has no record numbers. */
static void counts_and_backward_scans_agree_with_a_model(void **state)
{
	struct table *t = store_enter(), *scratch;

	(void)state;
	compare_ranges_while_keys_change(t);
	assert_int_equal(tables_scratch(store_tables, &scratch), ERR_OK);
	assert_false(table_facts(scratch).counted);
	compare_ranges_while_keys_change(scratch);
	tables_drop(store_tables, scratch);
	store_leave(t);
}

static void change_like_the_model(struct table *t, struct table *model, struct bytes key, struct random *r)
{
	uint8_t record[3000];
	struct bytes next =
	    bytes_of(record, 1 + random_below(r, random_below(r, 20) == 0 ? sizeof(record) : 200));
	struct buf is = { 0 }, want = { 0 };
	enum err found = table_get(model, TABLE_KEYS, key, &want);

	memset(record, (int)random_below(r, 256), next.size);
	if (random_below(r, 2) == 0) {
		assert_int_equal(table_get(t, TABLE_KEYS, key, &is), found);
		assert_true(bytes_equal(buf_bytes(&is), buf_bytes(&want)));
	}
	if (found == ERR_OK && random_below(r, 3) > 0) {
		assert_int_equal(table_remove(t, TABLE_KEYS, key), ERR_OK);
		table_remove(model, TABLE_KEYS, key);
	} else if (random_below(r, 4) > 0) {
		assert_int_equal(table_put(t, TABLE_KEYS, key, next), ERR_OK);
		table_put(model, TABLE_KEYS, key, next);
	}
	buf_free(&is);
	buf_free(&want);
}

/* The cursor stays where it was, so the same key and its neighbours take other ways than random keys. */
static void changes_of_neighbours_agree_with_a_model(void **state)
{
	struct table *t = store_enter(), *model = mem_table_new();
	struct random r = { 15 };
	unsigned n = 0;
	char key[2048];

	(void)state;
	for (int i = 0; i < 40000; i++) {
		n = (n + 599 + (unsigned)random_below(&r, 4)) % 600;
		snprintf(key, sizeof(key), "%03u%*s", n, n % 16 == 0 ? 2000 : 60, "");
		change_like_the_model(t, model, T(key), &r);
		if (random_below(&r, 100) == 0)
			assert_int_equal(table_commit(t), ERR_OK);
		if (random_below(&r, 100) == 0)
			expect_same_range(t, model, &r);
	}
	mem_table_free(model);
	store_leave(t);
}

/* The keys are the numbers of five digits. Returns the CPU time. */
static clock_t count_numbered(struct table *t, unsigned from, unsigned to, uint64_t expected)
{
	clock_t began = clock();
	char low[16], high[16];

	snprintf(low, sizeof(low), "%05u", from);
	snprintf(high, sizeof(high), "%05u", to);
	assert_int_equal(count_of(t, TABLE_KEYS, T(low), T(high)), expected);
	return clock() - began;
}

static void counts_without_record_numbers_share_one_scan(void **state)
{
	struct table *t = store_enter(), *scratch;
	clock_t first, others = 0;
	char key[16];

	(void)state;
	assert_int_equal(tables_scratch(store_tables, &scratch), ERR_OK);
	for (unsigned i = 0; i < 50000; i++) {
		snprintf(key, sizeof(key), "%05u", i);
		put(scratch, key, "1");
	}
	first = count_numbered(scratch, 0, 50000, 50000);
	for (unsigned i = 0; i < 300; i++)
		others += count_numbered(scratch, i, 50000 - 7 * i, 50000 - 8 * i);
	assert_true(others < 30 * first);
	assert_int_equal(table_remove(scratch, TABLE_KEYS, T("25000")), ERR_OK);
	count_numbered(scratch, 0, 50000, 49999);
	put(scratch, "25000", "1");
	count_numbered(scratch, 0, 50000, 50000);
	tables_drop(store_tables, scratch);
	store_leave(t);
}

/* Entry `index` of one endless history, the same whoever asks. Time runs so that tokens expire. */
/* A record that is longer than what is read at first is asked for again: a page of a list began too late by as many
 * keys as it was asked for again. */
static void a_scan_that_begins_between_keys_skips_no_long_record(void **state)
{
	struct table *t = store_enter();
	struct buf is = { 0 }, record = { 0 };
	struct reader r;

	(void)state;
	buf_extend(&record, 200000);
	for (char key[] = "k0"; key[1] <= '9'; key[1]++)
		assert_int_equal(table_put(t, TABLE_KEYS, T(key), buf_bytes(&record)), ERR_OK);
	assert_int_equal(table_scan(t, TABLE_KEYS, bytes_of("k3", 3), collect, &is), ERR_OK);
	r = reader_of(buf_bytes(&is));
	for (char key[] = "k4"; key[1] <= '9'; key[1]++) {
		assert_true(bytes_equal(wire_get_bytes(&r), T(key)));
		assert_int_equal(wire_get_bytes(&r).size, record.size);
	}
	assert_true(reader_done(&r));
	store_leave(t);
	buf_free(&is);
	buf_free(&record);
}

static void make_command(uint64_t seed, uint64_t index, struct buf *out)
{
	struct random r = { seed * 1000003 + index };

	random_next(&r);
	kv_random_command(&r, out);
}

static void drive_entry(struct drive *d, uint64_t seed, bool commit)
{
	struct buf command = { 0 };
	uint64_t index = kv_meta(d->kv)->applied_index + 1;

	make_command(seed, index, &command);
	d->time_ms = 1000 + index * 3000;
	drive_command(d, buf_bytes(&command), commit);
	buf_free(&command);
}

static void expect_same_state(struct drive *a, struct drive *b)
{
	struct buf one = { 0 }, two = { 0 };

	assert_memory_equal(kv_meta(a->kv), kv_meta(b->kv), sizeof(struct kv_meta));
	for (enum kv_table table = TABLE_META; table <= TABLE_LAST; table++) {
		drive_dump(a->table, table, &one);
		drive_dump(b->table, table, &two);
		assert_int_equal(
		    count_of(a->table, table, T(""), T("")), count_of(b->table, table, T(""), T("")));
	}
	assert_true(bytes_equal(buf_bytes(&one), buf_bytes(&two)));
	drive_check_hash(a);
	drive_check_hash(b);
	buf_free(&one);
	buf_free(&two);
}

static void expect_same_read(struct drive *a, struct drive *b, struct random *r)
{
	struct buf txn = { 0 };

	kv_random_read(r, &txn);
	buf_clear(&a->out);
	buf_clear(&b->out);
	assert_int_equal(kv_read(a->kv, CALLER_NODE, buf_bytes(&txn), &a->out), ERR_OK);
	assert_int_equal(kv_read(b->kv, CALLER_NODE, buf_bytes(&txn), &b->out), ERR_OK);
	assert_true(bytes_equal(buf_bytes(&a->out), buf_bytes(&b->out)));
	buf_free(&txn);
}

static void c12_the_same_log_gives_the_same_state_on_any_table(void **state)
{
	struct random r = { 12 };
	struct drive mem, disk;

	(void)state;
	drive_start(&mem, mem_table_new());
	drive_start(&disk, store_enter());
	for (int i = 0; i < 4000; i++) {
		drive_entry(&mem, 12, false);
		drive_entry(&disk, 12, random_below(&r, 10) == 0);
		assert_true(bytes_equal(buf_bytes(&mem.out), buf_bytes(&disk.out)));
		expect_same_read(&mem, &disk, &r);
		if (random_below(&r, 100) == 0)
			assert_int_equal(table_checkpoint(disk.table), ERR_OK);
		if (random_below(&r, 1000) == 0) {
			assert_int_equal(kv_commit(disk.kv), ERR_OK);
			store_leave(disk.table);
			disk.table = store_enter();
			drive_reopen(&disk);
		}
	}
	assert_int_equal(kv_commit(mem.kv), ERR_OK);
	assert_int_equal(kv_commit(disk.kv), ERR_OK);
	expect_same_state(&mem, &disk);
	drive_stop(&mem);
	drive_stop(&disk);
	mem_table_free(mem.table);
	store_leave(disk.table);
}

static void *maintain(void *arg)
{
	struct table *t = arg;

	for (unsigned i = 0;; i++) {
		if (table_flush(t) != ERR_OK || (i % 3 == 0 && table_checkpoint(t) != ERR_OK))
			_exit(1);
		usleep(500);
	}
	return NULL;
}

/* What the killed one tells of its life. */
struct witness {
	volatile uint64_t applied; /* of this life: 0 until it was open and did something */
	volatile uint64_t committed; /* of all lives */
};

/* The life of a process that is killed at some time: applies the history on and on, and notes what it committed. */
static void live(uint64_t seed, struct witness *w)
{
	struct random r = { (uint64_t)getpid() };
	struct drive d;
	pthread_t thread;

	/* A failed assertion must not go on with the parent's tests. */
	setenv("CMOCKA_TEST_ABORT", "1", 1);
	drive_start(&d, store_enter());
	if (pthread_create(&thread, NULL, maintain, d.table) != 0)
		_exit(1);
	for (;;) {
		bool commit = random_below(&r, 8) == 0;

		drive_entry(&d, seed, commit);
		w->applied++;
		if (commit)
			w->committed = kv_meta(d.kv)->applied_index;
	}
}

/* The parent's own state machine in memory follows the history to where the killed one was. */
static void expect_history(struct drive *model, uint64_t seed, uint64_t committed)
{
	struct drive d;

	drive_start(&d, store_enter());
	assert_true(kv_meta(d.kv)->applied_index >= committed);
	assert_true(table_facts(d.table).counted);
	while (kv_meta(model->kv)->applied_index < kv_meta(d.kv)->applied_index)
		drive_entry(model, seed, false);
	assert_int_equal(kv_commit(model->kv), ERR_OK);
	expect_same_state(model, &d);
	drive_stop(&d);
	store_leave(d.table);
}

/* One in eight dies while it opens what its predecessor left. */
static void live_and_die(struct witness *w, struct random *r)
{
	pid_t child;
	int status;

	w->applied = 0;
	if ((child = fork()) == 0)
		live(17, w);
	assert_int_not_equal(child, -1);
	if (random_below(r, 8) > 0)
		for (int i = 0; i < 10000 && w->applied < 10; i++)
			usleep(1000);
	usleep((useconds_t)random_below(r, 15000));
	kill(child, SIGKILL);
	assert_int_equal(waitpid(child, &status, 0), child);
	assert_true(WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL);
}

static void c11_kill_9_at_any_time_leaves_one_moment_of_the_history(void **state)
{
	struct witness *w = mmap(NULL, sizeof(*w), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	struct random r = { 50 };
	struct drive model;

	(void)state;
	assert_ptr_not_equal(w, MAP_FAILED);
	drive_start(&model, mem_table_new());
	for (int round = 0; round < 50; round++) {
		live_and_die(w, &r);
		expect_history(&model, 17, w->committed);
	}
	/* How much of each life outlives it depends on the machine; that something does, does not. */
	assert_true(kv_meta(model.kv)->applied_index > 50);
	drive_stop(&model);
	mem_table_free(model.table);
	munmap(w, sizeof(*w));
}

#define NUMBERED_KEYS 4000U

/* Long keys make a deep tree. */
static struct bytes numbered_key(unsigned n, char key[static 256])
{
	snprintf(key, 256, "%0200u", n);
	return T(key);
}

/* Fills and empties ranges of keys, so that pages split and vanish, until it is killed. */
static void reshape_tree(struct witness *w, struct random *r)
{
	struct buf got = { 0 };
	struct table *t;
	pthread_t thread;
	char text[256];

	setenv("CMOCKA_TEST_ABORT", "1", 1);
	t = store_enter();
	assert_int_equal(pthread_create(&thread, NULL, maintain, t), 0);
	for (;; w->applied++) {
		unsigned first = (unsigned)random_below(r, NUMBERED_KEYS - 400);

		for (unsigned n = first; n < first + 400; n++) {
			struct bytes key = numbered_key(n, text);

			if (w->applied % 2 == 0)
				put(t, text, "1");
			else if (table_get(t, TABLE_KEYS, key, &got) == ERR_OK)
				assert_int_equal(table_remove(t, TABLE_KEYS, key), ERR_OK);
		}
		if (random_below(r, 3) == 0)
			assert_int_equal(table_commit(t), ERR_OK);
	}
}

/* Returns how many keys there are. */
static uint64_t check_record_numbers(void)
{
	struct table *t = store_enter();
	struct buf got = { 0 };
	uint64_t below = 0;
	char text[256];

	for (unsigned n = 0; n < NUMBERED_KEYS; n++) {
		struct bytes key = numbered_key(n, text);

		assert_int_equal(count_of(t, TABLE_KEYS, T(""), key), below);
		below += table_get(t, TABLE_KEYS, key, &got) == ERR_OK;
	}
	buf_free(&got);
	store_leave(t);
	return below;
}

static void record_numbers_are_right_after_kill_9(void **state)
{
	struct witness *w = mmap(NULL, sizeof(*w), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	struct random r = { 9 };
	uint64_t seen = 0;

	(void)state;
	assert_ptr_not_equal(w, MAP_FAILED);
	for (int round = 0; round < 15; round++) {
		pid_t child;
		int status;

		w->applied = 0;
		if ((child = fork()) == 0)
			reshape_tree(w, &r);
		assert_int_not_equal(child, -1);
		for (int i = 0; i < 10000 && w->applied < 6; i++)
			usleep(1000);
		usleep((useconds_t)random_below(&r, 15000));
		kill(child, SIGKILL);
		assert_int_equal(waitpid(child, &status, 0), child);
		assert_true(WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL);
		seen += check_record_numbers();
	}
	assert_true(seen > NUMBERED_KEYS);
	munmap(w, sizeof(*w));
}

static struct table *commits_when_pages_are_synced;

int __real_fdatasync(int fd);
int __wrap_fdatasync(int fd);

int __wrap_fdatasync(int fd)
{
	struct table *t = commits_when_pages_are_synced;
	char link[32], path[256] = { 0 };

	snprintf(link, sizeof(link), "/proc/self/fd/%d", fd);
	if (t != NULL && readlink(link, path, sizeof(path) - 1) > 0 && strstr(path, "/state.db") != NULL) {
		commits_when_pages_are_synced = NULL;
		assert_int_equal(table_commit(t), ERR_OK);
	}
	return __real_fdatasync(fd);
}

/* A full disk would else take no further delete. */
static void a_checkpoint_frees_the_log_of_a_commit_during_the_one_before(void **state)
{
	struct table *t = store_enter();
	char first[96], third[96], key[400];

	(void)state;
	snprintf(first, sizeof(first), "%s/state.0/log.0000000001", store_dir);
	snprintf(third, sizeof(third), "%s/state.0/log.0000000003", store_dir);
	for (unsigned i = 0; access(third, F_OK) == -1; i++) {
		snprintf(key, sizeof(key), "%0399u", i);
		put(t, key, key);
	}
	commits_when_pages_are_synced = t;
	assert_int_equal(table_checkpoint(t), ERR_OK);
	assert_null(commits_when_pages_are_synced);
	assert_int_equal(access(first, F_OK), 0);
	assert_int_equal(table_checkpoint(t), ERR_OK);
	assert_int_equal(access(first, F_OK), -1);
	store_leave(t);
}

/* Replacing a short record takes a single log record. Recovery overlooked the transaction if a checkpoint began at that
 * record, and no other change followed. */
static void a_checkpoint_does_not_make_a_single_uncommitted_change_survive_kill_9(void **state)
{
	struct table *t = store_enter();
	pid_t child;
	int status;

	(void)state;
	put(t, "a", "old");
	assert_int_equal(table_commit(t), ERR_OK);
	store_leave(t);
	if ((child = fork()) == 0) {
		if (store_try(&t) == ERR_OK && table_put(t, TABLE_KEYS, T("a"), T("new")) == ERR_OK &&
		    table_checkpoint(t) == ERR_OK)
			raise(SIGKILL);
		_exit(1);
	}
	assert_int_not_equal(child, -1);
	assert_int_equal(waitpid(child, &status, 0), child);
	assert_true(WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL);
	t = store_enter();
	expect_record(t, "a", "old");
	store_leave(t);
}

static void turn_a_byte_of_each_page(void)
{
	char path[96];
	struct stat st;
	int fd;

	snprintf(path, sizeof(path), "%s/state/state.db", store_dir);
	fd = open(path, O_RDWR);
	assert_int_equal(fstat(fd, &st), 0);
	for (off_t at = 4096 + 2000; at < st.st_size; at += 4096) {
		uint8_t byte;

		assert_int_equal(pread(fd, &byte, 1, at), 1);
		byte ^= 1;
		assert_int_equal(pwrite(fd, &byte, 1, at), 1);
	}
	close(fd);
}

static enum err read_one(void)
{
	struct table *t;
	struct buf got = { 0 };
	enum err e = store_try(&t);

	return e == ERR_OK ? table_get(t, TABLE_KEYS, T("key 7"), &got) : e;
}

/* The reader is a process of its own: after such an error Berkeley DB gives nothing back any more. */
static void damage_is_found_by_its_checksum(void **state)
{
	struct table *t = store_enter();
	char key[16];
	pid_t child;
	int status;

	(void)state;
	for (int i = 0; i < 2000; i++) {
		snprintf(key, sizeof(key), "key %d", i * 7919 % 2000);
		put(t, key, "some value that is to be found again");
	}
	assert_int_equal(table_commit(t), ERR_OK);
	assert_int_equal(table_checkpoint(t), ERR_OK);
	store_leave(t);
	turn_a_byte_of_each_page();
	if ((child = fork()) == 0)
		_exit((int)read_one());
	assert_int_equal(waitpid(child, &status, 0), child);
	assert_true(WIFEXITED(status));
	assert_int_equal(WEXITSTATUS(status), ERR_DAMAGED);
}

/* --- names --- */

/* What the tests see of syncs: the program's own come before those of the C library, for Berkeley DB too. */
static struct {
	unsigned files, nameless; /* log files that were synced, and those that had no durable name then */
	unsigned durable; /* the highest number of one whose name is */
} seen;
static bool recovery_cannot_sync;

int fdatasync(int fd)
{
	char path[256];
	unsigned number;
	const char *name;

	if (recovery_cannot_sync && store_progress.times > 0) {
		errno = EIO;
		return -1;
	}
	store_path_of(fd, path, sizeof(path));
	name = strstr(path, "/log.");
	if (name != NULL && sscanf(name, "/log.%u", &number) == 1) {
		seen.files = number > seen.files ? number : seen.files;
		seen.nameless += number > seen.durable;
	}
	return (int)syscall(SYS_fdatasync, fd);
}

int fsync(int fd)
{
	char path[256], name[300];

	store_path_of(fd, path, sizeof(path));
	for (unsigned i = 1; strstr(path, "state.0") != NULL; i++) {
		snprintf(name, sizeof(name), "%s/log.%010u", path, i);
		if (access(name, F_OK) == 0)
			seen.durable = i > seen.durable ? i : seen.durable;
		else if (i > seen.durable)
			break;
	}
	return (int)syscall(SYS_fsync, fd);
}

/* A checkpoint makes pages durable that refer to the log file begun last; without its name a power failure left a
 * state that could not be opened. */
static void d14_no_log_file_is_relied_upon_before_its_name_is_durable(void **state)
{
	struct table *t;

	(void)state;
	store_make_small_log_files();
	memset(&seen, 0, sizeof(seen));
	t = store_enter();
	for (int i = 0; i < 2000; i++) {
		char key[16];

		snprintf(key, sizeof(key), "key %d", i);
		put(t, key, "some value of some length, so that log files are filled");
		assert_int_equal(table_commit(t), ERR_OK);
		if (i % 700 == 0)
			assert_int_equal(table_checkpoint(t), ERR_OK);
	}
	assert_int_equal(table_checkpoint(t), ERR_OK);
	store_leave(t);
	assert_true(seen.files >= 3);
	assert_int_equal(seen.nameless, 0);
}

/* --- damage --- */

static void turn_a_byte_of_the_log(off_t at, uint8_t by)
{
	char path[96];
	uint8_t byte;
	int fd;

	snprintf(path, sizeof(path), "%s/state.0/log.0000000001", store_dir);
	assert_true((fd = open(path, O_RDWR)) != -1);
	assert_int_equal(pread(fd, &byte, 1, at), 1);
	byte ^= by;
	assert_int_equal(pwrite(fd, &byte, 1, at), 1);
	close(fd);
}

/* Without cmocka's handlers a crash is one. */
static int open_aside(void)
{
	int status;
	pid_t child = fork();

	if (child == 0) {
		signal(SIGSEGV, SIG_DFL);
		signal(SIGBUS, SIG_DFL);
		signal(SIGABRT, SIG_DFL);
		_exit((int)read_one());
	}
	assert_int_equal(waitpid(child, &status, 0), child);
	assert_true(WIFEXITED(status));
	return WEXITSTATUS(status);
}

/* A length beyond all bounds in the head of a log file ended Berkeley DB, and the worker, by SIGSEGV. */
static void a_damaged_head_of_a_log_file_is_found_and_no_crash(void **state)
{
	static const uint8_t by[] = { 0x01, 0x80, 0xff };
	struct table *t = store_enter();

	(void)state;
	put(t, "key 7", "1");
	assert_int_equal(table_commit(t), ERR_OK);
	store_leave(t);
	for (off_t at = 4; at < 28; at++)
		for (size_t i = 0; i < sizeof(by); i++) {
			turn_a_byte_of_the_log(at, by[i]);
			assert_int_equal(open_aside(), ERR_DAMAGED);
			turn_a_byte_of_the_log(at, by[i]);
		}
	assert_int_equal(open_aside(), ERR_OK);
}

/* A disk that failed syncs while the state was recovered was taken for damage, which no new start can heal. */
static void a_sync_that_fails_in_the_recovery_is_no_damage(void **state)
{
	struct table *t = store_enter();

	(void)state;
	put(t, "key 7", "1");
	assert_int_equal(table_commit(t), ERR_OK);
	store_leave(t);
	recovery_cannot_sync = true;
	assert_int_equal(open_aside(), ERR_IO);
	recovery_cannot_sync = false;
	assert_int_equal(open_aside(), ERR_OK);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
#define TEST(name) cmocka_unit_test_setup_teardown(name, store_setup, store_teardown)
		TEST(recovery_says_how_far_it_is),
		TEST(a_checkpoint_frees_the_log_of_a_commit_during_the_one_before),
		TEST(what_is_committed_is_there_after_a_restart),
		TEST(the_environment_lies_behind_a_link),
		TEST(a_new_page_takes_nothing_from_the_heap_to_the_disk),
		TEST(a_directory_that_is_not_there_is_an_error),
		TEST(scans_give_every_record_in_order),
		TEST(a_scan_that_begins_between_keys_skips_no_long_record),
		TEST(ranges_include_their_beginning_and_not_their_end),
		TEST(counts_without_record_numbers_share_one_scan),
		TEST(counts_and_backward_scans_agree_with_a_model),
		TEST(changes_of_neighbours_agree_with_a_model),
		TEST(c12_the_same_log_gives_the_same_state_on_any_table),
		TEST(c11_kill_9_at_any_time_leaves_one_moment_of_the_history),
		TEST(record_numbers_are_right_after_kill_9),
		TEST(a_checkpoint_does_not_make_a_single_uncommitted_change_survive_kill_9),
		TEST(damage_is_found_by_its_checksum),
		TEST(d14_no_log_file_is_relied_upon_before_its_name_is_durable),
		TEST(a_damaged_head_of_a_log_file_is_found_and_no_crash),
		TEST(a_sync_that_fails_in_the_recovery_is_no_damage),
	};

	return cmocka_run_group_tests_name("store", tests, NULL, NULL);
}
