#include "worker/api/native/native.h"
#include "worker/api/native/answer.h"
#include "common/text/text.h"

/* GET /v1/backup streams this node's state as of the revision in the headers. worker/kv/image/image.h describes the
 * format. */

enum err native_parse_backup(const struct request *q, struct bytes rest, struct operation *op)
{
	(void)q;
	(void)rest;
	op->kind = REQUEST_BACKUP;
	/* A node without a majority may be all that is left of a cluster. */
	if ((op->parameters.seen & PARAMETER_LEVEL) == 0)
		op->level = LEVEL_STALE;
	op->note.stale = false; /* only a stale backup has an age */
	return ERR_OK;
}

/* Browsers and curl -OJ save the file under this name, which contains the cluster and the revision. */
static void add_file_name(const struct answer *a, struct response *out)
{
	struct buf text = { 0 };

	buf_append_text(&text, "attachment; filename=\"holdfast-");
	text_put_hex64(&text, a->status.cluster);
	buf_append_text(&text, "-");
	text_put_number(&text, a->revision);
	buf_append_text(&text, ".backup\"");
	response_header_bytes(out, "Content-Disposition", buf_bytes(&text));
	buf_free(&text);
}

static void add_staleness(const struct answer *a, struct response *out)
{
	response_header(out, "Holdfast-Stale", a->stale ? "true" : "false");
	if (a->stale && a->age_ms != UINT64_MAX)
		response_header_number(out, "Holdfast-Age", a->age_ms);
	if (a->lag > 0)
		response_header_number(out, "Holdfast-Lag", a->lag);
}

void native_render_backup(const struct answer *a, struct response *out)
{
	out->status = 200;
	native_headers(a, out);
	add_staleness(a, out);
	response_header(out, "Content-Type", "application/octet-stream");
	add_file_name(a, out);
}
