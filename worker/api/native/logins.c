#include <inttypes.h>

#include "worker/api/native/answer.h"
#include "worker/api/native/native.h"
#include "worker/api/native/result.h"

/* The route /v1/logins. */

enum err native_parse_revoke_logins(const struct request *q, struct bytes rest, struct operation *op)
{
	(void)q;
	(void)rest;
	operation_of_step(
	    op, REQUEST_WRITE, &(struct kv_step){ .kind = STEP_REVOKE_LOGINS, .flags = KV_EXTENDED });
	return ERR_OK;
}

void native_render_revoke_logins(const struct answer *a, struct response *out)
{
	struct reader steps = reader_of(a->result.steps);
	struct kv_step_result said;

	kv_step_result_get(&steps, &said);
	buf_printf(&out->own, "{\"epoch\":%" PRIu64, said.count);
	native_end_body(a, true, out);
}
