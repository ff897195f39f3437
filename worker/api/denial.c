#include "worker/api/denial.h"

#include "worker/api/native/result.h"

bool denial_is(enum err e)
{
	return e == ERR_UNAUTHENTICATED || e == ERR_FORBIDDEN;
}

void denial_put_sentence(enum err e, struct bytes needs, struct buf *to)
{
	buf_append_text(to, err_text(e));
	if (needs.size > 0)
		buf_printf(to, " (needs: %.*s)", (int)needs.size, (const char *)needs.data);
}

void denial_put_needs(struct bytes needs, struct buf *to)
{
	if (needs.size == 0)
		return;
	buf_append_text(to, ",");
	native_put_bytes(to, "needs", needs);
}
