#include "worker/api/native/native.h"
#include "worker/api/native/answer.h"
#include "worker/api/native/result.h"

/* POST /v1/purge. */

enum err native_parse_purge(const struct request *q, struct bytes rest, struct operation *op)
{
	(void)q;
	(void)rest;
	op->kind = REQUEST_PURGE;
	return ERR_OK;
}

void native_render_purge(const struct answer *a, struct response *out)
{
	const struct status_node *s = &a->status;
	struct buf *to = &out->own;

	buf_append_text(to, "{");
	native_put_bytes(to, "node", s->id);
	native_put_number(to, ",\"compacted\":", s->compacted);
	native_put_number(to, ",\"purged\":", s->purged);
	if (s->purge_doing.size > 0) {
		buf_append_text(to, ",");
		native_put_bytes(to, "doing", s->purge_doing);
		native_put_number(to, ",\"done\":", s->purge_done);
		native_put_number(to, ",\"total\":", s->purge_total);
	}
	buf_append_text(to, "}");
	native_finish_json(a, s->purge_doing.size > 0 ? 202 : 200, out);
}
