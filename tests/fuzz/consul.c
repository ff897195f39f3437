#include <assert.h>
#include <jansson.h>

#include "tests/common/consul_call.h"
#include "tests/fuzz/common/fuzz.h"

/*
 * Requests of Consul's API on one state, a line each: the first letter of the method (G, H, P for PUT, D, or any other), the target
 * after /v1/, and perhaps a blank and the body. A blocking query stays open until the next one comes, and has a twin that shares its pages. Each operation is valid, JSON
 * is JSON, an error changes nothing, and no query outlasts the longest wait.
 */

#define REQUESTS_MAX 32
#define LONGEST_WAIT_MS ((int64_t)11 * 60 * 1000)

static void check_response(struct consul_call *c)
{
	struct bytes lines = buf_bytes(&c->head);
	json_t *parsed;

	assert(c->status >= 200 && c->status <= 501);
	for (struct header h; header_next(&lines, &h);)
		for (size_t i = 0; i < h.value.size; i++)
			assert(h.value.data[i] >= ' ' && h.value.data[i] < 0x7f);
	if (strstr(buf_text(&c->head), "Content-Type: application/json") == NULL)
		return;
	parsed = json_loadb((const char *)c->body.data, c->body.size,
	    JSON_DECODE_ANY | JSON_DECODE_INT_AS_REAL | JSON_ALLOW_NUL, NULL);
	assert(parsed != NULL);
	json_decref(parsed);
}

static void run_twins(struct consul_call *twins[2])
{
	for (bool goes_on = twins[0] != NULL; goes_on;) {
		goes_on = consul_call_step(twins[0]);
		goes_on = consul_call_step(twins[1]) || goes_on;
	}
}

static void end_twins(struct consul_call *twins[2])
{
	if (twins[0] == NULL)
		return;
	consul_call_wait(twins[0], LONGEST_WAIT_MS);
	consul_call_wait(twins[1], LONGEST_WAIT_MS);
	run_twins(twins);
	check_response(twins[0]);
	assert(bytes_equal(buf_bytes(&twins[0]->head), buf_bytes(&twins[1]->head)));
	assert(bytes_equal(buf_bytes(&twins[0]->body), buf_bytes(&twins[1]->body)));
	consul_call_free(twins[0]);
	consul_call_free(twins[1]);
}

/* Takes the text up to the mark off the front. */
static struct bytes take_until(struct bytes *text, char mark)
{
	const uint8_t *end = text->size > 0 ? memchr(text->data, mark, text->size) : NULL;
	struct bytes front = bytes_of(text->data, end != NULL ? (size_t)(end - text->data) : text->size);

	*text = end != NULL ? bytes_of(end + 1, text->size - front.size - 1) : bytes_text("");
	return front;
}

static struct consul_call *begin_line(struct etcd_drive *store, struct bytes line)
{
	uint8_t letter = fuzz_byte(&line);
	const char *letters = "GHP-D", *found = letter != 0 ? strchr(letters, letter) : NULL;
	struct buf target = { 0 };
	struct consul_call *c;

	buf_append_text(&target, "/v1/");
	buf_append(&target, take_until(&line, ' '));
	c = consul_call_new(
	    store, found != NULL ? (enum method)(found - letters) : METHOD_OTHER, buf_bytes(&target), line);
	buf_free(&target);
	return c;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct bytes input = bytes_of(data, size);
	struct consul_call *twins[2] = { NULL, NULL };
	struct etcd_drive store;

	etcd_drive_start(&store);
	for (int i = 0; i < REQUESTS_MAX && input.size > 0; i++) {
		uint64_t before = kv_meta(store.kv)->revision;
		struct bytes line = take_until(&input, '\n');
		struct consul_call *c = begin_line(&store, line);

		if (consul_call_run(c) == 0) {
			end_twins(twins);
			twins[0] = c;
			twins[1] = begin_line(&store, line);
			run_twins(twins);
			continue;
		}
		assert(c->status == 200 || kv_meta(store.kv)->revision == before);
		check_response(c);
		consul_call_free(c);
		run_twins(twins);
	}
	end_twins(twins);
	etcd_drive_stop(&store);
	return 0;
}
