#include "ctl/etcd/transfer.h"

#include <inttypes.h>
#include <sys/param.h>

#include "ctl/etcd/leases.h"
#include "ctl/io/output.h"

#define COUNTS_MOST 10

static void require_copied(struct transfer *t, enum err e)
{
	if (e != ERR_OK)
		quit(EXIT_FAILED, "%s", t->copy.why.size > 0 ? buf_text(&t->copy.why) : err_text(e));
}

/* --- the watch --- */

/* The watch asks for no fragments: etcd takes quadratic time to make them, and pieces.h needs none. */
static void start_etcd_watch(struct transfer *t)
{
	Etcd__WatchCreateRequest create = ETCD__WATCH_CREATE_REQUEST__INIT;
	Etcd__WatchRequest request = ETCD__WATCH_REQUEST__INIT;

	create.key = create.range_end = (ProtobufCBinaryData){ 1, (uint8_t *)"" };
	create.start_revision = t->copy.revision + (t->copy.revision < INT64_MAX);
	request.request_case = ETCD__WATCH_REQUEST__REQUEST_CREATE;
	request.create = &create;
	t->watch = etcd_call_start(t->watches, METHOD_WATCH, &request.base);
	t->copy.amid = false;
}

/* Applies the next piece of the watch. Waits until *end; with NULL, silence for --timeout is a failure.
 * False if events are lost. */
static bool advance_etcd_watch(struct transfer *t, const struct instant *end)
{
	int64_t before = t->copy.revision;
	struct response_piece piece;
	enum err e = ERR_OK;
	enum call_result outcome;

	if (t->watch == NULL)
		start_etcd_watch(t);
	outcome = end != NULL ? etcd_call_poll(t->watch, instant_between(clock_now(), *end), &piece)
			      : etcd_call_receive(t->watch, &piece);
	if (outcome == CALL_SILENCE)
		return true;
	if (outcome == CALL_PIECE &&
	    (e = copy_events(&t->copy, piece.message, piece.last)) != ERR_COMPACTED) {
		const Etcd__WatchResponse *response = piece.message;

		require_copied(t, e);
		if (t->copy.revision > before)
			etcd_client_note_success(t->watches);
		if (!response->canceled)
			return true;
		etcd_client_note_failure(t->watches,
		    *response->cancel_reason != '\0' ? response->cancel_reason : "the watch was canceled");
	}
	etcd_call_end(t->watch);
	t->watch = NULL;
	return e == ERR_OK;
}

/* Applies all events up to etcd's present revision. False if some are lost. */
static bool catch_up_with_etcd(struct transfer *t)
{
	int64_t known = MAX(t->present, t->copy.needed);

	if ((t->present = keyspace_revision(t->calls)) < known)
		quit(EXIT_COMPACTED,
		    "etcd's revision went back from %" PRId64 " to %" PRId64 "; was it restored?", known,
		    t->present);
	while (t->copy.revision < MAX(t->present, t->copy.needed))
		if (!advance_etcd_watch(t, NULL))
			return false;
	etcd_client_note_success(t->watches);
	return true;
}

/* --- the phases --- */

struct transfer transfer_begin(struct etcd_client *calls, struct etcd_client *watches, struct builder *b)
{
	struct transfer t = {
		.calls = calls, .watches = watches, .scan = key_scan_begin(calls, 0), .copy.builder = b
	};

	t.copy.revision = t.present = keyspace_revision(calls);
	/* The result can be ignored: if events are lost, the next watch reports that again. */
	advance_etcd_watch(&t, NULL);
	require_copied(&t, etcd_leases_check(calls, &t.copy));
	return t;
}

void transfer_end(struct transfer *t)
{
	etcd_call_end(t->watch);
	key_scan_end(&t->scan);
	buf_free(&t->copy.why);
}

static bool on_transferred_record(void *arg, const Etcd__KeyValue *record)
{
	struct transfer *t = arg;

	require_copied(t, copy_record(&t->copy, record));
	return true;
}

/* No event is applied while a page is read. So the page is no older than any event before it, and later events repeat or
 * replace what it has. */
enum transfer_result transfer_scan(struct transfer *t)
{
	enum key_scan_result result = key_scan_page(&t->scan, on_transferred_record, t);

	if (result == SCAN_COMPACTED || !catch_up_with_etcd(t))
		return TRANSFER_LOST;
	return result == SCAN_DONE ? TRANSFER_DONE : TRANSFER_MORE;
}

enum transfer_result transfer_follow(struct transfer *t, struct span time)
{
	struct instant end = instant_add(clock_now(), time);

	do {
		if (!advance_etcd_watch(t, &end))
			return TRANSFER_LOST;
	} while (!instant_passed(end, clock_now()));
	/* A silent watch may be a dead one. */
	return catch_up_with_etcd(t) ? TRANSFER_MORE : TRANSFER_LOST;
}

enum transfer_result transfer_finish(struct transfer *t)
{
	uint64_t count;

	for (unsigned counts = 0; counts < COUNTS_MOST && catch_up_with_etcd(t); counts++) {
		if (!keyspace_count(t->calls, t->copy.revision, &count))
			continue;
		/* This finds a deletion that a compaction has dropped from a revision with other events. */
		if (count != builder_keys(t->copy.builder))
			break;
		require_copied(t, etcd_leases_copy(t->calls, &t->copy));
		return TRANSFER_DONE;
	}
	return TRANSFER_LOST;
}
