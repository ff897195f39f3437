/* The limits of watches, and answers that no honest node gives. The simulator checks their events. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
/* cmocka wants these before it. */
#include <cmocka.h>

#include "common/report/log.h"
#include "tests/common/replica_alone.h"
#include "worker/replica/base/context.h"
#include "worker/kv/history/window.h"

#define LIST "n1=n1:1, n2=n2:1, n3=n3:1"
#define LEADER 2
#define WATCHES 1100
#define PLENTY (1 << 24)
#define GROUP ((uint64_t)1 << 40)

static struct alone *a;
static size_t backlog;
static bool watches_full, watches_overdrawn;
/* By the id of the watch. */
static struct seen {
	uint64_t revision, events, requested; /* the last: the position of a requested mark */
	uint64_t shared, floor; /* as in its last answer */
	int64_t credit;
	enum err error;
} seen[WATCHES];
/* The group of new watches, and the bytes that it was charged. */
static uint64_t group, group_bytes;
static uint8_t watch_flags; /* of new watches */
static uint64_t begun_at; /* likewise */
static struct bytes credential; /* likewise */

static void note_answer(void *arg, uint32_t client, const struct ipc_answer *answer)
{
	struct reader r = reader_of(answer->result);
	struct seen *s = &seen[answer->id];
	struct kv_events piece;
	struct watch_event e;

	(void)arg;
	(void)client;
	assert_int_equal(s->error, ERR_OK);
	s->floor = answer->floor;
	if ((s->error = (enum err)answer->error) != ERR_OK)
		return;
	if (s->revision != 0 && group != 0) {
		assert_int_equal(answer->group, group);
		group_bytes += answer->result.size;
	} else if (s->revision != 0) {
		assert_true(s->credit > 0);
		s->credit -= (int64_t)answer->result.size;
	}
	assert_true(kv_events_get(&r, &piece));
	s->revision = piece.revision;
	s->shared = answer->shared;
	if (answer->requested)
		s->requested = piece.revision;
	while (kv_events_next(&piece, &e))
		s->events++;
}

static void say_backlog(void *arg, uint32_t client, struct unsent *out)
{
	(void)arg;
	(void)client;
	out->all = out->here = backlog;
	out->watches_full = watches_full;
	out->watches_overdrawn = watches_overdrawn;
}

/* One revision that puts the keys k0, k1 and so on. */
static void replicate_puts(int count, size_t value_bytes)
{
	static const uint8_t zeros[1 << 20];
	struct buf steps = { 0 }, txn = { 0 }, command = { 0 };
	char key[16];

	for (int i = 0; i < count; i++) {
		snprintf(key, sizeof(key), "k%d", i);
		kv_put_step(&steps, bytes_text(key), bytes_of(zeros, value_bytes), bytes_text(""));
	}
	kv_txn_put(&txn, &(struct kv_txn){ .steps = buf_bytes(&steps) });
	kv_command_put(&command, &(struct kv_command){ .txn = buf_bytes(&txn) });
	alone_append_one(a, LEADER, ENTRY_WRITE, blob_new(buf_bytes(&command)));
	buf_free(&steps);
	buf_free(&txn);
	buf_free(&command);
}

/* A follower at revision 10, with the floor at 5. */
static int setup(void **state)
{
	(void)state;
	a = alone_new(LIST);
	a->level_most = a->level_said = FEATURE_LEVEL_MOST;
	alone_kill(a);
	alone_form(a);
	alone_append(a, LEADER, 2, alone_view(a).last, 1);
	for (int i = 0; i < 9; i++)
		replicate_puts(1, 0);
	window_drop_below(kv_window(a->replica->kv), 6);
	a->replica->env.answer = note_answer;
	a->replica->env.unsent = say_backlog;
	backlog = group = group_bytes = begun_at = 0;
	watch_flags = WATCH_PUTS | WATCH_RESUMED;
	return 0;
}

static int teardown(void **state)
{
	(void)state;
	alone_free(a);
	return 0;
}

static void grant(uint64_t id, uint32_t bytes)
{
	seen[id].credit += bytes;
	replica_credit(a->replica, ALONE_CLIENT, id, bytes);
	alone_pass(a, 0);
}

/* Resumes a watch that names the same prefix `ranges` times. */
static void watch(uint64_t id, uint64_t since, const char *prefix, int ranges, uint32_t credit)
{
	struct ipc_request q = { .id = id, .kind = REQUEST_WATCH, .level = LEVEL_STALE, .time_ms = 5000 };
	struct buf keys = { 0 }, operation = { 0 };

	for (int i = 0; i < ranges; i++)
		kv_keys_put(&keys, &(struct kv_keys){ .scope = SCOPE_PREFIX, .key = bytes_text(prefix) });
	kv_watch_put(&operation,
	    &(struct kv_watch){
		.revision = since, .flags = watch_flags, .progress_ms = 200, .keys = buf_bytes(&keys) });
	q.operation = buf_bytes(&operation);
	q.group = group;
	q.begun_at = begun_at;
	q.credential = credential;
	seen[id] = (struct seen){ .revision = begun_at };
	replica_request(a->replica, ALONE_CLIENT, &q, a->now);
	grant(id, credit);
	buf_free(&keys);
	buf_free(&operation);
}

static void expect_seen(uint64_t id, uint64_t revision, uint64_t events)
{
	assert_int_equal(seen[id].error, ERR_OK);
	assert_int_equal(seen[id].revision, revision);
	assert_int_equal(seen[id].events, events);
}

static uint64_t returns(void)
{
	return a->replica->metrics->watch_returns_total->value;
}

static void w5_a_feed_that_is_too_costly_to_match_is_read_from_the_window(void **state)
{
	(void)state;
	for (uint64_t id = 1; id <= 12; id++)
		watch(id, 10, "k", KV_WATCH_RANGES_MAX, PLENTY);
	/* The feed has become too costly before this key. */
	watch(13, 10, "k999", 1, PLENTY);
	watch(14, 10, "unconcerned", 1, PLENTY);
	replicate_puts(1000, 0);
	assert_int_equal(returns(), 13);
	for (uint64_t id = 1; id <= 13; id++)
		expect_seen(id, 11, id <= 12 ? 1000 : 1);
}

static void a_stale_watch_needs_the_state_lane_only_for_the_past_and_behind_entries(void **state)
{
	(void)state;
	watch_flags = WATCH_PUTS;
	a->state_waits = true;
	watch(1, 0, "k", 1, PLENTY);
	watch(2, 4, "k", 1, PLENTY);
	expect_seen(1, 10, 0);
	expect_seen(2, 0, 0);
	assert_int_equal(replica_watch_revision(a->replica), 10);
	replicate_puts(1, 0);
	watch(3, 0, "k", 1, PLENTY);
	expect_seen(3, 0, 0);
	assert_int_equal(replica_watch_revision(a->replica), 0);
	a->state_waits = false;
	alone_pass(a, 0);
	expect_seen(1, 11, 1);
	expect_seen(3, 11, 0);
	assert_int_equal(replica_watch_revision(a->replica), 11);
}

static void a_watch_that_has_begun_gets_no_first_answer_and_what_it_has_missed(void **state)
{
	(void)state;
	watch_flags = WATCH_PUTS;
	begun_at = 10;
	watch(1, 0, "k", 1, PLENTY);
	assert_int_equal(seen[1].credit, PLENTY);
	replicate_puts(1, 0);
	watch(2, 0, "k", 1, PLENTY);
	expect_seen(1, 11, 1);
	expect_seen(2, 11, 1);
}

/* Lets an election timeout pass, in which the log may grow. The leader answers each question. */
static bool asks_for_an_index(bool grows)
{
	struct raft_message m;
	bool has_asked = false;

	for (int i = 0; i < 5; i++) {
		alone_clear(a);
		if (grows)
			replicate_puts(1, 0);
		alone_raft(a, &(struct raft_message){ .type = RAFT_HEARTBEAT, .from = LEADER, .term = 2 });
		alone_pass(a, 100);
		if (alone_sent_raft(a, RAFT_READ, &m) == 0)
			continue;
		has_asked = true;
		alone_raft(a, &(struct raft_message){ .type = RAFT_READ_ANSWER,
				  .from = LEADER,
				  .term = 2,
				  .read_answer = { m.read.start, m.read.number, alone_view(a).last.index } });
	}
	return has_asked;
}

static void a_follower_with_a_watch_keeps_the_leader_from_holding_entries_back(void **state)
{
	(void)state;
	assert_false(asks_for_an_index(true));
	watch(1, 10, "k", 1, PLENTY);
	/* A resumed watch has a question of its own. */
	asks_for_an_index(false);
	asks_for_an_index(false);
	assert_false(asks_for_an_index(false));
	assert_true(asks_for_an_index(true));
	assert_true(asks_for_an_index(true));
}

static void a_feed_serves_only_as_many_watches_as_it_can_afford(void **state)
{
	(void)state;
	/* They differ, so each needs a piece of its own. */
	for (uint64_t id = 1; id <= 7; id++)
		watch(id, 10, "k", KV_WATCH_RANGES_MAX - (int)id, PLENTY);
	replicate_puts(1000, 0);
	assert_in_range(returns(), 1, 6);
	for (uint64_t id = 1; id <= 7; id++)
		expect_seen(id, 11, 1000);
}

static size_t count_marked_watches(void)
{
	size_t count = 0;

	for (uint64_t id = 1; id < WATCHES; id++)
		count += seen[id].credit < PLENTY;
	return count;
}

static void a_sweep_of_many_watches_takes_several_turns(void **state)
{
	(void)state;
	for (uint64_t id = 1; id < WATCHES; id++) {
		watch(id, 10, "k", 1, PLENTY);
		alone_pass(a, 0);
	}
	assert_int_equal(count_marked_watches(), 0);
	a->now = instant_add(a->now, span_ms(200));
	replica_flush(a->replica, a->now);
	assert_in_range(count_marked_watches(), 1, WATCHES - 2);
	assert_true(instant_passed(replica_deadline(a->replica), a->now));
	replica_flush(a->replica, a->now);
	assert_int_equal(count_marked_watches(), WATCHES - 1);
}

static void records_that_the_feed_lacks_come_from_the_window(void **state)
{
	(void)state;
	replicate_puts(6, 1 << 20);
	watch(1, 11, "k", 1, PLENTY);
	replicate_puts(6, 1 << 20);
	assert_int_equal(returns(), 1);
	expect_seen(1, 12, 6);
}

static void watches_that_are_behind_leave_room_for_other_requests(void **state)
{
	(void)state;
	a->state_waits = true;
	for (uint64_t id = 1; id < WATCHES; id++)
		watch(id, 5, "k", 1, PLENTY);
	assert_int_equal(replica_view(a->replica).requests, 64);
	a->state_waits = false;
	alone_pass(a, 0);
	for (uint64_t id = 1; id < WATCHES; id++)
		expect_seen(id, 10, 5);
}

/* With so many ranges, a read ends after 100 changes. */
static void a_watch_that_is_behind_does_not_chase_changes_of_other_keys(void **state)
{
	(void)state;
	watch(1, 5, "other", KV_WATCH_RANGES_MAX, 0);
	watch(2, 5, "k100", KV_WATCH_RANGES_MAX, 0);
	for (int i = 0; i < 5; i++)
		replicate_puts(i == 3 ? 101 : 100, 0);
	grant(2, PLENTY);
	expect_seen(2, 14, 1);
	a->state_waits = true;
	grant(1, PLENTY);
	alone_state_turn(a);
	alone_pass(a, 200);
	expect_seen(1, 15, 0);
}

static void w5_a_watch_that_is_behind_skips_no_feed_that_was_not_matched(void **state)
{
	(void)state;
	for (uint64_t id = 1; id <= 12; id++)
		watch(id, 11, "k", KV_WATCH_RANGES_MAX, 0);
	watch(13, 5, "k999", KV_WATCH_RANGES_MAX, 0);
	replicate_puts(100, 0);
	replicate_puts(1000, 0);
	grant(13, PLENTY);
	expect_seen(13, 12, 1);
}

static void a_backed_up_http_worker_gets_small_events_at_most(void **state)
{
	(void)state;
	watch(1, 9, "k", 1, PLENTY);
	backlog = a->replica->o.result_bytes;
	replicate_puts(1, 0);
	expect_seen(1, 10, 1);
	backlog = 0;
	alone_pass(a, 100);
	expect_seen(1, 11, 2);
	watches_full = watches_overdrawn = true;
	replicate_puts(1, 0);
	alone_pass(a, 100);
	expect_seen(1, 11, 2);
	watches_overdrawn = false;
	alone_pass(a, 100);
	expect_seen(1, 12, 3);
	replicate_puts(1, 20000);
	alone_pass(a, 100);
	expect_seen(1, 12, 3);
	watches_full = false;
	alone_pass(a, 100);
	expect_seen(1, 13, 4);
}

static void a_progress_mark_leaves_credit_for_the_piece_that_is_being_read(void **state)
{
	(void)state;
	a->state_waits = true;
	watch(1, 5, "k", 1, 10);
	alone_pass(a, 200);
	a->state_waits = false;
	alone_pass(a, 0);
	expect_seen(1, 6, 1);
}

/* Answers the last question with this piece, less `cut` bytes at the end of the result. */
static void leader_tells(enum err e, struct kv_events piece, size_t cut)
{
	struct buf records = { 0 }, steps = { 0 }, result = { 0 }, frame = { 0 };
	struct peer_ask asked = { 0 };

	for (size_t i = 0; i < a->frame_count; i++) {
		struct reader r = reader_of(blob_bytes(a->frames[i].bytes));

		if (wire_get_u8(&r) == PEER_ASK)
			peer_ask_get(&r, &asked);
	}
	kv_events_put(&records, &piece);
	kv_step_result_put(
	    &steps, &(struct kv_step_result){ .kind = STEP_EVENTS, .records = buf_bytes(&records) });
	kv_result_put(&result, &(struct kv_result){ .revision = 10, .steps = buf_bytes(&steps) });
	wire_put_u8(&frame, PEER_TELL);
	peer_tell_put(&frame, &(struct peer_tell){ .start = a->replica->identity.start,
				  .number = asked.number,
				  .error = e,
				  .revision = 10,
				  .result = bytes_of(result.data, result.size - cut) });
	alone_receive(a, LEADER, &frame);
	buf_free(&records);
	buf_free(&steps);
	buf_free(&result);
}

static void a_malformed_piece_from_the_leader_ends_the_watch(void **state)
{
	const struct {
		struct kv_events piece;
		size_t cut;
	} wrong[] = { { { .revision = 0 }, 0 }, { { .revision = 2 }, 0 }, { { .revision = 5 }, 20 },
		{ { .revision = 5, .events = bytes_text("no event") }, 0 } };

	(void)state;
	for (size_t i = 0; i < countof(wrong); i++) {
		watch(1, 3, "k", 1, PLENTY);
		leader_tells(ERR_OK, wrong[i].piece, wrong[i].cut);
		assert_int_equal(seen[1].error, ERR_INTERNAL);
		assert_int_equal(seen[1].revision, 3);
	}
	watch(1, 3, "k", 1, PLENTY);
	leader_tells(ERR_OK, (struct kv_events){ .revision = 5 }, 0);
	expect_seen(1, 10, 5);
}

static void the_full_disk_of_a_former_leader_ends_no_watch(void **state)
{
	(void)state;
	watch(1, 3, "k", 1, PLENTY);
	leader_tells(ERR_FULL, (struct kv_events){ 0 }, 0);
	alone_pass(a, 100);
	leader_tells(ERR_OK, (struct kv_events){ .revision = 5 }, 0);
	expect_seen(1, 10, 5);
}

static void a_requested_mark_waits_for_the_events_and_for_credit(void **state)
{
	(void)state;
	watch(0, 10, "k", 1, 1);
	replicate_puts(1, 0);
	replicate_puts(2, 0);
	replica_mark(a->replica, ALONE_CLIENT, 0);
	grant(0, (uint32_t)(1 - seen[0].credit));
	assert_true(seen[0].events == 2 && seen[0].requested == 0);
	grant(0, PLENTY);
	assert_true(seen[0].events == 3 && seen[0].requested == 12);

	/* Nothing that it watches has changed, and nothing more is written. */
	watch(1, 12, "other", 1, PLENTY);
	replicate_puts(1, 0);
	replica_mark(a->replica, ALONE_CLIENT, 1);
	assert_int_equal(seen[1].requested, 13);
}

static void grant_group(uint32_t bytes)
{
	replica_credit(a->replica, ALONE_CLIENT, GROUP, bytes);
	alone_pass(a, 0);
}

static void a_thousand_watches_of_a_call_stay_live_while_it_has_credit(void **state)
{
	(void)state;
	group = GROUP;
	for (uint64_t id = 1; id <= 1000; id++)
		watch(id, 10, id == 1 ? "k" : "other", 1, 0);
	grant_group(256 * 1024);
	for (int i = 0; i < 20; i++)
		replicate_puts(5, 2000);
	expect_seen(1, 30, 100);
	assert_int_equal(returns(), 0);
}

static void watches_that_are_behind_read_no_more_than_their_group_has_and_take_turns(void **state)
{
	(void)state;
	for (int i = 0; i < 20; i++)
		replicate_puts(1, 1000);
	group = GROUP;
	for (uint64_t id = 1; id <= 100; id++)
		watch(id, 10, "k", 1, 0);
	for (uint64_t credit = 16000; seen[100].events == 0; credit += 16000) {
		grant_group(16000);
		/* Four read at a time, and the last event of each may be too much. */
		assert_in_range(group_bytes, credit, credit + 4 * 1200);
	}
	assert_in_range(seen[1].events, 1, 10);
	grant_group(PLENTY);
	for (uint64_t id = 1; id <= 100; id++)
		expect_seen(id, 30, 20);
}

static void a_mark_waits_for_the_credit_of_its_group(void **state)
{
	(void)state;
	group = GROUP;
	watch(1, 10, "k", 1, 0);
	watch(2, 10, "other", 1, 0);
	grant_group(1);
	replicate_puts(1, 0);
	replica_mark(a->replica, ALONE_CLIENT, 2);
	alone_pass(a, 0);
	assert_int_equal(seen[2].requested, 0);
	grant_group(1000);
	assert_int_equal(seen[2].requested, 11);
}

static void a_group_keeps_its_credit_until_it_is_cancelled(void **state)
{
	(void)state;
	group = GROUP;
	watch(1, 10, "k", 1, 0);
	grant_group(PLENTY);
	replica_cancel(a->replica, ALONE_CLIENT, 1);
	assert_int_equal(replica_view(a->replica).requests, 0);
	watch(2, 9, "k", 1, 0);
	expect_seen(2, 10, 1);
	replica_cancel(a->replica, ALONE_CLIENT, 2);
	replica_cancel(a->replica, ALONE_CLIENT, GROUP);
	watch(3, 9, "k", 1, 0);
	expect_seen(3, 9, 0);
}

static void equal_watches_share_a_piece_and_others_get_their_own(void **state)
{
	(void)state;
	for (uint64_t id = 1; id <= 3; id++)
		watch(id, 10, "k", 1, PLENTY);
	replicate_puts(2, 100);
	assert_int_equal(!seen[1].shared + !seen[2].shared + !seen[3].shared, 1);
	watch(4, 12, "k", 1, PLENTY);
	watch(5, 11, "k", 1, 1);
	watch(6, 11, "k0", 1, PLENTY);
	replicate_puts(2, 100);
	for (uint64_t id = 1; id <= 3; id++)
		expect_seen(id, 12, 4);
	expect_seen(4, 12, 0);
	expect_seen(5, 11, 1);
	expect_seen(6, 12, 1);
}

static void equal_watches_that_are_behind_take_the_piece_of_one_read(void **state)
{
	(void)state;
	watch(1, 5, "k", 1, 0);
	watch(2, 5, "k", 1, 0);
	watch(3, 7, "k", 1, 0);
	watch(4, 5, "k1", 1, 0);
	watch(5, 5, "k", 1, 0);
	watch(6, 5, "k", 1, 0);
	grant(1, PLENTY);
	a->state_waits = true;
	for (uint64_t id = 2; id <= 4; id++)
		grant(id, PLENTY);
	grant(5, 10);
	expect_seen(2, 10, 5);
	expect_seen(3, 10, 3);
	expect_seen(4, 5, 0);
	expect_seen(5, 5, 0);
	/* A piece that nobody uses does not stay. */
	alone_pass(a, 100);
	alone_pass(a, 100);
	grant(6, PLENTY);
	expect_seen(6, 5, 0);
	a->state_waits = false;
	replicate_puts(1, 0);
	expect_seen(2, 11, 6);
	expect_seen(6, 11, 6);
}

static void a_cached_piece_does_not_bring_back_what_was_compacted(void **state)
{
	(void)state;
	watch(1, 5, "k", 1, 0);
	watch(2, 5, "k", 1, 0);
	grant(1, PLENTY);
	a->state_waits = true;
	a->replica->meta.compacted = 8;
	grant(2, PLENTY);
	expect_seen(2, 5, 0);
	a->state_waits = false;
}

static void switch_access_on(struct bytes digest_of_root)
{
	struct buf root = { 0 };

	kv_principal_put(&root, &(struct kv_principal){ .admin = 1, .digest = digest_of_root });
	alone_replicate(a, LEADER,
	    &(struct kv_step){ STEP_PUT_PRINCIPAL, bytes_text("root"), .value = buf_bytes(&root) });
	alone_replicate(a, LEADER, &(struct kv_step){ STEP_SET_ACCESS, .flags = KV_EXTENDED, .number = 1 });
	buf_free(&root);
}

static void add_reader(struct bytes digest)
{
	struct buf grants = { 0 }, reader = { 0 };

	kv_grant_put(&grants, &(struct kv_grant){ REALM_KEYS, RIGHT_READ, .prefix = bytes_text("k") });
	kv_principal_put(&reader, &(struct kv_principal){ .digest = digest, .grants = buf_bytes(&grants) });
	alone_replicate(a, LEADER,
	    &(struct kv_step){ STEP_PUT_PRINCIPAL, bytes_text("reader"), .value = buf_bytes(&reader) });
	buf_free(&grants);
	buf_free(&reader);
}

static void give_read_index(void)
{
	alone_raft(
	    a, &(struct raft_message){ .type = RAFT_READ_ANSWER,
		   .from = LEADER,
		   .term = 2,
		   .read_answer = { a->replica->identity.start, alone_asked(a), alone_view(a).last.index } });
	alone_pass(a, 0);
}

static void a_cached_piece_is_not_for_a_watch_that_has_lost_its_grant(void **state)
{
	static const uint8_t token[1 + KV_DIGEST_BYTES] = { CREDENTIAL_TOKEN, 'r' };
	static const uint8_t digest_of_root[KV_DIGEST_BYTES] = { 'a' };

	(void)state;
	credential = bytes_of(token, sizeof(token));
	watch(1, 5, "k", 1, 0);
	credential = bytes_text("");
	watch(2, 5, "k", 1, 0);
	/* An admin's piece would show the authors, and so not fit the second watch anyway. */
	add_reader(bytes_of(token + 1, KV_DIGEST_BYTES));
	switch_access_on(bytes_of(digest_of_root, sizeof(digest_of_root)));
	/* The read that would end the second watch gets no index in time. */
	for (int64_t ms = 0; ms < span_to_ms(a->replica->o.request) + 2000; ms += 100) {
		alone_append(a, LEADER, 2, alone_view(a).last, 0);
		alone_pass(a, 100);
	}
	give_read_index();
	grant(1, PLENTY);
	assert_int_equal(seen[1].events, 5);
	grant(2, PLENTY);
	give_read_index();
	assert_int_equal(seen[2].events, 0);
	assert_int_equal(seen[2].error, ERR_UNAUTHENTICATED);
}

static size_t verdicts;

bool __real_gate_permits_watch(struct replica *r, struct bytes shown, const struct kv_watch *wants);
bool __wrap_gate_permits_watch(struct replica *r, struct bytes shown, const struct kv_watch *wants);

bool __wrap_gate_permits_watch(struct replica *r, struct bytes shown, const struct kv_watch *wants)
{
	verdicts++;
	return __real_gate_permits_watch(r, shown, wants);
}

static void a_change_of_a_principal_costs_nothing_for_the_watches_of_others(void **state)
{
	static const uint8_t reader[1 + KV_DIGEST_BYTES] = { CREDENTIAL_TOKEN, 'r' };
	static const uint8_t root[1 + KV_DIGEST_BYTES] = { CREDENTIAL_TOKEN, 'a' };

	(void)state;
	add_reader(bytes_of(reader + 1, KV_DIGEST_BYTES));
	switch_access_on(bytes_of(root + 1, KV_DIGEST_BYTES));
	for (uint64_t id = 1; id <= 100; id++) {
		credential = bytes_of(id == 1 ? reader : root, sizeof(root));
		watch(id, 10, "k", 1, PLENTY);
	}
	give_read_index();
	verdicts = 0;
	alone_replicate(a, LEADER, &(struct kv_step){ STEP_PUT_ROLE, .key = bytes_text("staff") });
	assert_int_equal(verdicts, 0);
	add_reader(bytes_of(reader + 1, KV_DIGEST_BYTES));
	assert_int_equal(verdicts, 1);
}

static void replicate_compaction(uint64_t revision)
{
	alone_replicate(
	    a, LEADER, &(struct kv_step){ .kind = STEP_COMPACT, .flags = KV_REVISION, .revision = revision });
}

/* The state lane has the compaction in its queue when the watch makes its read. */
static void watch_during_compaction(uint64_t since, uint64_t compacted)
{
	a->state_waits = true;
	replicate_compaction(compacted);
	watch(1, since, "k", 1, PLENTY);
	assert_int_equal(a->replica->meta.compacted, 0);
	a->state_waits = false;
	alone_pass(a, 0);
	assert_int_equal(a->replica->meta.compacted, compacted);
}

static void a_watch_that_opens_during_a_compaction_gets_its_revision(void **state)
{
	(void)state;
	watch_flags = WATCH_PUTS | WATCH_AT_COMPACTION;
	watch_during_compaction(7, 8);
	expect_seen(1, 10, 3);
}

static void a_watch_that_catches_up_during_a_compaction_gets_its_revision(void **state)
{
	(void)state;
	watch_flags |= WATCH_AT_COMPACTION;
	watch_during_compaction(7, 8);
	expect_seen(1, 10, 3);
}

static void a_watch_from_before_a_compaction_ends_without_asking_others(void **state)
{
	(void)state;
	watch_flags |= WATCH_AT_COMPACTION;
	alone_clear(a);
	watch_during_compaction(6, 8);
	assert_int_equal(seen[1].error, ERR_COMPACTED);
	assert_int_equal(seen[1].floor, 8);
	assert_int_equal(alone_sent(a, PEER_ASK), 0);
}

/* The leader may have revoked the grant of the second watch before that revision. */
static void a_piece_from_beyond_this_nodes_revision_is_only_for_the_watch_that_asked(void **state)
{
	struct buf event = { 0 };

	(void)state;
	watch(1, 3, "k", 1, PLENTY);
	watch(2, 3, "k", 1, 0);
	kv_event_put(&event, &(struct kv_event){ .number = 1 });
	kv_record_put(&event, &(struct kv_record){ .key = bytes_text("k"), .modify = 11, .version = 1 });
	leader_tells(ERR_OK, (struct kv_events){ .revision = 11, .events = buf_bytes(&event) }, 0);
	buf_free(&event);
	expect_seen(1, 11, 1);
	grant(2, PLENTY);
	expect_seen(2, 3, 0);
}

/* Time passes with heartbeats of a leader that knows this node to have `acknowledged`. */
static void hear_leader(int seconds, uint64_t acknowledged)
{
	for (int i = 0; i < 4 * seconds; i++) {
		alone_clear(a);
		alone_raft(a, &(struct raft_message){ .type = RAFT_HEARTBEAT,
				  .from = LEADER,
				  .term = 2,
				  .heartbeat.commit = acknowledged });
		alone_pass(a, 250);
	}
}

static void expect_stuck(bool is_stuck)
{
	assert_int_equal(seen[1].error, is_stuck ? ERR_NO_LEADER : ERR_OK);
	assert_int_equal(replica_standing(a->replica).stuck, is_stuck);
	assert_false(replica_standing(a->replica).leaderless);
}

static void a_node_that_applies_nothing_ends_its_watches_until_it_does(void **state)
{
	(void)state;
	watch(1, 10, "k", 1, PLENTY);
	a->state_waits = true;
	replicate_puts(1, 0);
	hear_leader(9, alone_view(a).commit);
	expect_stuck(false);
	hear_leader(2, alone_view(a).commit);
	expect_stuck(true);
	a->state_waits = false;
	hear_leader(1, alone_view(a).commit);
	watch(1, 10, "k", 1, PLENTY);
	expect_stuck(false);
}

static void a_node_that_its_leader_does_not_hear_ends_its_watches(void **state)
{
	uint64_t acknowledged = alone_view(a).commit;

	(void)state;
	watch(1, 10, "k", 1, PLENTY);
	for (int i = 0; i < 11; i++) {
		replicate_puts(1, 0);
		hear_leader(1, acknowledged);
	}
	expect_stuck(true);
}

static void an_idle_node_is_stuck_only_if_it_cannot_reach_its_leader(void **state)
{
	(void)state;
	watch(1, 10, "k", 1, PLENTY);
	hear_leader(30, alone_view(a).commit);
	expect_stuck(false);
	replica_on_unreachable(a->replica, LEADER, a->now);
	hear_leader(11, alone_view(a).commit);
	expect_stuck(true);
}

static void a_node_that_catches_up_or_waits_for_an_image_is_not_stuck(void **state)
{
	struct raft_message probe = { .type = RAFT_APPEND, .from = LEADER, .term = 2 };

	(void)state;
	watch(1, 10, "k", 1, PLENTY);
	for (uint64_t index = 1; index < 5; index++)
		hear_leader(8, index);
	probe.append = (struct raft_append){ .prev_index = 1000, .prev_term = 2, .commit = 1000 };
	alone_raft(a, &probe);
	hear_leader(30, 4);
	expect_stuck(false);
}

static void a_malformed_watch_is_refused(void **state)
{
	(void)state;
	watch(1, 10, "k", 0, PLENTY);
	watch(2, 10, "k", KV_WATCH_RANGES_MAX + 1, PLENTY);
	watch(3, 0, "k", 1, PLENTY);
	for (int id = 1; id <= 3; id++)
		assert_int_equal(seen[id].error, ERR_BAD_REQUEST);
}

static void metrics_show_a_slow_watch_until_it_is_gone(void **state)
{
	const struct metrics *m = a->replica->metrics;

	(void)state;
	watch(1, 10, "k", 1, PLENTY);
	watch(2, 10, "k", 1, 1);
	for (int i = 0; i < 4; i++)
		replicate_puts(1, 0);
	alone_pass(a, 100);
	assert_int_equal(m->watches->value, 2);
	assert_int_equal(m->watch_events_total->value, 5);
	assert_int_equal(m->watch_lag_revisions->value, 3);
	assert_int_equal(returns(), 1);
	replica_forget(a->replica, ALONE_CLIENT);
	alone_pass(a, 100);
	assert_int_equal(m->watches->value, 0);
	assert_int_equal(m->watch_lag_revisions->value, 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(
		    w5_a_feed_that_is_too_costly_to_match_is_read_from_the_window, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    a_feed_serves_only_as_many_watches_as_it_can_afford, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    records_that_the_feed_lacks_come_from_the_window, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    watches_that_are_behind_leave_room_for_other_requests, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    a_watch_that_is_behind_does_not_chase_changes_of_other_keys, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    w5_a_watch_that_is_behind_skips_no_feed_that_was_not_matched, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    a_backed_up_http_worker_gets_small_events_at_most, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    a_progress_mark_leaves_credit_for_the_piece_that_is_being_read, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    a_malformed_piece_from_the_leader_ends_the_watch, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    the_full_disk_of_a_former_leader_ends_no_watch, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    a_requested_mark_waits_for_the_events_and_for_credit, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    a_watch_that_opens_during_a_compaction_gets_its_revision, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    a_watch_that_catches_up_during_a_compaction_gets_its_revision, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    a_watch_from_before_a_compaction_ends_without_asking_others, setup, teardown),
		cmocka_unit_test_setup_teardown(a_sweep_of_many_watches_takes_several_turns, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    a_thousand_watches_of_a_call_stay_live_while_it_has_credit, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    watches_that_are_behind_read_no_more_than_their_group_has_and_take_turns, setup,
		    teardown),
		cmocka_unit_test_setup_teardown(a_mark_waits_for_the_credit_of_its_group, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    a_group_keeps_its_credit_until_it_is_cancelled, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    equal_watches_share_a_piece_and_others_get_their_own, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    equal_watches_that_are_behind_take_the_piece_of_one_read, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    a_cached_piece_does_not_bring_back_what_was_compacted, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    a_cached_piece_is_not_for_a_watch_that_has_lost_its_grant, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    a_change_of_a_principal_costs_nothing_for_the_watches_of_others, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    a_piece_from_beyond_this_nodes_revision_is_only_for_the_watch_that_asked, setup,
		    teardown),
		cmocka_unit_test_setup_teardown(
		    a_follower_with_a_watch_keeps_the_leader_from_holding_entries_back, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    a_stale_watch_needs_the_state_lane_only_for_the_past_and_behind_entries, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    a_watch_that_has_begun_gets_no_first_answer_and_what_it_has_missed, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    a_node_that_applies_nothing_ends_its_watches_until_it_does, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    a_node_that_its_leader_does_not_hear_ends_its_watches, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    an_idle_node_is_stuck_only_if_it_cannot_reach_its_leader, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    a_node_that_catches_up_or_waits_for_an_image_is_not_stuck, setup, teardown),
		cmocka_unit_test_setup_teardown(a_malformed_watch_is_refused, setup, teardown),
		cmocka_unit_test_setup_teardown(metrics_show_a_slow_watch_until_it_is_gone, setup, teardown),
	};

	log_set_level(LOG_LEVEL_ERROR);
	return cmocka_run_group_tests_name("watch", tests, NULL, NULL);
}
