#include "worker/api/legacy/key_common.h"

#include <string.h>

#include "common/text/url.h"

void key_error(const struct answer *a, struct response *out)
{
	if (a->note->explain ||
	    (a->error != ERR_BAD_REQUEST && a->error != ERR_NOT_FOUND && a->error != ERR_METHOD)) {
		plain_error(a, out);
		return;
	}
	plain_error_headers(a, out);
	out->status = err_http(a->error);
}

enum err key_take_segment(struct bytes rest, struct operation *op)
{
	if (bytes_has(rest, '/') || !text_percent_decode(rest, false, &op->key))
		return operation_refuse(op, ERR_BAD_REQUEST, "the key must be one segment of the path");
	return ERR_OK;
}
