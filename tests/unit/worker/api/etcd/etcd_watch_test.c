#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "tests/common/fake_call.h"
#include "worker/api/etcd/keys/watch_events.h"

/* The stream of watches. The test is the client and the consensus worker. */

static struct fake_call *f;

static int open_stream(void **state)
{
	f = fake_call_new("/etcdserverpb.Watch/Watch");
	fake_call_begin(f, *state, bytes_text(""));
	return 0;
}

static int close_stream(void **state)
{
	(void)state;
	fake_call_free(f);
	return 0;
}

/* --- the client --- */

static void send_request(const Etcd__WatchRequest *q)
{
	struct call framed = { 0 };

	grpc_put_message(&framed, &q->base);
	fake_call_ops(f)->input(&f->call, buf_bytes(&framed.out), false);
	buf_free(&framed.out);
}

static void send_create(Etcd__WatchCreateRequest create)
{
	Etcd__WatchRequest q = ETCD__WATCH_REQUEST__INIT;

	create.base.descriptor = &etcd__watch_create_request__descriptor;
	q.request_case = ETCD__WATCH_REQUEST__REQUEST_CREATE;
	q.create = &create;
	send_request(&q);
}

#define CREATE(...) send_create((Etcd__WatchCreateRequest){ __VA_ARGS__ })
#define TEXT(text) proto_data(bytes_text(text))

static void send_cancel(int64_t id)
{
	Etcd__WatchCancelRequest cancel = ETCD__WATCH_CANCEL_REQUEST__INIT;
	Etcd__WatchRequest q = ETCD__WATCH_REQUEST__INIT;

	cancel.watch_id = id;
	q.request_case = ETCD__WATCH_REQUEST__REQUEST_CANCEL;
	q.cancel = &cancel;
	send_request(&q);
}

static void send_progress_request(void)
{
	fake_call_ops(f)->input(&f->call, bytes_of("\0\0\0\0\2\x1a\0", 7), false);
}

static void describe_response(const Etcd__WatchResponse *r, struct buf *to)
{
	assert_true(r->header->cluster_id == 1 && r->header->member_id == 2 && r->header->raft_term == 3);
	buf_printf(to, "[%d@%d%s%s%s", (int)r->watch_id, (int)r->header->revision,
	    r->created ? " created" : "", r->canceled ? " canceled" : "", r->fragment ? " fragment" : "");
	if (r->compact_revision != 0)
		buf_printf(to, " compacted=%d", (int)r->compact_revision);
	if (r->cancel_reason[0] != '\0')
		buf_printf(to, " %s", r->cancel_reason);
	for (size_t i = 0; i < r->n_events; i++)
		buf_printf(to, " %s%d%s", r->events[i]->type == ETCD__EVENT_TYPE__PUT ? "put" : "delete",
		    (int)r->events[i]->kv->mod_revision, r->events[i]->prev_kv != NULL ? "+previous" : "");
	buf_append_text(to, "]");
}

/* Takes the responses since the last time. Each is written as [ID@REVISION ...]. */
static void expect_responses(const char *wanted)
{
	struct bytes rest = buf_bytes(&f->call.out), message;
	struct proto_memory memory = { 0 };
	struct buf text = { 0 };

	while (grpc_read_message(&f->call, &rest, SIZE_MAX, &message))
		describe_response(proto_unpack(&memory, &etcd__watch_response__descriptor, message), &text);
	assert_string_equal(buf_text(&text), wanted);
	assert_int_equal(rest.size, 0);
	buf_clear(&f->call.out);
	proto_memory_free(&memory);
	buf_free(&text);
}

static void expect_status(enum grpc_code code, const char *text)
{
	assert_int_equal(f->call.state, CALL_FINISHED);
	assert_int_equal(((struct grpc_call *)f->call.data)->code, code);
	assert_non_null(strstr(buf_text(grpc_why(&f->call)), text));
}

/* --- the consensus worker --- */

static struct buf events;

static struct kv_watch wanted_by(size_t flight)
{
	struct reader r = reader_of(buf_bytes(&f->flights[flight].operation));
	struct kv_watch w;

	assert_true(kv_watch_get(&r, &w));
	return w;
}

/* For the next piece. A size of 0 makes a deletion, which has the previous record. */
static void add_event(uint64_t revision, uint32_t number, size_t size)
{
	static const uint8_t zeros[KV_VALUE_BYTES_MAX];

	kv_event_put(&events, &(struct kv_event){ number, size == 0 });
	kv_record_put(&events,
	    &(struct kv_record){ .modify = revision, .version = size > 0, .value = bytes_of(zeros, size) });
	if (size == 0)
		kv_record_put(&events, &(struct kv_record){ .modify = 2, .version = 1 });
}

static void give(size_t flight, uint64_t position, uint32_t part, struct ipc_answer a)
{
	struct buf encoded = { 0 };

	kv_events_put(&encoded, &(struct kv_events){ position, part, buf_bytes(&events) });
	a.more = 1;
	a.result = buf_bytes(&encoded);
	fake_call_answer(f, flight, &a);
	buf_free(&encoded);
	buf_free(&events);
}

static void give_piece(size_t flight, uint64_t position, uint64_t present)
{
	give(flight, position, 0, (struct ipc_answer){ .revision = present });
}

static void give_mark(size_t flight, uint64_t position, uint64_t present)
{
	assert_int_equal(f->flights[flight].marks--, 1);
	give(flight, position, 0, (struct ipc_answer){ .revision = present, .requested = 1 });
}

static void give_error(size_t flight, enum err e, uint64_t floor)
{
	fake_call_answer(
	    f, flight, &(struct ipc_answer){ .error = (uint16_t)e, .revision = 9, .floor = floor });
}

static void open_at_5(size_t count)
{
	for (size_t i = 0; i < count; i++) {
		CREATE(.key = TEXT("a"));
		give_piece(i, 5, 5);
	}
	buf_clear(&f->call.out);
}

/* --- cases --- */

static void watches_are_created_in_the_order_of_their_requests(void **state)
{
	(void)state;
	CREATE(.key = TEXT("a"), .watch_id = 1);
	CREATE(.key = TEXT("b"), .range_end = TEXT("a"));
	CREATE(.key = TEXT("a"), .watch_id = 1);
	CREATE(.key = TEXT("a"));
	CREATE(.key = TEXT("a"), .start_revision = 3);
	send_cancel(0);
	send_cancel(77);
	assert_true(f->count == 1 && f->call.input_waits);
	give_piece(0, 5, 5);
	give_piece(1, 5, 6);
	give_piece(2, 2, 6);
	expect_responses("[1@5 created][-1@5 created canceled mvcc: watcher range is empty]"
			 "[-1@5 created canceled mvcc: duplicate watch ID provided on the WatchStream]"
			 "[0@5 created][2@6 created][0@6 canceled]");
	assert_true(!f->flights[1].open && !f->call.input_waits && f->call.held == 0);
}

static void the_later_watches_of_a_series_wait_for_no_answer(void **state)
{
	(void)state;
	f->watch_revision = 7;
	open_at_5(3);
	CREATE(.key = TEXT("a"));
	CREATE(.key = TEXT("a"), .start_revision = 3, .watch_id = 9);
	CREATE(.key = TEXT("a"), .start_revision = 1);
	expect_responses("[3@7 created][9@7 created]");
	give_piece(5, 1, 7);
	give_error(4, ERR_COMPACTED, 6);
	expect_responses("[4@7 created][9@0 canceled compacted=6]");
}

static void a_pause_or_a_cancellation_ends_a_series(void **state)
{
	(void)state;
	f->watch_revision = 7;
	open_at_5(3);
	f->now = instant_add(f->now, span_ms(OPERATION_DEFERRED_MS));
	for (size_t flight = 3; flight < 6; flight++) {
		CREATE(.key = TEXT("a"));
		give_piece(flight, 5, 5);
	}
	send_cancel(0);
	CREATE(.key = TEXT("a"));
	expect_responses("[3@5 created][4@5 created][5@5 created][0@5 canceled]");
}

static void with_a_leader_a_watch_from_now_waits_even_in_a_series(void **state)
{
	(void)state;
	f->watch_revision = 7;
	open_at_5(3);
	CREATE(.key = TEXT("a"), .start_revision = 3);
	CREATE(.key = TEXT("a"));
	expect_responses("[3@7 created]");
	assert_int_equal(f->flights[4].level, LEVEL_LINEARIZABLE);
}

static void a_request_becomes_a_position_and_filters(void **state)
{
	int32_t filters[] = { 9, ETCD__FILTER__NOPUT };
	struct reader r;
	struct kv_keys keys;

	(void)state;
	CREATE(.range_end = proto_data(bytes_of("", 1)), .start_revision = 1, .progress_notify = true);
	r = reader_of(wanted_by(0).keys);
	assert_true(kv_keys_get(&r, &keys) && keys.scope == SCOPE_INTERVAL && keys.key.size == 1 &&
		    keys.to.size == 0);
	assert_true(wanted_by(0).revision == 1 && wanted_by(0).progress_ms == 5000);
	assert_int_equal(wanted_by(0).flags, WATCH_PUTS | WATCH_DELETES | WATCH_AT_COMPACTION);
	assert_int_equal(f->flights[0].level, LEVEL_STALE);
	give_piece(0, 1, 5);
	CREATE(.start_revision = 4, .prev_kv = true, .n_filters = 2, .filters = filters);
	assert_int_equal(wanted_by(1).revision, 3);
	assert_int_equal(wanted_by(1).flags, WATCH_DELETES | WATCH_PREVIOUS | WATCH_AT_COMPACTION);
	give_piece(1, 3, 5);
	CREATE(.start_revision = -1);
	expect_responses("[0@5 created][1@5 created]"
			 "[-1@5 created canceled etcdserver: mvcc: required revision has been compacted]");
}

static void a_response_has_whole_revisions(void **state)
{
	(void)state;
	open_at_5(2);
	add_event(6, 1, 1);
	add_event(7, 1, 1);
	give(0, 6, 1, (struct ipc_answer){ .revision = 9 });
	add_event(7, 2, 0);
	give(0, 6, 2, (struct ipc_answer){ .revision = 9 });
	add_event(8, 1, 1);
	give_piece(1, 9, 9);
	expect_responses("[0@6 put6][1@9 put8]");
	assert_true(f->call.held > 0);
	add_event(7, 3, 1);
	add_event(8, 1, 1);
	give_piece(0, 9, 9);
	expect_responses("[0@9 put7 delete7+previous put7 put8]");
	assert_int_equal(f->call.held, 0);
}

static void fragments_come_together_and_only_on_request(void **state)
{
	(void)state;
	open_at_5(1);
	CREATE(.fragment = true);
	give_piece(1, 5, 5);
	for (uint32_t n = 1; n <= 5; n++)
		for (size_t flight = 0; flight < 2; flight++) {
			add_event(6, n, WATCH_FRAGMENT_BYTES / 2 - 100);
			give(flight, n < 5 ? 5 : 6, n < 5 ? n : 0, (struct ipc_answer){ .revision = 6 });
		}
	expect_responses("[1@5 created][0@6 put6 put6 put6 put6 put6]"
			 "[1@6 fragment put6 put6][1@6 fragment put6 put6][1@6 put6]");
}

static void give_shared_put(size_t flight, uint64_t revision, uint32_t number, uint64_t shared)
{
	add_event(revision, number, 1);
	give(flight, revision, 0, (struct ipc_answer){ .revision = revision, .shared = shared });
}

static void a_shared_piece_goes_to_each_watch_with_its_id_and_behind_what_it_holds(void **state)
{
	(void)state;
	open_at_5(2);
	give_shared_put(1, 6, 1, 1);
	give_shared_put(0, 6, 1, 1);
	expect_responses("[1@6 put6][0@6 put6]");
	/* It takes the slot of the first. */
	give_shared_put(0, 7, 1, 1 + IPC_SHARED_SLOTS);
	expect_responses("[0@7 put7]");
	add_event(8, 1, 0);
	give(0, 7, 1, (struct ipc_answer){ .revision = 8 });
	give_shared_put(0, 8, 2, 2);
	expect_responses("[0@8 delete8+previous put8]");
	shared_pieces_free(&f->env.shared_pieces);
}

static void a_revision_that_does_not_fit_ends_the_stream(void **state)
{
	(void)state;
	open_at_5(1);
	f->env.held_max = 1000;
	add_event(6, 1, 1000);
	give(0, 5, 1, (struct ipc_answer){ .revision = 6 });
	expect_status(GRPC_RESOURCE_EXHAUSTED, "1000 bytes");
}

static void progress_waits_for_every_watch(void **state)
{
	(void)state;
	send_progress_request();
	open_at_5(2);
	send_progress_request();
	give_mark(0, 9, 9);
	give_piece(1, 6, 9); /* a periodic mark of a watch that is behind */
	add_event(8, 1, 1);
	give_piece(1, 9, 9);
	expect_responses("[1@9 put8]");
	send_progress_request();
	give_mark(1, 9, 9);
	expect_responses("[-1@9]");

	/* The second request needs marks of its own. A cancelled watch needs none. */
	give_mark(0, 10, 10);
	send_cancel(1);
	expect_responses("[1@10 canceled][-1@10]");
}

static void progress_is_not_below_an_event(void **state)
{
	(void)state;
	open_at_5(2);
	send_progress_request();
	give_mark(0, 5, 5);
	add_event(7, 1, 1);
	give_piece(0, 7, 7);
	give_mark(1, 5, 5);
	expect_responses("[0@7 put7]");
	fake_call_ops(f)->tick(&f->call);
	give_mark(0, 7, 7);
	give_mark(1, 7, 7);
	expect_responses("[-1@7]");
	fake_call_ops(f)->tick(&f->call);
	assert_int_equal(f->flights[0].marks, 0);
}

static void progress_is_never_in_the_future(void **state)
{
	(void)state;
	CREATE(.start_revision = 8, .progress_notify = true);
	give_piece(0, 7, 5);
	give_piece(0, 7, 6);
	send_progress_request();
	give_mark(0, 7, 6);
	expect_responses("[0@5 created]");
	give_piece(0, 7, 7);
	send_progress_request();
	give_mark(0, 7, 7);
	expect_responses("[0@7][-1@7]");
}

static void a_compacted_watch_learns_where_it_can_start(void **state)
{
	(void)state;
	CREATE(.start_revision = 3);
	give_error(0, ERR_COMPACTED, 6);
	CREATE(.start_revision = 6);
	give_error(1, ERR_COMPACTED, 6);
	CREATE(.start_revision = 7);
	give_piece(2, 6, 9);
	give_error(2, ERR_COMPACTED, 9);
	expect_responses("[0@9 created][0@0 canceled compacted=6][1@9 created][1@0 canceled compacted=7]"
			 "[2@9 created][2@0 canceled compacted=9]");
}

/* As after a quarantine, or in another cluster. */
static void a_watch_that_ends_above_the_floor_is_not_told_to_skip_a_revision(void **state)
{
	(void)state;
	open_at_5(2);
	give_error(0, ERR_COMPACTED, 5);
	give_error(1, ERR_OTHER_CLUSTER, 0);
	CREATE(.key = TEXT("a"));
	give_error(2, ERR_OTHER_CLUSTER, 0);
	expect_responses("[0@0 canceled compacted=6][1@0 canceled compacted=6]"
			 "[2@9 created][2@0 canceled compacted=1]");
}

static void a_start_at_1_lies_before_a_compaction_at_2(void **state)
{
	(void)state;
	CREATE(.start_revision = 1);
	give(0, 1, 0, (struct ipc_answer){ .revision = 9, .floor = 1 });
	CREATE(.start_revision = 2);
	give(1, 1, 0, (struct ipc_answer){ .revision = 9, .floor = 2 });
	CREATE(.start_revision = 1);
	give(2, 1, 0, (struct ipc_answer){ .revision = 9, .floor = 2 });
	expect_responses("[0@9 created][1@9 created][2@9 created][2@0 canceled compacted=2]");
	assert_false(f->flights[2].open);
}

/* As on the JSON gateway, where the body is complete before the stream begins. */
static void fail_the_only_watch(enum err error)
{
	CREATE(.start_revision = 3);
	fake_call_ops(f)->input(&f->call, bytes_text(""), true);
	give(0, 0, 0, (struct ipc_answer){ .error = error, .revision = 3, .floor = 3 });
}

static void a_stream_without_further_requests_ends_with_its_compacted_watch(void **state)
{
	(void)state;
	fail_the_only_watch(ERR_COMPACTED);
	expect_responses("[0@3 created][0@0 canceled compacted=4]");
	expect_status(GRPC_OK, "");
}

static void a_stream_without_further_requests_ends_with_its_refused_watch(void **state)
{
	(void)state;
	fail_the_only_watch(ERR_FORBIDDEN);
	expect_status(GRPC_OK, "");
}

static void a_denial_ends_one_watch_and_a_lost_leader_all(void **state)
{
	(void)state;
	open_at_5(2);
	assert_int_equal(f->flights[0].level, LEVEL_LINEARIZABLE);
	CREATE(.key = TEXT("z"));
	give_error(2, ERR_FORBIDDEN, 0);
	give_error(0, ERR_UNAUTHENTICATED, 0);
	expect_responses(
	    "[-1@9 created canceled rpc error: code = PermissionDenied desc = etcdserver: permission denied]"
	    "[0@9 canceled rpc error: code = Unauthenticated desc = etcdserver: invalid auth token]");
	f->env.node.leaderless = true;
	give_error(1, ERR_NO_LEADER, 0);
	expect_status(GRPC_UNAVAILABLE, "etcdserver: no leader");
}

static void the_end_of_a_login_ends_the_stream_of_an_open_watch_only(void **state)
{
	(void)state;
	f->by_login = true;
	open_at_5(1);
	CREATE(.key = TEXT("z"));
	give_error(1, ERR_UNAUTHENTICATED, 0);
	expect_responses("[-1@9 created canceled rpc error: code = Unauthenticated desc = etcdserver: "
			 "invalid auth token]");
	give_error(0, ERR_UNAUTHENTICATED, 0);
	expect_status(GRPC_UNAVAILABLE, "holdfast: this stream needs a new login; log in, and resume");
}

static void an_overload_ends_the_stream_of_an_open_watch_so_that_it_resumes(void **state)
{
	(void)state;
	open_at_5(1);
	give_error(0, ERR_BUSY, 0);
	expect_status(GRPC_UNAVAILABLE, "overloaded");
}

static void an_overload_cancels_no_new_watch_for_good(void **state)
{
	(void)state;
	CREATE(.key = TEXT("a"));
	give_error(0, ERR_BUSY, 0);
	expect_status(GRPC_UNAVAILABLE, "overloaded");
}

static void a_full_disk_sends_a_new_watch_to_another_node(void **state)
{
	(void)state;
	CREATE(.key = TEXT("a"));
	give_error(0, ERR_FULL, 0);
	expect_status(GRPC_UNAVAILABLE, "watch on another");
}

static void give_limit(size_t flight, uint32_t seconds)
{
	fake_call_answer(f, flight, &(struct ipc_answer){ .error = ERR_LIMITED, .retry_s = seconds });
}

static void tick_after(int64_t ms)
{
	f->now = instant_add(f->now, span_ms(ms));
	fake_call_ops(f)->tick(&f->call);
}

static void a_new_watch_waits_for_a_rate_limit_but_not_for_ever(void **state)
{
	(void)state;
	CREATE(.key = TEXT("a"), .start_revision = 3);
	CREATE(.key = TEXT("b"));
	give_limit(0, 2);
	tick_after(1900);
	assert_true(f->count == 1 && f->call.input_waits);
	tick_after(100);
	tick_after(100);
	assert_true(f->count == 2 && f->flights[1].kind == REQUEST_WATCH && wanted_by(1).revision == 2);
	give_piece(1, 2, 5);
	give_limit(2, 29);
	tick_after(29000);
	expect_responses("[0@5 created]");
	give_limit(3, 2);
	expect_responses("[-1@5 created canceled rpc error: code = ResourceExhausted desc = etcdserver: too "
			 "many requests]");
	tick_after(2000);
	assert_int_equal(f->count, 4);
}

static void half_a_message_takes_no_room_from_responses_and_has_a_deadline(void **state)
{
	(void)state;
	fake_call_ops(f)->input(&f->call, bytes_of("\0\0\0\0\2\x1a", 6), false);
	assert_true(f->call.held == 0 && f->env.input == 6);
	f->now = instant_add(f->now, span_ms(29000));
	fake_call_ops(f)->tick(&f->call);
	assert_int_equal(f->call.state, CALL_OPEN);
	f->now = instant_add(f->now, span_ms(2000));
	fake_call_ops(f)->tick(&f->call);
	expect_status(GRPC_UNAVAILABLE, "did not come in time");
}

static void only_whole_messages_pass_while_too_much_input_waits(void **state)
{
	(void)state;
	f->env.input = (size_t)1 << 30;
	send_progress_request();
	assert_int_equal(f->call.state, CALL_OPEN);
	fake_call_ops(f)->input(&f->call, bytes_of("\0", 1), false);
	expect_status(GRPC_UNAVAILABLE, "too many messages");
}

static void a_client_that_does_not_read_is_not_heard(void **state)
{
	(void)state;
	f->call.unsent = (size_t)2 * 1024 * 1024;
	CREATE(.key = TEXT("a"));
	assert_true(f->count == 0 && f->call.input_waits);
	f->call.unsent = 0;
	fake_call_ops(f)->flows(&f->call);
	assert_true(f->count == 1 && !f->call.input_waits);
}

static void events_go_on_after_a_half_close(void **state)
{
	(void)state;
	open_at_5(1);
	fake_call_ops(f)->input(&f->call, bytes_text(""), true);
	add_event(6, 1, 1);
	give_piece(0, 6, 6);
	expect_responses("[0@6 put6]");
	fake_call_ops(f)->stop(&f->call);
	expect_status(GRPC_UNAVAILABLE, "etcdserver: server stopped");
}

int main(void)
{
	static const char *led[] = { "hasleader", "true", NULL };
#define CASE(name) cmocka_unit_test_setup_teardown(name, open_stream, close_stream)
	const struct CMUnitTest tests[] = {
		CASE(watches_are_created_in_the_order_of_their_requests),
		CASE(the_later_watches_of_a_series_wait_for_no_answer),
		CASE(a_pause_or_a_cancellation_ends_a_series),
		cmocka_unit_test_prestate_setup_teardown(
		    with_a_leader_a_watch_from_now_waits_even_in_a_series, open_stream, close_stream,
		    (void *)led),
		CASE(a_request_becomes_a_position_and_filters),
		CASE(a_response_has_whole_revisions),
		CASE(fragments_come_together_and_only_on_request),
		CASE(a_shared_piece_goes_to_each_watch_with_its_id_and_behind_what_it_holds),
		CASE(a_revision_that_does_not_fit_ends_the_stream),
		CASE(progress_waits_for_every_watch),
		CASE(progress_is_not_below_an_event),
		CASE(progress_is_never_in_the_future),
		CASE(a_compacted_watch_learns_where_it_can_start),
		CASE(a_watch_that_ends_above_the_floor_is_not_told_to_skip_a_revision),
		CASE(a_start_at_1_lies_before_a_compaction_at_2),
		cmocka_unit_test_prestate_setup_teardown(
		    a_denial_ends_one_watch_and_a_lost_leader_all, open_stream, close_stream, (void *)led),
		cmocka_unit_test_setup_teardown(
		    the_end_of_a_login_ends_the_stream_of_an_open_watch_only, open_stream, close_stream),
		CASE(an_overload_ends_the_stream_of_an_open_watch_so_that_it_resumes),
		cmocka_unit_test_setup_teardown(
		    a_stream_without_further_requests_ends_with_its_compacted_watch, open_stream,
		    close_stream),
		cmocka_unit_test_setup_teardown(
		    a_stream_without_further_requests_ends_with_its_refused_watch, open_stream, close_stream),
		CASE(an_overload_cancels_no_new_watch_for_good),
		CASE(a_full_disk_sends_a_new_watch_to_another_node),
		CASE(a_new_watch_waits_for_a_rate_limit_but_not_for_ever),
		CASE(half_a_message_takes_no_room_from_responses_and_has_a_deadline),
		CASE(only_whole_messages_pass_while_too_much_input_waits),
		CASE(a_client_that_does_not_read_is_not_heard),
		CASE(events_go_on_after_a_half_close),
	};

	return cmocka_run_group_tests_name("etcd_watch", tests, NULL, NULL);
}
