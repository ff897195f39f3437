#include <assert.h>
#include <jansson.h>

#include "tests/common/fake_call.h"
#include "tests/fuzz/common/fuzz.h"
#include "worker/api/etcd/rpc/grpc.h"

/*
 * A call of etcd's JSON gateway: its path after /v3/, a line break, and its body. A stream gets the body in pieces. Each flight
 * then fails with the body as its text. JSON that is taken is valid protobuf, a refused request starts no flight, and every line
 * of the response is a JSON object.
 */

static void send_in_pieces(struct fake_call *f, struct bytes body, size_t size)
{
	for (bool last = false; !last && f->call.state == CALL_OPEN && !f->call.input_waits;) {
		last = body.size <= size;
		fake_call_ops(f)->input(&f->call, bytes_of(body.data, last ? body.size : size), last);
		if (!last)
			body = bytes_of(body.data + size, body.size - size);
	}
}

static void fail_flights(struct fake_call *f, struct bytes text)
{
	for (size_t i = 0; i < f->count && i < FAKE_FLIGHTS_MAX && f->call.state == CALL_OPEN; i++)
		fake_call_answer(f, i, &(struct ipc_answer){ .error = ERR_BAD_REQUEST, .text = text });
}

static void check_lines(struct bytes rest)
{
	while (rest.size > 0) {
		const uint8_t *end = memchr(rest.data, '\n', rest.size);
		size_t size = end != NULL ? (size_t)(end + 1 - rest.data) : rest.size;
		json_t *line =
		    json_loadb((const char *)rest.data, size, JSON_ALLOW_NUL | JSON_REJECT_DUPLICATES, NULL);

		assert(json_is_object(line));
		json_decref(line);
		rest = bytes_of(rest.data + size, rest.size - size);
	}
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const uint8_t *end = size > 0 ? memchr(data, '\n', size) : NULL;
	struct buf path = { 0 }, body = { 0 };
	struct fake_call *f;

	if (end == NULL)
		return 0;
	buf_append_text(&path, "/v3/");
	buf_append(&path, bytes_of(data, (size_t)(end - data)));
	/* A copy, because a password is overwritten. */
	buf_append(&body, bytes_of(end + 1, size - (size_t)(end + 1 - data)));
	f = fake_call_new(buf_text(&path));
	fake_call_begin(f, NULL, buf_bytes(&body));
	assert(f->call.state == CALL_OPEN || f->count == 0);
	if (match_has(&f->call.match, ROUTE_STREAM))
		send_in_pieces(f, buf_bytes(&body), 1 + fuzz_seed(bytes_of(data, size)) % 64);
	fail_flights(f, buf_bytes(&body));
	assert(strstr(buf_text(grpc_why(&f->call)), "unmarshal") == NULL ||
	       ((struct grpc_call *)f->call.data)->code != GRPC_INTERNAL);
	check_lines(buf_bytes(&f->call.out));
	fake_call_free(f);
	buf_free(&path);
	buf_free(&body);
	return 0;
}
