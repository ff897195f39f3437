/*
 * The window's archive and times of day. Random writes go to a state whose past lies mostly in segments, to a twin that has it all
 * in memory, and to a model that has every key at every revision.
 */
#include <inttypes.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
/* cmocka wants these before it. */
#include <cmocka.h>

#include "tests/common/fake_disk.h"
#include "tests/common/few_descriptors.h"
#include "tests/common/kv_drive.h"
#include "tests/common/mem_table.h"
#include "tests/unit/kept_log.h"
#include "worker/kv/record.h"
#include "worker/kv/state.h"
#include "worker/replica/state/segment_files.h"
#include "worker/replica/state/window_files.h"

#define KEYS 30
#define REVISIONS 400
#define MEMORY ((uint64_t)128 * 1024) /* so a segment has 2 KiB of revisions */
#define PAGE_BYTES 150
#define EPOCH_MS UINT64_C(1800000000000)
#define FIRST "window/0000000000000001.segment"

struct model_key {
	unsigned value; /* 0: absent */
	uint64_t changed; /* the last revision that wrote or deleted it; 0: none */
};

static const struct window_owner owner = { 7, 8 };
static struct model_key model[REVISIONS + 1][KEYS];
static struct drive d, twin;
static struct fake_disk *disk;
static struct segment_files segments;
static struct window_files *files;
static struct random dice;

static struct window *window(void)
{
	return kv_window(d.kv);
}

static struct window_extent extent(void)
{
	return window_extent(window());
}

/* Valid for the whole test. They sort by their number. */
static struct bytes key_of(size_t k)
{
	static char names[KEYS + 1][8];

	snprintf(names[k], sizeof(names[k]), "k%02zu", k);
	return bytes_text(names[k]);
}

static void open_files(void)
{
	files = window_files_new(
	    &(struct window_files_options){ .disk = fake_disk_of(disk), .file_bytes = 3000 });
	segment_files_init(&segments, fake_disk_of(disk));
	window_set_limit(window(), MEMORY);
	assert_int_equal(window_files_load(files, owner, window()), ERR_OK);
	assert_int_equal(segment_files_load(&segments, owner, window()), ERR_OK);
}

static void close_files(void)
{
	segment_files_close(&segments);
	window_files_free(files);
}

static void restart(void)
{
	close_files();
	drive_reopen(&d);
	open_files();
}

static int setup(void **state)
{
	(void)state;
	dice = (struct random){ 1 };
	disk = fake_disk_new();
	drive_start(&d, mem_table_new());
	drive_start(&twin, mem_table_new());
	drive_raise(&d, FEATURE_LEVEL_MOST);
	drive_raise(&twin, FEATURE_LEVEL_MOST);
	window_set_limit(kv_window(twin.kv), UINT64_MAX);
	open_files();
	kept_forget();
	return 0;
}

static int teardown(void **state)
{
	(void)state;
	close_files();
	drive_stop(&d);
	drive_stop(&twin);
	mem_table_free(d.table);
	mem_table_free(twin.table);
	fake_disk_free(disk);
	return 0;
}

/* --- writing --- */

/* NULL: none is due. */
static struct segment *write_segment(void)
{
	struct segment_draft draft = { 0 };
	struct segment *s = NULL;

	if (window_draft_segment(window(), &draft)) {
		draft.page_bytes = PAGE_BYTES;
		assert_int_equal(segment_files_write(fake_disk_of(disk), &draft, owner, &s), ERR_OK);
	}
	segment_draft_clear(&draft);
	return s;
}

static void save_and_archive(void)
{
	struct segment *s;

	assert_int_equal(window_files_save(files, owner, window()), ERR_OK);
	while ((s = write_segment()) != NULL)
		assert_int_equal(segment_files_adopt(&segments, s, window()), ERR_OK);
}

static void add_put(struct buf *steps, uint64_t revision)
{
	size_t k = random_below(&dice, 1 + random_below(&dice, KEYS));
	unsigned value = 1 + (unsigned)random_below(&dice, 100000);

	kv_put_step(steps, key_of(k), bytes_of(&value, sizeof(value)), (struct bytes){ 0 });
	model[revision][k] = (struct model_key){ value, revision };
}

static void add_delete(struct buf *steps, uint64_t revision)
{
	size_t from = random_below(&dice, KEYS),
	       to = from + 1 + random_below(&dice, 1 + (KEYS - 1 - from) / 3);

	kv_step_put(steps,
	    &(struct kv_step){
		.kind = STEP_DELETE_RANGE, .key = key_of(from), .flags = KV_INTERVAL, .to = key_of(to) });
	for (size_t k = from; k < to; k++)
		if (model[revision][k].value != 0)
			model[revision][k] = (struct model_key){ 0, revision };
}

/* Makes one revision, which may change a key several times. Its log time is ten times its number. */
static void write_at(uint64_t wall_ms)
{
	uint64_t revision = kv_meta(d.kv)->revision + 1;
	struct buf steps = { 0 }, copy = { 0 };

	memcpy(model[revision], model[revision - 1], sizeof(model[0]));
	for (uint64_t more = random_below(&dice, revision % 100 == 0 ? 200 : 4); more > 0; more--)
		(random_below(&dice, 2) == 0 ? add_put : add_delete)(&steps, revision);
	add_put(&steps, revision);
	buf_append(&copy, buf_bytes(&steps));
	d.time_ms = 10 * revision;
	d.wall_ms = twin.wall_ms = wall_ms;
	assert_int_equal(drive_write(&d, (struct bytes){ 0 }, NULL, &steps, NULL)->error, ERR_OK);
	assert_int_equal(drive_write(&twin, (struct bytes){ 0 }, NULL, &copy, NULL)->error, ERR_OK);
	buf_free(&steps);
	buf_free(&copy);
}

/* Two revisions share a second. */
static uint64_t wall_of(uint64_t revision)
{
	return EPOCH_MS + revision / 2 * 1000;
}

static void grow_to(uint64_t newest)
{
	while (extent().newest < newest) {
		write_at(wall_of(extent().newest + 1));
		save_and_archive();
	}
}

/* --- reading; each returns false if the revision was refused as compacted --- */

static bool read_step(struct drive *from, const struct kv_step *s, struct kv_step_result *said)
{
	struct buf steps = { 0 };
	const struct kv_result *r;

	kv_step_put(&steps, s);
	r = drive_read(from, &steps);
	buf_free(&steps);
	if (r->error == ERR_COMPACTED)
		return false;
	assert_int_equal(r->error, ERR_OK);
	*said = drive_step(r, 0);
	return true;
}

static bool check_range(uint64_t revision, size_t from, size_t to, bool reverse)
{
	struct kv_step s = { .kind = STEP_RANGE,
		.key = key_of(from),
		.flags = (uint8_t)(KV_REVISION | KV_INTERVAL | (reverse ? KV_REVERSE : 0)),
		.to = to == KEYS ? (struct bytes){ 0 } : key_of(to),
		.revision = revision };
	struct kv_step_result said;
	struct kv_record record;
	uint64_t count = 0;
	struct reader r;

	if (!read_step(&d, &s, &said))
		return false;
	r = reader_of(said.records);
	for (size_t i = from; i < to; i++) {
		size_t k = reverse ? from + to - 1 - i : i;
		const struct model_key *m = &model[revision][k];

		if (m->value == 0)
			continue;
		count++;
		assert_true(kv_record_get(&r, &record) && bytes_equal(record.key, key_of(k)));
		assert_true(record.modify == m->changed &&
			    bytes_equal(record.value, bytes_of(&m->value, sizeof(m->value))));
	}
	assert_true(reader_done(&r));
	s.kind = STEP_COUNT;
	s.flags = KV_REVISION | KV_INTERVAL;
	if (!read_step(&d, &s, &said))
		return false;
	assert_int_equal(said.count, count);
	return true;
}

/* Appends the events of one piece, and moves the watch behind it. */
static bool read_piece(struct drive *from, struct kv_watch *w, uint32_t bytes, struct buf *events)
{
	struct buf encoded = { 0 };
	struct kv_step_result said;
	struct kv_events piece;
	struct reader r;
	bool is_read;

	kv_watch_put(&encoded, w);
	is_read = read_step(from,
	    &(struct kv_step){ .kind = STEP_EVENTS, .value = buf_bytes(&encoded), .limit = bytes }, &said);
	buf_free(&encoded);
	if (!is_read)
		return false;
	r = reader_of(said.records);
	assert_true(kv_events_get(&r, &piece));
	buf_append(events, piece.events);
	w->revision = piece.revision;
	w->part = piece.part;
	return true;
}

static struct kv_watch watch_of(struct bytes keys, uint64_t revision)
{
	return (struct kv_watch){
		.revision = revision, .flags = WATCH_PUTS | WATCH_DELETES | WATCH_PREVIOUS, .keys = keys
	};
}

static bool collect_events(struct drive *from, struct kv_watch w, struct buf *events)
{
	while (w.revision < extent().newest)
		if (!read_piece(from, &w, 300, events))
			return false;
	return true;
}

static bool check_watch(struct kv_watch w)
{
	struct buf got = { 0 }, wanted = { 0 };
	bool is_whole = collect_events(&d, w, &got);

	assert_true(collect_events(&twin, w, &wanted));
	assert_true(is_whole ? bytes_equal(buf_bytes(&got), buf_bytes(&wanted))
			     : bytes_begins(buf_bytes(&wanted), buf_bytes(&got)));
	buf_free(&got);
	buf_free(&wanted);
	return is_whole;
}

static bool check_events_of(const char *prefix, uint64_t revision)
{
	struct buf keys = { 0 };
	bool is_whole;

	kv_keys_put(&keys, &(struct kv_keys){ .scope = SCOPE_PREFIX, .key = bytes_text(prefix) });
	is_whole = check_watch(watch_of(buf_bytes(&keys), revision));
	buf_free(&keys);
	return is_whole;
}

static bool check_events(uint64_t revision)
{
	return check_events_of("k1", revision);
}

static void check_versions(uint64_t revision, size_t k)
{
	struct window_version v;
	struct buf present = { 0 };
	uint64_t undos = 0, base = extent().base;
	struct record r;
	enum err e;

	table_get(d.kv->table, TABLE_KEYS, key_of(k), &present);
	e = window_version_at(window(), revision, key_of(k), buf_bytes(&present), &v, &undos);
	for (const struct model_key *m = &model[revision][k]; m->value != 0 || m->changed > base;
	    m = &model[m->changed - 1][k]) {
		assert_true(
		    e == ERR_OK && v.revision == m->changed && (v.record.size == 0) == (m->value == 0));
		if (m->value != 0)
			assert_true(record_get(v.record, &r) == ERR_OK &&
				    memcmp(r.value.data, &m->value, sizeof(m->value)) == 0);
		e = window_version_before(window(), key_of(k), &v);
		if (m->changed <= base)
			break;
	}
	assert_int_equal(e, ERR_NOT_FOUND);
	buf_free(&present);
}

static void check_all_revisions(void)
{
	uint64_t base = extent().base;

	for (uint64_t revision = base; revision <= extent().newest; revision++) {
		size_t from = random_below(&dice, KEYS), to = from + 1 + random_below(&dice, KEYS - from);

		assert_true(check_range(revision, 0, KEYS, revision % 2 == 0));
		assert_true(check_range(revision, from, to, revision % 3 == 0));
		check_versions(revision, from);
		assert_int_equal(window_wall_ms(window(), revision), revision == 1 ? 0 : wall_of(revision));
		assert_true(revision % 50 != base % 50 || check_events(revision));
	}
	assert_true(base == 1 || !check_range(base - 1, 0, KEYS, false));
}

/* --- the tests --- */

static void archived_revisions_match_the_model(void **state)
{
	(void)state;
	grow_to(REVISIONS);
	assert_int_equal(extent().base, 1);
	assert_true(extent().recent_base > REVISIONS * 3 / 4);
	assert_int_equal(extent().changes, window_extent(kv_window(twin.kv)).changes);
	check_all_revisions();
	/* Segments remember their last search, and these differ only in the revision. */
	for (size_t k = 1; k < KEYS; k += 7)
		for (uint64_t revision = 100; revision > 0; revision--)
			assert_true(check_range(revision, k, k + 1, false));
	restart();
	assert_int_equal(extent().base, 1);
	window_drop_below(window(), 124);
	assert_int_equal(extent().base, 123);
	check_all_revisions();
}

static void a_watch_skips_the_archived_revisions_that_do_not_concern_it(void **state)
{
	struct buf keys = { 0 }, events = { 0 };
	struct kv_watch w;

	(void)state;
	grow_to(REVISIONS);
	kv_keys_put(&keys, &(struct kv_keys){ .scope = SCOPE_KEY, .key = bytes_text("k1") });
	kv_keys_put(&keys, &(struct kv_keys){ .scope = SCOPE_PREFIX, .key = bytes_text("k20/") });
	w = watch_of(buf_bytes(&keys), 1);
	assert_true(read_piece(&d, &w, 300, &events));
	assert_true(w.revision == REVISIONS && events.size == 0);
	assert_int_equal(d.kv->view.undos, 0);
	/* The last keys change least often. */
	for (size_t k = KEYS - 12; k < KEYS; k++) {
		buf_clear(&keys);
		kv_keys_put(&keys, &(struct kv_keys){ .scope = SCOPE_KEY, .key = key_of(k) });
		assert_true(check_watch(watch_of(buf_bytes(&keys), k)));
		kv_keys_put(&keys, &(struct kv_keys){ .scope = SCOPE_INTERVAL, .key = key_of(KEYS - 3) });
		assert_true(check_watch(watch_of(buf_bytes(&keys), 10 * k)));
	}
	buf_free(&keys);
}

/* Appends all kv_listed_change of a prefix. Returns how many changes the pages have searched. */
static uint64_t list_changes(struct drive *from, struct bytes prefix, struct buf *listed)
{
	struct kv_step_result said = { .more = 1 };
	struct buf keys = { 0 }, encoded = { 0 };
	struct kv_events page = { 0 };
	uint64_t searched = 0;
	struct kv_reach reach;
	struct reader r;

	kv_keys_put(&keys, &(struct kv_keys){ .scope = SCOPE_PREFIX, .key = prefix });
	while (said.more) {
		buf_clear(&encoded);
		kv_watch_put(&encoded, &(struct kv_watch){ .revision = page.revision,
					   .part = page.part,
					   .flags = WATCH_PUTS | WATCH_DELETES,
					   .keys = buf_bytes(&keys) });
		assert_true(read_step(from,
		    &(struct kv_step){ .kind = STEP_LIST_CHANGES, .value = buf_bytes(&encoded), .limit = 7 },
		    &said));
		r = reader_of(said.records);
		assert_true(kv_reach_get(&r, &reach) && kv_events_get(&r, &page));
		buf_append(listed, page.events);
		searched += from->kv->view.undos;
	}
	buf_free(&keys);
	buf_free(&encoded);
	return searched;
}

static void a_list_of_changes_skips_only_the_archived_revisions_that_do_not_concern_it(void **state)
{
	struct buf got = { 0 }, wanted = { 0 };

	(void)state;
	for (uint64_t revision = 2; revision <= REVISIONS; revision++) {
		twin.wall_ms = wall_of(revision);
		grow_to(revision);
	}
	for (size_t k = 0; k < KEYS; k++) {
		list_changes(&d, key_of(k), &got);
		list_changes(&twin, key_of(k), &wanted);
	}
	assert_true(wanted.size > 0 && bytes_equal(buf_bytes(&got), buf_bytes(&wanted)));
	assert_true(list_changes(&d, bytes_text("k20/"), &got) < extent().changes / 2);
	buf_free(&got);
	buf_free(&wanted);
}

/* Writes wait for a piece, and each of its puts may need another page. */
static void a_piece_of_a_watch_reads_only_so_many_pages(void **state)
{
	struct buf keys = { 0 }, events = { 0 };
	struct kv_watch w;
	uint64_t before;

	(void)state;
	grow_to(REVISIONS);
	kv_keys_put(&keys, &(struct kv_keys){ .scope = SCOPE_PREFIX, .key = bytes_text("k") });
	w = watch_of(buf_bytes(&keys), 1);
	before = window_read_bytes(window());
	assert_true(read_piece(&d, &w, 1024 * 1024, &events));
	assert_in_range(window_read_bytes(window()) - before, 1, 2560 * 1024);
	assert_in_range(w.revision, 2, extent().recent_base);
	buf_free(&keys);
	buf_free(&events);
}

static void revisions_age_one_by_one_and_their_files_go(void **state)
{
	struct buf dropped = { 0 };

	(void)state;
	grow_to(200);
	for (uint64_t base = 2; base <= 200; base += 1 + base % 7) {
		window_drop_older(window(), 10 * base + 1);
		assert_int_equal(window_floor(window()), base);
		assert_in_range(extent().base, base - 1, base);
		assert_int_equal(window_wall_ms(window(), base), wall_of(base));
		assert_true(check_range(base, 0, KEYS, false));
	}
	assert_int_equal(extent().archive_bytes, 0);
	assert_true(fake_disk_file(disk, FIRST).size > 0);
	window_take_dropped(window(), &dropped);
	segment_files_remove(fake_disk_of(disk), buf_bytes(&dropped));
	assert_int_equal(fake_disk_file(disk, FIRST).size, 0);
	buf_free(&dropped);
}

static void summaries_count_for_the_memory(void **state)
{
	uint64_t limit;

	(void)state;
	grow_to(200);
	limit = extent().bytes - 1;
	window_set_limit(window(), limit);
	assert_in_range(extent().base, 2, 30);
	assert_true(extent().bytes <= limit);
}

/* A read meets the damage or not, but never gives a wrong answer. */
static void damage_only_shortens_the_window(void **state)
{
	struct buf whole = { 0 };
	uint64_t last;

	(void)state;
	while (extent().archive_bytes == 0 || fake_disk_file(disk, "window/0000000000000001").size > 0)
		grow_to(extent().newest + 1);
	last = extent().first_segment_last;
	buf_append(&whole, fake_disk_file(disk, FIRST));
	assert_true(whole.size > 0);
	for (size_t at = 0; at < whole.size; at += 53) {
		fake_disk_flip(disk, FIRST, at, 4);
		restart();
		for (uint64_t revision = 1; revision < last; revision++) {
			bool is_answered = check_range(revision, 0, KEYS, at % 2 == 0);

			assert_int_equal(is_answered, extent().base == 1);
		}
		if (extent().base == 1 && check_events(1) && check_events_of("", 1))
			assert_int_equal(extent().base, 1);
		assert_true(extent().base == 1 || extent().base == last);
		assert_true(at > 0 || strstr(kept_line(LOG_LEVEL_WARN), FIRST) != NULL);
		assert_true(check_range(last, 0, KEYS, false));
		segment_files_close(&segments);
		disk_unlink(fake_disk_of(disk), FIRST);
		fake_disk_put(disk, FIRST, buf_bytes(&whole));
	}
	buf_free(&whole);
}

static void a_missing_segment_ends_the_window(void **state)
{
	char second[64];
	uint64_t last;

	(void)state;
	grow_to(150);
	last = extent().first_segment_last;
	snprintf(second, sizeof(second), "window/%016" PRIx64 ".segment", last);
	assert_int_equal(disk_unlink(fake_disk_of(disk), second), ERR_OK);
	assert_false(check_events(1));
	assert_true(extent().base > last);
	last = extent().base;
	restart();
	assert_int_equal(extent().base, last);
	assert_int_equal(fake_disk_file(disk, FIRST).size, 0);
	check_all_revisions();
}

static void a_history_ends_where_its_search_for_a_deletion_meets_damage(void **state)
{
	uint64_t last;
	size_t k = 0;

	(void)state;
	grow_to(150);
	last = extent().first_segment_last;
	while (k < KEYS && (model[last][k].value != 0 || model[last][k].changed == 0))
		k++;
	assert_true(k < KEYS);
	assert_int_equal(disk_unlink(fake_disk_of(disk), FIRST), ERR_OK);
	model[last][k].changed = 0;
	check_versions(last, k);
	assert_int_equal(extent().base, last);
}

static void a_lack_of_descriptors_drops_nothing(void **state)
{
	struct few_descriptors few = { 0 };
	struct window *again;

	(void)state;
	grow_to(150);
	restart();
	few_descriptors_begin(&few, fake_disk_of(disk));
	assert_int_equal(window_at(window(), 2).changes.size, 0);
	assert_int_equal(window_failed_reads(window()), 1);
	again = window_new(150);
	assert_int_equal(segment_files_load(&segments, owner, again), ERR_NO_RESOURCES);
	window_free(again);
	few_descriptors_end(&few);
	assert_int_equal(extent().base, 1);
	check_all_revisions();
	restart();
	assert_int_equal(extent().base, 1);
}

static void the_archive_survives_a_power_failure(void **state)
{
	(void)state;
	grow_to(150);
	assert_int_equal(window_files_sync(files), ERR_OK);
	fake_disk_after_power_cut(disk, &dice, 0);
	restart();
	assert_true(extent().base == 1 && extent().archive_bytes > 0);
	check_all_revisions();
}

static void segments_beyond_the_state_never_come_back(void **state)
{
	struct window *earlier = window_new(2);

	(void)state;
	grow_to(100);
	fake_disk_after_power_cut(disk, &dice, 1000);
	assert_true(fake_disk_file(disk, FIRST).size > 0);
	window_set_limit(earlier, MEMORY);
	assert_int_equal(segment_files_load(&segments, owner, earlier), ERR_OK);
	assert_int_equal(window_extent(earlier).base, 2);
	fake_disk_after_power_cut(disk, &dice, 0);
	assert_int_equal(fake_disk_file(disk, FIRST).size, 0);
	window_free(earlier);
}

static void only_committed_revisions_are_archived(void **state)
{
	struct buf steps = { 0 };

	(void)state;
	kv_put_step(&steps, key_of(0), key_of(0), (struct bytes){ 0 });
	drive_write(&d, (struct bytes){ 0 }, NULL, &steps, NULL);
	while (extent().bytes < MEMORY / 2)
		drive_command(&d, buf_bytes(&d.command), false);
	save_and_archive();
	assert_int_equal(extent().archive_bytes, 0);
	assert_false(window_wants_segment(window()));
	assert_int_equal(kv_commit(d.kv), ERR_OK);
	save_and_archive();
	assert_true(extent().recent_base > 100);
	buf_free(&steps);
}

static void the_window_may_shrink_while_a_segment_is_written(void **state)
{
	struct segment *s;

	(void)state;
	while (extent().bytes < MEMORY / 4)
		write_at(wall_of(extent().newest + 1));
	assert_int_equal(window_files_save(files, owner, window()), ERR_OK);
	s = write_segment();
	window_drop_below(window(), s->summary.last + 1);
	assert_int_equal(segment_files_adopt(&segments, s, window()), ERR_OK);
	assert_int_equal(extent().archive_bytes + fake_disk_file(disk, FIRST).size, 0);
	s = write_segment();
	window_drop_below(window(), s->summary.base + 2);
	assert_int_equal(segment_files_adopt(&segments, s, window()), ERR_OK);
	assert_true(extent().archive_bytes > 0 && extent().base == s->summary.base + 1);
	check_all_revisions();
}

static void a_time_finds_its_revision(void **state)
{
	(void)state;
	grow_to(201);
	assert_int_equal(window_revision_at(window(), wall_of(2) - 1), 0);
	for (uint64_t revision = 3; revision <= 201; revision += 2) {
		assert_int_equal(window_revision_at(window(), wall_of(revision)), revision);
		assert_int_equal(window_revision_at(window(), wall_of(revision) + 999), revision);
	}
	/* An idle cluster has an empty window, and its files are gone. */
	window_drop_older(window(), UINT64_MAX);
	save_and_archive();
	restart();
	assert_int_equal(window_revision_at(window(), wall_of(201) + 1), 201);
	grow_to(202);
	restart();
	assert_int_equal(window_revision_at(window(), wall_of(202) - 1), 201);
}

static void a_clock_that_is_set_back_makes_earlier_times_unknown(void **state)
{
	(void)state;
	grow_to(50);
	write_at(wall_of(50) - WINDOW_CLOCK_SLACK_MS);
	assert_int_equal(window_wall_ms(window(), 51), wall_of(50));
	assert_int_equal(window_timed_from(window()), 2);
	write_at(wall_of(50) - WINDOW_CLOCK_SLACK_MS - 1);
	/* The step lies in memory, then in the archive, and then in what a start has found. */
	for (int i = 0; i < 3; i++) {
		assert_int_equal(window_timed_from(window()), 52);
		assert_int_equal(window_wall_ms(window(), 51) + window_wall_ms(window(), 2), 0);
		assert_int_equal(window_revision_at(window(), wall_of(10)), 0);
		assert_int_equal(window_revision_at(window(), wall_of(50)), 52);
		if (i == 0)
			grow_to(150);
		else
			restart();
	}
	assert_true(extent().base == 1 && extent().recent_base > 52);
}

static void revisions_without_a_time_keep_the_first_format(void **state)
{
	(void)state;
	write_at(0);
	grow_to(5);
	assert_int_equal(wire_load_u32(fake_disk_file(disk, "window/0000000000000001").data), 1);
	assert_int_equal(wire_load_u32(fake_disk_file(disk, "window/0000000000000002").data), 2);
	restart();
	assert_true(extent().base == 1 && window_timed_from(window()) == 3);
}

static bool append_hex(void *arg, struct bytes more)
{
	for (size_t i = 0; i < more.size; i++)
		buf_printf(arg, "%02x", more.data[i]);
	return true;
}

static void a_segment_looks_as_ever(void **state)
{
	struct segment_draft draft = { .base = 1, .base_wall_ms = 3, .page_bytes = PAGE_BYTES };
	struct buf changes = { 0 }, text = { 0 };

	(void)state;
	window_change_put(
	    &changes, &(struct window_change){
			  .kind = WINDOW_DELETE, .key = bytes_text("k"), .old_record = bytes_text("r") });
	window_revision_put(&draft.revisions, &(struct window_revision){ 2, 4, buf_bytes(&changes), 5 });
	assert_int_equal(draft.revisions.size, WINDOW_REVISION_HEAD_BYTES + changes.size);
	segment_free(segment_write(&draft, owner, (struct segment_sink){ append_hex, &text }));
	assert_string_equal(buf_text(&text),
	    "020000000000000004000000000000000b00000001010000006b01000000720500000000000000010000006b02000000"
	    "0000000000000000010100000072010000006b0200000000000000000000000101000000720100000007000000000000"
	    "000800000000000000010000000000000003000000000000000200000000000000040000000000000005000000000000"
	    "0001000000000000000100000000000000ffffffffffffffff0108000000028000200101400030000000000000000200"
	    "0000000000000000000027000000405bfa68000000000000000004000000000000000500000000000000210000000100"
	    "00006b0200000000000000000000001700000078d1dade000000000000000021000000010000006b0200000000000000"
	    "000000001700000078d1dade0000000000000000df000000c83a2e2d");
	segment_draft_clear(&draft);
	buf_free(&changes);
	buf_free(&text);
}

static void archiving_never_costs_memory_or_revisions(void **state)
{
	/* A segment has two buffers, which have further fields in the sanitizers' builds. */
	const size_t unshipped_bytes = 2 * (sizeof(struct buf) - offsetof(struct buf, cap) - sizeof(size_t));
	struct window_extent before;
	struct segment *s;

	(void)state;
	window_set_limit(window(), 600);
	while (extent().newest < 20) {
		drive_put(&d, "k", "v");
		assert_null(write_segment());
	}
	/* The least that an operator can set. */
	window_set_limit(window(), (uint64_t)64 * 1024);
	while ((s = write_segment()) == NULL)
		drive_put(&d, "k", "v");
	before = extent();
	assert_int_equal(segment_files_adopt(&segments, s, window()), ERR_OK);
	assert_true(extent().base == before.base && extent().bytes - unshipped_bytes < before.bytes);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(archived_revisions_match_the_model),
		TEST(a_watch_skips_the_archived_revisions_that_do_not_concern_it),
		TEST(a_list_of_changes_skips_only_the_archived_revisions_that_do_not_concern_it),
		TEST(a_piece_of_a_watch_reads_only_so_many_pages),
		TEST(revisions_age_one_by_one_and_their_files_go),
		TEST(summaries_count_for_the_memory),
		TEST(damage_only_shortens_the_window),
		TEST(a_lack_of_descriptors_drops_nothing),
		TEST(the_archive_survives_a_power_failure),
		TEST(a_missing_segment_ends_the_window),
		TEST(a_history_ends_where_its_search_for_a_deletion_meets_damage),
		TEST(segments_beyond_the_state_never_come_back),
		TEST(only_committed_revisions_are_archived),
		TEST(the_window_may_shrink_while_a_segment_is_written),
		TEST(a_time_finds_its_revision),
		TEST(a_clock_that_is_set_back_makes_earlier_times_unknown),
		TEST(revisions_without_a_time_keep_the_first_format),
		TEST(archiving_never_costs_memory_or_revisions),
		TEST(a_segment_looks_as_ever),
	};

	return cmocka_run_group_tests_name("archive", tests, NULL, NULL);
}
