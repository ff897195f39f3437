#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
/* cmocka wants these before it. */
#include <cmocka.h>

#include "tests/common/kv_drive.h"
#include "tests/common/kv_random.h"
#include "tests/common/mem_table.h"
#include "worker/kv/history/events.h"
#include "worker/kv/history/feed.h"
#include "worker/kv/history/range_tree.h"
#include "worker/kv/record.h"

#define T(text) bytes_text(text)
#define ALL_EVENTS (WATCH_PUTS | WATCH_DELETES | WATCH_PREVIOUS)

static struct drive d;
static struct feed feed;
static struct buf keys;

static int setup(void **state)
{
	(void)state;
	drive_start(&d, mem_table_new());
	drive_raise(&d, FEATURE_LEVEL_REVISIONS);
	window_set_limit(kv_window(d.kv), UINT64_MAX);
	feed = (struct feed){ 0 };
	return 0;
}

static int teardown(void **state)
{
	(void)state;
	drive_stop(&d);
	mem_table_free(d.table);
	feed_free(&feed);
	buf_free(&keys);
	return 0;
}

static struct kv_watch watch_prefix(const char *prefix, uint8_t flags)
{
	kv_keys_put(&keys, &(struct kv_keys){ .scope = SCOPE_PREFIX, .key = T(prefix) });
	return (struct kv_watch){ .revision = 1, .flags = flags, .keys = buf_bytes(&keys) };
}

static const struct kv_result *read_window(const struct kv_watch *w, uint32_t bytes)
{
	struct buf encoded = { 0 }, steps = { 0 };

	kv_watch_put(&encoded, w);
	kv_step_put(
	    &steps, &(struct kv_step){ .kind = STEP_EVENTS, .value = buf_bytes(&encoded), .limit = bytes });
	drive_read(&d, &steps);
	buf_free(&encoded);
	buf_free(&steps);
	return &d.result;
}

/* Takes the next piece, moves the watch, and appends the events to `seen` unless that is NULL. Returns their number. */
static size_t take_piece(struct kv_watch *w, bool from_feed, uint32_t bytes, struct buf *seen)
{
	struct watch_event e;
	struct kv_events piece;
	struct reader r;
	size_t count = 0;

	buf_clear(&d.out);
	if (from_feed)
		feed_read(&feed, 0, feed.count - 1, w, false, bytes, &d.out);
	r = reader_of(from_feed ? buf_bytes(&d.out) : drive_step(read_window(w, bytes), 0).records);
	assert_true(kv_events_get(&r, &piece) && reader_done(&r));
	w->revision = piece.revision;
	w->part = piece.part;
	for (; kv_events_next(&piece, &e); count++) {
		if (seen == NULL)
			continue;
		kv_record_put(seen, &e.record);
		if (e.previous.version > 0)
			kv_record_put(seen, &e.previous);
		wire_put_u32(seen, e.last ? 0 : e.number);
	}
	return count;
}

/* Appends the events of the last entry for keys that begin with a or b, as take_piece() does. */
static void expect_events(uint8_t flags, struct buf *want)
{
	uint32_t number = 0;

	for (size_t i = 0; i < kv_changes_count(d.changes); i++) {
		struct kv_change c = kv_changes_at(d.changes, i);

		if (c.key.data[0] > 'b' ||
		    (flags & (c.new_record.size > 0 ? WATCH_PUTS : WATCH_DELETES)) == 0)
			continue;
		if (c.new_record.size > 0)
			record_tell(c.key, c.new_record, false, &(struct audience){ 0 }, want);
		else
			kv_record_put(
			    want, &(struct kv_record){ .key = c.key, .modify = kv_meta(d.kv)->revision });
		if ((flags & WATCH_PREVIOUS) != 0 && c.old_record.size > 0)
			record_tell(c.key, c.old_record, false, &(struct audience){ 0 }, want);
		wire_put_u32(want, ++number);
	}
	if (number > 0)
		wire_store_u32(want->data + want->size - 4, 0);
}

static void write_randomly(struct random *r)
{
	buf_clear(&d.txn);
	buf_clear(&d.command);
	kv_random_txn(r, kv_meta(d.kv)->revision, true, FEATURE_LEVEL_REVISIONS, &d.txn);
	kv_command_put(&d.command, &(struct kv_command){ .txn = buf_bytes(&d.txn) });
	drive_command(&d, buf_bytes(&d.command), false);
	assert_int_equal(feed_add(&feed, d.kv, d.changes, true), ERR_OK);
}

static void pieces_of_any_size_from_window_and_feed_give_every_change_once(void **state)
{
	struct buf want = { 0 }, seen = { 0 };
	struct random r = { 1 };
	unsigned inside = 0;

	(void)state;
	for (uint8_t flags = 1; flags <= ALL_EVENTS; flags++) {
		struct kv_watch w;

		teardown(NULL);
		setup(NULL);
		kv_keys_put(&keys, &(struct kv_keys){ .scope = SCOPE_KEY, .key = T("b/07") });
		kv_keys_put(&keys, &(struct kv_keys){ SCOPE_INTERVAL, T("a/2"), T("c/00") });
		w = watch_prefix("a", flags);
		for (int i = 0; i < 2000; i++) {
			write_randomly(&r);
			expect_events(flags, &want);
		}
		while (w.revision < feed.last) {
			take_piece(&w, random_below(&r, 3) == 0, (uint32_t)random_below(&r, 500), &seen);
			window_drop_below(kv_window(d.kv), w.revision + 1);
			inside += w.part > 0;
		}
		assert_true(bytes_equal(buf_bytes(&seen), buf_bytes(&want)));
	}
	assert_true(inside > 100);
	buf_free(&want);
	buf_free(&seen);
}

static void a_position_is_now_or_ahead_or_below_the_floor(void **state)
{
	struct kv_watch w = watch_prefix("", ALL_EVENTS);

	(void)state;
	drive_put(&d, "k", "v");
	window_drop_below(kv_window(d.kv), 3);
	assert_int_equal(read_window(&w, 0)->error, ERR_COMPACTED);
	assert_int_equal(d.result.present, 2);
	w.revision = 0;
	take_piece(&w, false, 0, NULL);
	assert_int_equal(w.revision, 2);
	w.revision = UINT64_MAX;
	w.part = 3;
	take_piece(&w, false, 100, NULL);
	assert_true(w.revision == UINT64_MAX && w.part == 3);
}

static void only_the_flag_allows_the_revision_of_a_compaction(void **state)
{
	struct kv_watch w = watch_prefix("", ALL_EVENTS);
	struct buf steps = { 0 };

	(void)state;
	for (int i = 0; i < 4; i++)
		drive_put(&d, "k", "v");
	kv_step_put(&steps, &(struct kv_step){ .kind = STEP_COMPACT, .flags = KV_REVISION, .revision = 4 });
	assert_int_equal(drive_write(&d, T(""), NULL, &steps, NULL)->error, ERR_OK);
	w.revision = 3;
	assert_int_equal(read_window(&w, 0)->error, ERR_COMPACTED);
	w.flags |= WATCH_AT_COMPACTION;
	assert_int_equal(take_piece(&w, false, 1000, NULL), 2);
	w.revision = 2;
	assert_int_equal(read_window(&w, 0)->error, ERR_COMPACTED);
	w.revision = 3;
	window_drop_below(kv_window(d.kv), 5);
	assert_int_equal(read_window(&w, 0)->error, ERR_COMPACTED);
	buf_free(&steps);
}

/* Returns whether each event of the next piece has a previous record, as digits. Valid until the next call. */
static const char *previous_records_of(const struct kv_watch *w)
{
	static char digits[8];
	struct reader r = reader_of(drive_step(read_window(w, 1000), 0).records);
	struct watch_event e;
	struct kv_events piece;
	size_t count = 0;

	assert_true(kv_events_get(&r, &piece));
	while (count < sizeof(digits) - 1 && kv_events_next(&piece, &e))
		digits[count++] = e.previous.version > 0 ? '1' : '0';
	digits[count] = '\0';
	return digits;
}

static void what_the_compacted_revision_has_replaced_is_not_told(void **state)
{
	struct kv_watch w = watch_prefix("", ALL_EVENTS | WATCH_PREVIOUS | WATCH_AT_COMPACTION);
	struct buf steps = { 0 };

	(void)state;
	drive_put(&d, "replaced", "secret");
	drive_put(&d, "deleted", "secret");
	kv_put_step(&steps, T("replaced"), T("new"), T(""));
	kv_delete_step(&steps, T("deleted"));
	assert_int_equal(drive_write(&d, T(""), NULL, &steps, NULL)->revision, 4);
	drive_put(&d, "replaced", "newer");
	w.revision = 3;
	assert_string_equal(previous_records_of(&w), "111");
	buf_clear(&steps);
	kv_step_put(&steps, &(struct kv_step){ .kind = STEP_COMPACT, .flags = KV_REVISION, .revision = 4 });
	assert_int_equal(drive_write(&d, T(""), NULL, &steps, NULL)->error, ERR_OK);
	assert_string_equal(previous_records_of(&w), "001");
	w.part = 1;
	assert_string_equal(previous_records_of(&w), "01");
	buf_free(&steps);
}

static void a_long_search_is_cut_into_pieces(void **state)
{
	struct kv_watch w;

	(void)state;
	for (int i = 0; i < KV_WATCH_RANGES_MAX; i++)
		w = watch_prefix("other", ALL_EVENTS);
	for (int i = 0; i < 300; i++)
		drive_put(&d, "k", "v");
	assert_int_equal(take_piece(&w, false, 100, NULL), 0);
	assert_in_range(w.revision, 2, 200);
	w = watch_prefix("one too many", ALL_EVENTS);
	assert_int_equal(read_window(&w, 0)->error, ERR_BAD_REQUEST);
}

/* The feed does not skip, so it tells what is right. */
static void a_watch_of_few_keys_skips_only_what_does_not_concern_it(void **state)
{
	struct buf want = { 0 }, seen = { 0 };
	struct kv_watch w = watch_prefix("b/07", ALL_EVENTS), fed;
	struct random r = { 3 };

	(void)state;
	fed = w = watch_prefix("c/1", ALL_EVENTS);
	for (int round = 0; round < 20; round++) {
		for (int i = 0; i < 100; i++)
			write_randomly(&r);
		while (w.revision < feed.last)
			take_piece(&w, false, 1, &seen);
	}
	assert_true(take_piece(&fed, true, UINT32_MAX, &want) > 100);
	assert_true(bytes_equal(buf_bytes(&seen), buf_bytes(&want)));
	for (int i = 0; i < 12000; i++)
		drive_put(&d, i == 6000 ? "b/07" : "k", "v");
	assert_int_equal(take_piece(&w, false, 1000, NULL), 1);
	buf_free(&want);
	buf_free(&seen);
}

static void large_values_that_the_feed_leaves_out_come_from_the_window(void **state)
{
	struct kv_watch w = watch_prefix("", ALL_EVENTS);
	struct buf value = { 0 };
	size_t count;

	(void)state;
	memset(buf_extend(&value, KV_VALUE_BYTES_MAX), 'v', KV_VALUE_BYTES_MAX);
	for (int i = 0; i < 6; i++) {
		drive_put(&d, "k", buf_text(&value));
		assert_int_equal(feed_add(&feed, d.kv, d.changes, true), ERR_OK);
	}
	count = take_piece(&w, true, UINT32_MAX, NULL);
	assert_in_range(count, 1, 5);
	while (w.revision < feed.last)
		count += take_piece(&w, false, UINT32_MAX, NULL);
	assert_int_equal(count, 6);
	buf_free(&value);
}

/* --- the tree of ranges --- */

static struct member {
	struct range_node node;
	char from[12], to[12];
	bool is_in;
	unsigned visits;
} members[10000];

static void count_visit(void *arg, void *owner)
{
	(void)arg;
	((struct member *)owner)->visits++;
}

/* A `to` of 0 stands for no end. Every seventh other one gets a zero byte, so some ranges are single keys. */
static void add_member(struct range_tree *t, struct member *m, unsigned from, unsigned to)
{
	snprintf(m->from, sizeof(m->from), "%05u", from);
	snprintf(m->to, sizeof(m->to), "%05u", to);
	m->node = (struct range_node){ .range = { T(m->from), T(to == 0 ? "" : m->to) }, .owner = m };
	m->node.range.to.size += to % 7 == 1;
	range_tree_add(t, &m->node);
}

static void the_tree_finds_exactly_the_ranges_around_a_key(void **state)
{
	struct range_tree t = { 0 };
	struct random r = { 2 };

	(void)state;
	for (int round = 0; round < 10000; round++) {
		struct member *m = &members[random_below(&r, 100)];

		if ((m->is_in = !m->is_in))
			add_member(&t, m, (unsigned)random_below(&r, 50), (unsigned)random_below(&r, 50));
		else
			range_tree_remove(&t, &m->node);
		range_tree_find(&t, T(m->from), count_visit, NULL);
		for (struct member *o = members; o < members + 100; o++) {
			assert_int_equal(o->visits, o->is_in && range_has(o->node.range, T(m->from)));
			o->visits = 0;
		}
	}
}

static void the_tree_does_not_look_at_every_range(void **state)
{
	struct range_tree t = { 0 };

	(void)state;
	for (unsigned i = 0; i < 10000; i++)
		add_member(&t, &members[i], i, i + 1);
	for (unsigned i = 0; i < 10000; i++)
		assert_in_range(range_tree_find(&t, T(members[i].from), count_visit, NULL), 1, 60);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(
		    a_watch_of_few_keys_skips_only_what_does_not_concern_it, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    pieces_of_any_size_from_window_and_feed_give_every_change_once, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    a_position_is_now_or_ahead_or_below_the_floor, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    only_the_flag_allows_the_revision_of_a_compaction, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    what_the_compacted_revision_has_replaced_is_not_told, setup, teardown),
		cmocka_unit_test_setup_teardown(a_long_search_is_cut_into_pieces, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    large_values_that_the_feed_leaves_out_come_from_the_window, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    the_tree_finds_exactly_the_ranges_around_a_key, setup, teardown),
		cmocka_unit_test_setup_teardown(the_tree_does_not_look_at_every_range, setup, teardown),
	};

	return cmocka_run_group_tests_name("events", tests, NULL, NULL);
}
