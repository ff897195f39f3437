#include "common/ipc/hot.h"
#include "worker/api/native/native.h"
#include "worker/api/native/result.h"

/* These routes measure for some seconds. GET /v1/hot lists the keys and clients that cost this node most, and GET /v1/clients the
 * clients that cause the most work or hold the most memory. */

#define HOT_DEFAULT_MS 10000
#define CLIENTS_DEFAULT_MS 2000

static const char *const hot_words[HOT_KINDS] = {
	[HOT_ADDRESS] = "address",
	[HOT_KEY] = "key",
	[HOT_PREFIX] = "prefix",
	[HOT_FROM] = "from",
	[HOT_LOCK] = "lock",
};

static enum err ask_for_measurement(struct operation *op, enum hot_scope scope, uint32_t default_ms)
{
	op->kind = REQUEST_HOT;
	op->note.variant = scope;
	if (op->wait_ms == 0)
		op->wait_ms = default_ms;
	return ERR_OK;
}

static bool decode_hot_report(const struct answer *a, struct hot_report *report, struct hot_item *total)
{
	struct reader r = reader_of(a->report);

	if (!hot_report_get(&r, report))
		return false;
	r = reader_of(report->total);
	return hot_item_get(&r, total);
}

/* --- GET /v1/hot --- */

enum err native_parse_hot(const struct request *q, struct bytes rest, struct operation *op)
{
	(void)q;
	(void)rest;
	return ask_for_measurement(op, HOT_CLIENTS_AND_KEYS, HOT_DEFAULT_MS);
}

static bool put_hot_item(struct buf *to, const struct hot_item *item)
{
	struct reader r = reader_of(item->subject);
	struct hot_subject s;

	if (!hot_subject_get(&r, &s) || s.kind >= HOT_KINDS)
		return false;
	buf_append_text(to, "{");
	native_put_bytes(to, hot_words[s.kind], s.name);
	if (s.principal.size > 0) {
		buf_append_text(to, ",");
		native_put_bytes(to, "principal", s.principal);
	}
	native_put_number(to, ",\"requests\":", item->requests);
	native_put_number(to, ",\"bytes\":", item->bytes);
	buf_append_text(to, "}");
	return true;
}

static bool put_hot_list(
    struct buf *to, const char *name, struct bytes items, bool (*put)(struct buf *, const struct hot_item *))
{
	struct hot_item item;

	buf_printf(to, ",\"%s\":[", name);
	for (struct reader r = reader_of(items); r.left > 0;) {
		buf_append_text(to, r.left == items.size ? "\n" : ",\n");
		if (!hot_item_get(&r, &item) || !put(to, &item))
			return false;
	}
	buf_append_text(to, "]");
	return true;
}

static bool put_hot_lists(struct buf *to, const char *name, struct bytes encoded)
{
	struct reader r = reader_of(encoded);
	struct hot_lists l;
	bool good = hot_lists_get(&r, &l);

	buf_printf(to, ",\n\"%s\":{\"exact\":%s", name, l.exact ? "true" : "false");
	good = good && put_hot_list(to, "by_requests", l.by_requests, put_hot_item) &&
	       put_hot_list(to, "by_bytes", l.by_bytes, put_hot_item);
	buf_append_text(to, "}");
	return good;
}

void native_render_hot(const struct answer *a, struct response *out)
{
	struct hot_report report = { 0 };
	struct hot_item total = { 0 };
	bool good = decode_hot_report(a, &report, &total);

	native_put_number(&out->own, "{\"seconds\":", report.seconds);
	native_put_number(&out->own, ",\"requests\":", total.requests);
	native_put_number(&out->own, ",\"bytes\":", total.bytes);
	good = good && put_hot_lists(&out->own, "keys", report.keys) &&
	       put_hot_lists(&out->own, "clients", report.clients);
	native_end_body(a, good, out);
}

/* --- GET /v1/clients --- */

enum err native_parse_clients(const struct request *q, struct bytes rest, struct operation *op)
{
	(void)q;
	(void)rest;
	return ask_for_measurement(op, HOT_CLIENTS, CLIENTS_DEFAULT_MS);
}

static void put_client_figures(struct buf *to, const struct hot_item *item)
{
	native_put_number(to, ",\"work_us\":", item->work_us);
	native_put_number(to, ",\"requests\":", item->requests);
	native_put_number(to, ",\"bytes\":", item->bytes);
	native_put_number(to, ",\"answers\":", item->answers);
	native_put_number(to, ",\"wait_us\":", item->wait_us);
	native_put_number(to, ",\"wait_max_us\":", item->wait_max_us);
	native_put_number(to, ",\"held_bytes\":", item->held_bytes);
}

static bool put_client_item(struct buf *to, const struct hot_item *item)
{
	struct reader r = reader_of(item->subject);
	struct hot_subject s;

	if (!hot_subject_get(&r, &s))
		return false;
	buf_append_text(to, "{");
	if (s.principal.size > 0)
		native_put_bytes(to, "principal", s.principal);
	else
		native_put_bytes(to, "address", s.name);
	put_client_figures(to, item);
	buf_append_text(to, "}");
	return true;
}

void native_render_clients(const struct answer *a, struct response *out)
{
	struct hot_report report = { 0 };
	struct hot_item total = { 0 };
	struct hot_lists clients = { 0 };
	bool good = decode_hot_report(a, &report, &total);
	struct reader r = reader_of(report.clients);

	good = good && hot_lists_get(&r, &clients);
	native_put_number(&out->own, "{\"seconds\":", report.seconds);
	put_client_figures(&out->own, &total);
	buf_printf(&out->own, ",\"exact\":%s", clients.exact ? "true" : "false");
	good = good && put_hot_list(&out->own, "clients", clients.by_work, put_client_item);
	native_end_body(a, good, out);
}
