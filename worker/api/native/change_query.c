#include "worker/api/native/change_query.h"

#include "common/text/text.h"
#include "common/text/url.h"
#include "worker/api/dialect.h"

bool change_query_parse_id(struct bytes id, uint64_t *revision, uint32_t *part)
{
	uint64_t number = 0;
	size_t dot = 0;

	while (dot < id.size && id.data[dot] != '.')
		dot++;
	if (!text_number(bytes_of(id.data, dot), revision) || *revision > INT64_MAX)
		return false;
	/* The first change has revision 2. */
	if (dot < id.size && (!text_number(bytes_from(id, dot + 1), &number) || number == 0 ||
				 number > UINT32_MAX || *revision < 2))
		return false;
	*part = (uint32_t)number;
	return true;
}

enum err change_query_parse_only(struct operation *op, uint8_t *flags)
{
	struct buf only = { 0 };

	*flags = 0;
	if ((op->parameters.seen & PARAMETER_ONLY) == 0) {
		*flags = WATCH_PUTS | WATCH_DELETES;
	} else if (text_percent_decode(op->parameters.only, true, &only)) {
		struct bytes text = buf_bytes(&only);
		bool both = text_is(text, "put,delete") || text_is(text, "delete,put");

		if (both || text_is(text, "put"))
			*flags |= WATCH_PUTS;
		if (both || text_is(text, "delete"))
			*flags |= WATCH_DELETES;
	}
	buf_free(&only);
	if (*flags == 0)
		return operation_refuse(op, ERR_BAD_REQUEST, "only must be put, delete, or put,delete");
	return ERR_OK;
}
