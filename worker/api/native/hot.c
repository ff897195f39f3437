#include "common/ipc/hot.h"
#include "worker/api/native/native.h"
#include "worker/api/native/result.h"

/* GET /v1/hot measures for some seconds, and lists the keys and clients that cost this node most. */

#define DEFAULT_MS 10000

static const char *const hot_words[HOT_KINDS] = {
	[HOT_ADDRESS] = "address",
	[HOT_KEY] = "key",
	[HOT_PREFIX] = "prefix",
	[HOT_FROM] = "from",
	[HOT_LOCK] = "lock",
};

enum err native_parse_hot(const struct request *q, struct bytes rest, struct operation *op)
{
	(void)q;
	(void)rest;
	op->kind = REQUEST_HOT;
	if (op->wait_ms == 0)
		op->wait_ms = DEFAULT_MS;
	return ERR_OK;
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

static bool put_hot_list(struct buf *to, const char *name, struct bytes items)
{
	struct hot_item item;

	buf_printf(to, ",\"%s\":[", name);
	for (struct reader r = reader_of(items); r.left > 0;) {
		buf_append_text(to, r.left == items.size ? "\n" : ",\n");
		if (!hot_item_get(&r, &item) || !put_hot_item(to, &item))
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
	good = good && put_hot_list(to, "by_requests", l.by_requests) &&
	       put_hot_list(to, "by_bytes", l.by_bytes);
	buf_append_text(to, "}");
	return good;
}

void native_render_hot(const struct answer *a, struct response *out)
{
	struct reader r = reader_of(a->report);
	struct hot_report report;
	bool good = hot_report_get(&r, &report);

	native_put_number(&out->own, "{\"seconds\":", report.seconds);
	native_put_number(&out->own, ",\"requests\":", report.requests);
	native_put_number(&out->own, ",\"bytes\":", report.bytes);
	good = good && put_hot_lists(&out->own, "keys", report.keys) &&
	       put_hot_lists(&out->own, "clients", report.clients);
	native_end_body(a, good, out);
}
