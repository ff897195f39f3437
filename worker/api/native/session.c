#include "worker/api/native/session.h"

#include "worker/api/native/answer.h"
#include "worker/api/native/life.h"
#include "worker/api/native/result.h"

enum err native_parse_list_sessions(const struct request *q, struct bytes rest, struct operation *op)
{
	(void)q;
	(void)rest;
	return life_parse_list(op, STEP_LIST_SESSIONS);
}

void native_render_list_sessions(const struct answer *a, struct response *out)
{
	struct kv_step_result step;
	const bool good = native_first_step(a, &step);
	struct reader records = reader_of(step.records);
	struct kv_session session = { 0 };

	buf_append_text(&out->own, "{\"sessions\":[");
	/* A page may end with a session of another principal, which has only its id. */
	for (size_t shown = 0; records.left > 0 && kv_session_get(&records, &session) && session.create != 0;
	    shown++) {
		native_put_lease_id(&out->own, shown == 0 ? "{\"lease\":" : ",{\"lease\":", session.lease);
		buf_append_text(&out->own, ",");
		native_put_bytes(&out->own, "name", session.name);
		buf_append_text(&out->own, ",");
		native_put_bytes(&out->own, "node", session.node);
		buf_append_text(&out->own, "}");
	}
	if (step.more != 0)
		native_put_lease_id(&out->own, "],\"next\":", session.lease);
	else
		buf_append_text(&out->own, "],\"next\":null");
	native_end_body(a, good && reader_done(&records), out);
}
