#include <assert.h>
#include <jansson.h>
#include <string.h>

#include "tests/fuzz/common/fuzz.h"
#include "worker/api/dialect.h"
#include "worker/kv/history/events.h"

/* The input is the query of GET /v1/watch, a piece, and the key and value of events. An accepted watch is valid, and a refusal
 * has a reason. No bytes can break out of their event, in any form. */
static const struct dialect *const dialects[] = { &native, NULL };
static const struct limits limits = { KV_KEY_BYTES_MAX, KV_VALUE_BYTES_MAX, 1024, 1536 << 10, 128 };

static void check_line(enum watcher_form form, const char *line)
{
	json_t *object;

	assert(strchr(line, '\r') == NULL);
	if (form == WATCHER_SSE && strncmp(line, "data: ", 6) != 0) {
		assert(strchr(line, ':') != NULL &&
		       line[strspn(line, "abcdefghijklmnopqrstuvwxyz_: 0123456789.")] == '\0');
		return;
	}
	object = json_loads(line + (form == WATCHER_SSE ? 6 : 0),
	    JSON_REJECT_DUPLICATES | JSON_ALLOW_NUL | JSON_DECODE_INT_AS_REAL, NULL);
	assert(json_is_object(object));
	json_decref(object);
}

static void take_mark(struct watcher *w, uint64_t revision, struct buf *text)
{
	struct buf piece = { 0 };

	kv_events_put(&piece, &(struct kv_events){ .revision = revision });
	assert(watcher_take(w, buf_bytes(&piece), revision, text));
	buf_free(&piece);
}

static bool render(struct watcher w, struct bytes piece)
{
	struct buf text = { 0 };
	bool taken;

	take_mark(&w, 5, &text);
	taken = watcher_take(&w, piece, 9, &text);
	if (!w.complete)
		take_mark(&w, UINT64_MAX, &text);
	if (w.form != WATCHER_POLL)
		watcher_fail(&w, ERR_COMPACTED, piece, 9, &text);
	else if (!w.complete)
		watcher_end(&w, &text);
	assert(strlen(buf_text(&text)) == text.size);
	for (char *line = strtok((char *)text.data, "\n"); line != NULL; line = strtok(NULL, "\n"))
		check_line(w.form, line);
	buf_free(&text);
	return taken;
}

static void render_all(struct watcher w, struct bytes input)
{
	struct buf events = { 0 }, piece = { 0 };
	uint64_t seed = fuzz_seed(input);

	for (uint32_t n = 1; n <= 2; n++) {
		kv_event_put(&events, &(struct kv_event){ n, 1 });
		kv_record_put(&events, &(struct kv_record){ .key = input, .modify = 6, .version = n - 1 });
		kv_record_put(
		    &events, &(struct kv_record){ .version = 1, .content_type = input, .value = input });
	}
	kv_events_put(&piece, &(struct kv_events){ .revision = 6, .events = buf_bytes(&events) });
	assert(render(w, buf_bytes(&piece)));
	piece.data[seed / 8 % piece.size] ^= (uint8_t)(1u << seed % 8);
	render(w, buf_bytes(&piece));
	render(w, input);
	buf_free(&events);
	buf_free(&piece);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct request q = {
		.method = METHOD_GET, .path = bytes_text("/v1/watch"), .query = bytes_of(data, size)
	};
	struct match m = route_find(dialects, DIALECTS_ALL, q.method, q.path);
	struct operation op = { .limits = &limits };
	enum err e = dialect_parse(&m, &q, &op);

	assert(e == ERR_OK ? watch_is_valid(buf_bytes(&op.txn)) : op.why.size > 0);
	for (op.note.watcher.form = WATCHER_SSE; op.note.watcher.form <= WATCHER_POLL; op.note.watcher.form++)
		render_all(op.note.watcher, q.query);
	operation_free(&op);
	return 0;
}
