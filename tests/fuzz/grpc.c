#include <assert.h>
#include <sys/param.h>

#include "tests/common/fake_call.h"
#include "tests/fuzz/common/fuzz.h"
#include "worker/api/body_cost.h"
#include "worker/api/etcd/rpc/grpc.h"

/*
 * A call of gRPC: its path, its grpc-timeout, and then a list of what happens to it. Those are bytes from the client, or an answer
 * to one of its flights. Whatever they hold, an operation can be decoded, the body has whole messages, and the status is printable.
 */

enum happening {
	CLIENT_SENDS,
	CLIENT_ENDS,
	TIME_PASSES,
	FLIGHT_FAILS,
	FLIGHT_ANSWERS,
	MARK_COMES,
	CLIENT_GOES,
	HAPPENINGS
};

static void check_operations(const struct fake_call *f)
{
	for (size_t i = 0; i < MIN(f->count, FAKE_FLIGHTS_MAX); i++) {
		struct reader r = reader_of(buf_bytes(&f->flights[i].operation));
		struct kv_watch watch;
		struct kv_txn txn;

		if (f->flights[i].kind == REQUEST_WATCH)
			assert(kv_watch_get(&r, &watch) && reader_done(&r));
		else if (f->flights[i].kind == REQUEST_READ || f->flights[i].kind == REQUEST_WRITE)
			assert(kv_txn_get(&r, &txn) && reader_done(&r));
	}
}

static void check_response(struct fake_call *f)
{
	struct bytes body = buf_bytes(&f->call.out), message;

	while (body.size > 0)
		assert(grpc_read_message(&f->call, &body, SIZE_MAX, &message));
	fake_call_ops(f)->head(&f->call, &f->response);
	buf_append(&f->response.head, buf_bytes(&f->response.trailers));
	for (struct bytes lines = buf_bytes(&f->response.head); lines.size > 0;) {
		struct header h;

		assert(header_next(&lines, &h));
		assert(bytes_begins(h.name, bytes_text("grpc-")) ||
		       bytes_equal(h.name, bytes_text("content-type")));
		for (size_t i = 0; i < h.value.size; i++)
			assert(h.value.data[i] >= ' ' && h.value.data[i] <= '~');
	}
}

static void answer_flight(struct fake_call *f, enum happening what, struct bytes item)
{
	size_t n = fuzz_byte(&item);
	struct ipc_answer a = { .revision = fuzz_byte(&item), .requested = what == MARK_COMES };

	if (n >= f->count || !f->flights[n].open)
		return;
	if (what == FLIGHT_FAILS) {
		a.error = (uint16_t)(1 + fuzz_byte(&item) % (ERR_COUNT - 1));
		a.text = item;
	} else {
		a.more = f->flights[n].kind == REQUEST_WATCH ||
			 (f->flights[n].kind == REQUEST_BACKUP && item.size > 0);
		a.result = item;
	}
	fake_call_answer(f, n, &a);
}

static void let_happen(struct fake_call *f, struct bytes item, bool *ended)
{
	enum happening what = (enum happening)(fuzz_byte(&item) % HAPPENINGS);
	const struct call_ops *ops = fake_call_ops(f);

	if (what == TIME_PASSES) {
		f->now = instant_add(f->now, span_ms(100));
		ops->tick(&f->call);
	} else if (what == CLIENT_GOES) {
		if (ops->detaches != NULL && !*ended && !ops->detaches(&f->call))
			grpc_finish(&f->call, GRPC_CANCELLED);
		*ended |= ops->detaches != NULL;
	} else if (what >= FLIGHT_FAILS) {
		answer_flight(f, what, item);
	} else if (ops->input != NULL && !*ended && !f->call.input_waits) {
		*ended = what == CLIENT_ENDS;
		ops->input(&f->call, item, *ended);
	}
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct bytes input = bytes_of(data, size), method = fuzz_next(&input);
	struct buf path = { 0 }, timeout = { 0 };
	struct fake_call *f;
	struct bytes body;
	bool ended = false;

	/* That would be a call of the gateway, which answers in JSON and has its own target. */
	if (bytes_begins(method, bytes_text("v3/")))
		return 0;
	buf_append_text(&path, "/");
	buf_append(&path, method);
	buf_append(&timeout, fuzz_next(&input));
	f = fake_call_new(buf_text(&path));
	body = match_has(&f->call.match, ROUTE_STREAM) ? bytes_text("") : fuzz_next(&input);
	body_is_costly(&f->call.match, body);
	/* The rest of the input serves as a body too, because only a long one is looked into. */
	body_is_costly(&f->call.match, input);
	fake_call_begin(f,
	    (const char *const[]){ timeout.size > 0 ? "grpc-timeout" : "other", buf_text(&timeout),
		"grpc-encoding", "gzip", NULL },
	    body);
	while (input.size > 0 && f->call.state == CALL_OPEN)
		let_happen(f, fuzz_next(&input), &ended);
	check_operations(f);
	check_response(f);
	fake_call_free(f);
	buf_free(&path);
	buf_free(&timeout);
	return 0;
}
