/* Clients take turns in a replica: at writes on the leader and on a follower, at reads, and at the limits of requests. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/net/flow.h"
#include "tests/common/kv_steps.h"
#include "tests/common/replica_alone.h"
#include "worker/replica/base/context.h"
#include "worker/replica/requests/writes/pipeline.h"

#define LIST "n1=n1:1, n2=n2:1, n3=n3:1"
#define GREEDY (FLOW_KIND_IPV4 | 1)
#define MODEST (FLOW_KIND_IPV4 | 2)
#define FLOOD 200
#define MODEST_ID 9000
/* A list of one key needs no pause, but fills its job. */
#define SLICE_OF_ONE_LIST 2000
/* So many small puts fill the pipeline at its lowest limit. */
#define PUTS_IN_PIPELINE (PIPELINE_LIMIT_MIN_US / 25)

static const uint8_t filler[30 * 1024];

static void ask_step(struct alone *a, struct ipc_request q, const struct kv_step *step)
{
	struct buf txn = { 0 };

	alone_put_txn(&txn, step);
	q.time_ms = 5000;
	q.operation = buf_bytes(&txn);
	replica_request(a->replica, a->client != 0 ? a->client : ALONE_CLIENT, &q, a->now);
	alone_pass(a, 0);
	buf_free(&txn);
}

static struct kv_step put_of(size_t bytes)
{
	return (struct kv_step){ .kind = STEP_PUT, .key = bytes_text("k"), .value = bytes_of(filler, bytes) };
}

static void put(struct alone *a, uint64_t flow, uint64_t id, size_t bytes)
{
	const struct kv_step step = put_of(bytes);

	ask_step(a, (struct ipc_request){ .id = id, .kind = REQUEST_WRITE, .flow = flow }, &step);
}

static void look(struct alone *a, uint64_t flow, uint64_t id, enum kv_step_kind kind)
{
	ask_step(a,
	    (struct ipc_request){ .id = id, .kind = REQUEST_READ, .level = LEVEL_STALE, .flow = flow },
	    &(struct kv_step){ .kind = kind, .key = bytes_text("k") });
}

/* From now on the other client is not alone. */
static void show_modest_client(struct alone *a)
{
	look(a, MODEST, MODEST_ID - 1, STEP_GET);
	alone_forget_answers(a);
	alone_clear(a);
}

/* Returns how many of the puts were proposed. */
static uint64_t flood(struct alone *a, uint64_t flow, uint64_t first_id, uint64_t count, size_t bytes)
{
	uint64_t before = alone_view(a).last.index;

	for (uint64_t id = first_id; id < first_id + count; id++) {
		alone_clear(a);
		put(a, flow, id, bytes);
	}
	return alone_view(a).last.index - before;
}

static void commit_all(struct alone *a)
{
	for (uint64_t last = 0; last < alone_view(a).last.index;) {
		last = alone_view(a).last.index;
		alone_clear(a);
		alone_accept_all(a);
	}
}

/* How many requests were answered before this one, which must have succeeded. */
static size_t place_of(const struct alone *a, uint64_t id)
{
	const struct alone_answer *answer = alone_answered(a, id);

	assert_non_null(answer);
	assert_int_equal(answer->error, ERR_OK);
	return (size_t)(answer - a->answers);
}

static void test_a_lone_client_has_the_whole_pipeline(void **state)
{
	struct alone *a = alone_leader_of(LIST);

	(void)state;
	assert_int_equal(flood(a, GREEDY, 1, FLOOD, 1), FLOOD);
	alone_free(a);
}

static void test_a_client_is_alone_again_after_a_while(void **state)
{
	struct alone *a = alone_leader_of(LIST);

	(void)state;
	show_modest_client(a);
	for (int ms = 0; ms <= FLOW_ACTIVE_MS; ms += 100) {
		alone_clear(a);
		alone_accept_all(a);
		alone_pass(a, 100);
	}
	assert_int_equal(flood(a, GREEDY, 1, FLOOD, 1), FLOOD);
	alone_free(a);
}

static void test_a_modest_write_passes_a_flood_that_keeps_its_order(void **state)
{
	struct alone *a = alone_leader_of(LIST);

	(void)state;
	show_modest_client(a);
	assert_int_equal(flood(a, GREEDY, 1, FLOOD, 1), PUTS_IN_PIPELINE);
	assert_int_equal(flood(a, MODEST, MODEST_ID, 1, 1), 1);
	commit_all(a);
	assert_int_equal(place_of(a, MODEST_ID), PUTS_IN_PIPELINE);
	for (uint64_t id = 1; id <= FLOOD; id++)
		assert_int_equal(place_of(a, id), id - (id <= PUTS_IN_PIPELINE));
	alone_free(a);
}

static void test_clients_that_wait_share_by_bytes(void **state)
{
	struct alone *a = alone_leader_of(LIST);

	(void)state;
	show_modest_client(a);
	flood(a, GREEDY, 1, 30, sizeof(filler));
	flood(a, MODEST, MODEST_ID, 60, 1);
	commit_all(a);
	/* One large put costs as much as six small ones. Turns by number would let all of them go first. */
	assert_in_range(place_of(a, MODEST_ID + 59) - 59, 17, 22);
	place_of(a, 30);
	alone_free(a);
}

static void forward_put(struct alone *a, uint64_t from, uint64_t flow, uint64_t number)
{
	const struct kv_step step = put_of(1);
	struct buf txn = { 0 };

	alone_put_txn(&txn, &step);
	alone_clear(a);
	alone_forward_as(a, from, 1,
	    &(struct peer_forward){ .term = alone_view(a).term, .number = number, .flow = flow },
	    buf_bytes(&txn));
	assert_int_equal(alone_sent(a, PEER_REFUSE), 0);
	buf_free(&txn);
}

static void check_forwarded_flood(uint64_t greedy, uint64_t modest_from, uint64_t modest)
{
	struct alone *a = alone_leader_of(LIST);
	uint64_t before = alone_view(a).last.index;

	forward_put(a, modest_from, modest, 1);
	for (uint64_t number = 2; number <= FLOOD; number++)
		forward_put(a, 2, greedy, number);
	assert_int_equal(alone_view(a).last.index - before, PUTS_IN_PIPELINE);
	forward_put(a, modest_from, modest, FLOOD + 1);
	assert_int_equal(alone_view(a).last.index - before, PUTS_IN_PIPELINE + 1);
	commit_all(a);
	assert_int_equal(alone_view(a).last.index - before, FLOOD + 1);
	alone_free(a);
}

static void test_the_leader_tells_the_clients_of_a_follower_apart(void **state)
{
	(void)state;
	check_forwarded_flood(GREEDY, 2, MODEST);
}

/* The command is borrowed until alone_clear(). */
static struct peer_forward last_forward(const struct alone *a)
{
	struct peer_forward m = { 0 };

	for (size_t i = 0; i < a->frame_count; i++) {
		struct reader reader = reader_of(blob_bytes(a->frames[i].bytes));

		if (wire_get_u8(&reader) == PEER_FORWARD)
			assert_true(peer_forward_get(&reader, &m));
	}
	return m;
}

static void test_a_follower_holds_a_flood_back_and_its_numbers_rise(void **state)
{
	struct alone *a = alone_follower_of(LIST, 2);
	struct peer_forward modest, later;
	struct reader reader;
	struct kv_command c;

	(void)state;
	show_modest_client(a);
	for (uint64_t id = 1; id <= FLOOD; id++)
		put(a, GREEDY, id, 1);
	assert_int_equal(alone_sent(a, PEER_FORWARD), PUTS_IN_PIPELINE);
	put(a, MODEST, MODEST_ID, 1);
	modest = last_forward(a);
	assert_int_equal(modest.flow, MODEST);

	alone_append_one(a, 2, ENTRY_WRITE, blob_new(modest.command));
	place_of(a, MODEST_ID);
	replica_cancel(a->replica, ALONE_CLIENT, 1);
	alone_pass(a, 0);
	later = last_forward(a);
	assert_int_equal(later.flow, GREEDY);
	assert_true(later.number > modest.number);
	reader = reader_of(later.command);
	assert_true(kv_command_get(&reader, &c));
	assert_int_equal(c.origin_number, later.number);
	alone_append_one(a, 2, ENTRY_WRITE, blob_new(later.command));
	place_of(a, PUTS_IN_PIPELINE + 1);
	alone_free(a);
}

/* The leader says that the state of this follower, as of its last hash, is not that of the majority. */
static void quarantine_follower(struct alone *a, struct peer_hash mine)
{
	struct buf frame = { 0 };

	wire_put_u8(&frame, PEER_AGREED);
	peer_agreed_put(&frame, &(struct peer_agreed){ 2, mine.index, mine.high, mine.low + 1, 0 });
	alone_receive(a, 2, &frame);
	assert_true(replica_view(a->replica).quarantined);
}

/* A forwarded write is answered from this node's state. So those that were held must be passed on whole instead. */
static void test_a_quarantine_reroutes_the_held_writes_in_their_order(void **state)
{
	struct alone *a = alone_follower_of(LIST, 2);
	struct peer_hash mine = { 0 };
	uint64_t id = PUTS_IN_PIPELINE;

	(void)state;
	alone_hello(a, 2, replica_view(a->replica).cluster, true);
	alone_append(a, 2, 2, alone_view(a).last, ALONE_HASH_EVERY - alone_view(a).last.index);
	for (size_t i = 0; i < a->frame_count; i++) {
		struct reader reader = reader_of(blob_bytes(a->frames[i].bytes));

		assert_true(wire_get_u8(&reader) != PEER_HASH || peer_hash_get(&reader, &mine));
	}
	show_modest_client(a);
	for (uint64_t i = 1; i <= FLOOD; i++)
		put(a, GREEDY, i, i <= PUTS_IN_PIPELINE ? 1 : i);
	assert_int_equal(alone_sent(a, PEER_FORWARD), PUTS_IN_PIPELINE);
	alone_clear(a);
	quarantine_follower(a, mine);
	assert_int_equal(a->answer_count, PUTS_IN_PIPELINE);
	assert_int_equal(alone_answered(a, PUTS_IN_PIPELINE)->applied, APPLIED_UNKNOWN);
	assert_int_equal(alone_sent(a, PEER_FORWARD), 0);
	for (size_t i = 0; i < a->frame_count; i++) {
		struct reader reader = reader_of(blob_bytes(a->frames[i].bytes));
		struct buf txn = { 0 };
		struct kv_step step;
		struct peer_ask ask;

		if (wire_get_u8(&reader) != PEER_ASK)
			continue;
		step = put_of(++id);
		alone_put_txn(&txn, &step);
		assert_true(peer_ask_get(&reader, &ask) && ask.kind == REQUEST_WRITE && ask.flow == GREEDY);
		assert_true(bytes_equal(ask.operation, buf_bytes(&txn)));
		buf_free(&txn);
	}
	assert_int_equal(id, FLOOD);
	alone_free(a);
}

static void test_an_unknown_token_buys_no_new_identity(void **state)
{
	struct alone *a = alone_follower_of(LIST, 2);
	const uint8_t credential[1 + KV_DIGEST_BYTES] = { CREDENTIAL_TOKEN, 7 };
	const struct kv_step step = put_of(1);

	(void)state;
	ask_step(a,
	    (struct ipc_request){ .id = 1,
		.kind = REQUEST_WRITE,
		.flow = GREEDY,
		.credential = bytes_of(credential, sizeof(credential)) },
	    &step);
	assert_int_equal(last_forward(a).flow, GREEDY);
	alone_free(a);
}

static void test_the_limit_of_requests_hits_the_client_that_has_filled_it(void **state)
{
	struct alone *a = alone_leader_of(LIST);

	(void)state;
	flood(a, GREEDY, 1, 1001, 1);
	assert_int_equal(a->answer_count, 1);
	assert_int_equal(alone_answered(a, 1001)->error, ERR_BUSY);
	look(a, MODEST, MODEST_ID, STEP_GET);
	place_of(a, MODEST_ID);
	look(a, GREEDY, 1002, STEP_GET);
	assert_int_equal(alone_answered(a, 1002)->error, ERR_BUSY);
	look(a, GREEDY, 1003, STEP_GET_LOCK);
	assert_true(alone_answered(a, 1003) == NULL || alone_answered(a, 1003)->error != ERR_BUSY);
	alone_free(a);
}

static void list(struct alone *a, uint64_t flow, uint64_t id)
{
	ask_step(a,
	    (struct ipc_request){ .id = id, .kind = REQUEST_READ, .level = LEVEL_STALE, .flow = flow },
	    &(struct kv_step){ .kind = STEP_RANGE });
}

static void test_a_list_waits_for_one_job_of_another_client(void **state)
{
	struct alone *a = alone_leader_of(LIST);

	(void)state;
	show_modest_client(a);
	a->state_waits = true;
	for (uint64_t id = 1; id <= FLOOD; id++)
		list(a, GREEDY, id);
	list(a, MODEST, MODEST_ID);
	a->state_waits = false;
	alone_pass(a, 0);
	assert_int_equal(place_of(a, MODEST_ID), 1);
	assert_int_equal(place_of(a, FLOOD), FLOOD);
	alone_free(a);
}

/* Each list fills a job, which takes all others back undone. During each job a new client comes. */
static void test_lists_of_ever_new_clients_overtake_nobody(void **state)
{
	struct alone *a = alone_leader_of(LIST);
	uint64_t id = 1;

	(void)state;
	put(a, MODEST, MODEST_ID, 1);
	commit_all(a);
	show_modest_client(a);
	a->replica->o.slice_work = SLICE_OF_ONE_LIST;
	a->state_waits = true;
	for (; id <= 10; id++)
		list(a, FLOW_KIND_IPV4 | (100 + id), id);
	for (; id <= 100; id++) {
		list(a, FLOW_KIND_IPV4 | (100 + id), id);
		alone_state_turn(a);
		alone_pass(a, 0);
	}
	for (id = 1; id <= 10; id++)
		assert_int_equal(place_of(a, id), id - 1);
	a->state_waits = false;
	alone_pass(a, 0);
	alone_free(a);
}

/* The second HTTP worker has more lists, so each job ends with one of them. */
static void test_lists_of_one_http_worker_do_not_starve_those_of_another(void **state)
{
	struct alone *a = alone_leader_of(LIST);

	(void)state;
	put(a, MODEST, MODEST_ID, 1);
	commit_all(a);
	show_modest_client(a);
	a->replica->o.slice_work = SLICE_OF_ONE_LIST;
	a->state_waits = true;
	for (uint64_t id = 1; id <= 40; id++) {
		a->client = ALONE_CLIENT + (id > 3 && id <= 33);
		list(a, FLOW_KIND_IPV4 | (100 + id), id);
	}
	a->state_waits = false;
	alone_pass(a, 0);
	for (uint64_t id = 4; id < 9; id++)
		assert_in_range(place_of(a, id), 0, 2 * (id - 3));
	alone_free(a);
}

static void test_a_get_passes_a_flood_of_gets(void **state)
{
	struct alone *a = alone_leader_of(LIST);
	size_t before = 0;

	(void)state;
	show_modest_client(a);
	a->state_waits = true;
	for (uint64_t id = 1; id <= 900; id++)
		look(a, GREEDY, id, STEP_GET);
	look(a, MODEST, MODEST_ID, STEP_GET);
	for (int i = 0; i < 1000 && alone_answered(a, MODEST_ID) == NULL; i++) {
		before += a->answer_count;
		alone_forget_answers(a);
		alone_state_turn(a);
	}
	assert_in_range(before + place_of(a, MODEST_ID), 1, 300);
	alone_free(a);
}

static void test_untaken_results_stop_only_their_own_client(void **state)
{
	struct alone *a = alone_leader_of(LIST);
	uint64_t id = 1;

	(void)state;
	put(a, MODEST, MODEST_ID, sizeof(filler));
	commit_all(a);
	/* A small share has no room for such a result beyond it. */
	a->replica->o.result_bytes = 10 * sizeof(filler);
	for (; id < 30; id++) {
		a->unsent += sizeof(filler);
		look(a, GREEDY, id, STEP_GET);
		if (alone_answered(a, id) == NULL)
			break;
	}
	assert_int_equal(id, 10);
	look(a, MODEST, MODEST_ID + 1, STEP_GET);
	place_of(a, MODEST_ID + 1);
	assert_null(alone_answered(a, id));
	a->unsent = 15 * sizeof(filler);
	look(a, MODEST + 1, MODEST_ID + 2, STEP_GET);
	assert_null(alone_answered(a, MODEST_ID + 2));
	alone_free(a);
}

static void assert_held(const struct alone *a, uint64_t id, enum limit which, uint32_t ms)
{
	place_of(a, id);
	assert_int_equal(alone_answered(a, id)->held_by, which);
	assert_int_equal(alone_answered(a, id)->held_us, ms * 1000);
	assert_int_equal(alone_answered(a, id)->refused_by, LIMIT_NONE);
}

static void test_only_a_write_that_has_waited_for_the_pipeline_names_it(void **state)
{
	struct alone *a = alone_leader_of(LIST);

	(void)state;
	show_modest_client(a);
	flood(a, GREEDY, 1, PUTS_IN_PIPELINE + 1, 1);
	alone_pass(a, 30);
	alone_accept(a, 2);
	alone_pass(a, 50);
	assert_null(alone_answered(a, PUTS_IN_PIPELINE + 1));
	commit_all(a);
	assert_held(a, 1, LIMIT_NONE, 0);
	assert_held(a, PUTS_IN_PIPELINE + 1, LIMIT_PIPELINE, 30);
	alone_free(a);
}

static void test_a_read_names_the_room_or_the_turn_that_it_has_waited_for(void **state)
{
	struct alone *a = alone_leader_of(LIST);

	(void)state;
	put(a, MODEST, MODEST_ID, sizeof(filler));
	commit_all(a);
	a->replica->o.result_bytes = 10 * sizeof(filler);
	show_modest_client(a);
	a->unsent = 20 * sizeof(filler);
	look(a, GREEDY, 1, STEP_GET);
	alone_pass(a, 40);
	a->unsent = 0;
	alone_pass(a, 0);
	assert_held(a, 1, LIMIT_RESULT_BYTES, 40);
	a->state_waits = true;
	list(a, GREEDY, 2);
	list(a, GREEDY, 3);
	alone_pass(a, 20);
	a->state_waits = false;
	alone_pass(a, 0);
	assert_held(a, 2, LIMIT_NONE, 0);
	assert_held(a, 3, LIMIT_READ_TURN, 20);
	alone_free(a);
}

static void test_a_refusal_names_the_limit_that_is_full(void **state)
{
	struct alone *a = alone_leader_of(LIST);

	(void)state;
	flood(a, GREEDY, 1, 1001, 1);
	assert_int_equal(alone_answered(a, 1001)->refused_by, LIMIT_REQUESTS);
	/* A modest client may overdraw the number of requests. */
	a->replica->o.request_bytes_max = sizeof(filler);
	put(a, MODEST, MODEST_ID, sizeof(filler));
	assert_int_equal(alone_answered(a, MODEST_ID)->refused_by, LIMIT_REQUEST_BYTES);
	alone_free(a);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_a_lone_client_has_the_whole_pipeline),
		cmocka_unit_test(test_a_client_is_alone_again_after_a_while),
		cmocka_unit_test(test_a_modest_write_passes_a_flood_that_keeps_its_order),
		cmocka_unit_test(test_clients_that_wait_share_by_bytes),
		cmocka_unit_test(test_the_leader_tells_the_clients_of_a_follower_apart),
		cmocka_unit_test(test_a_follower_holds_a_flood_back_and_its_numbers_rise),
		cmocka_unit_test(test_a_quarantine_reroutes_the_held_writes_in_their_order),
		cmocka_unit_test(test_an_unknown_token_buys_no_new_identity),
		cmocka_unit_test(test_the_limit_of_requests_hits_the_client_that_has_filled_it),
		cmocka_unit_test(test_a_list_waits_for_one_job_of_another_client),
		cmocka_unit_test(test_lists_of_ever_new_clients_overtake_nobody),
		cmocka_unit_test(test_lists_of_one_http_worker_do_not_starve_those_of_another),
		cmocka_unit_test(test_a_get_passes_a_flood_of_gets),
		cmocka_unit_test(test_untaken_results_stop_only_their_own_client),
		cmocka_unit_test(test_only_a_write_that_has_waited_for_the_pipeline_names_it),
		cmocka_unit_test(test_a_read_names_the_room_or_the_turn_that_it_has_waited_for),
		cmocka_unit_test(test_a_refusal_names_the_limit_that_is_full),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
