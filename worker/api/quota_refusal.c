#include "worker/api/quota_refusal.h"

#include <inttypes.h>

#include "common/text/escape.h"

#define QUOTED_BYTES_MAX 80 /* of the prefix; each may take four */

static void put_quoted_prefix(struct bytes prefix, struct buf *to)
{
	const bool is_cut = prefix.size > QUOTED_BYTES_MAX;

	buf_append_text(to, "the quota of the prefix \"");
	escape_text(to, is_cut ? bytes_of(prefix.data, QUOTED_BYTES_MAX) : prefix, "");
	buf_append_text(to, is_cut ? "...\"" : "\"");
}

void quota_refusal_put_sentence(const struct kv_quota_refusal *refusal, struct buf *to)
{
	const char *unit = refusal->cause == QUOTA_KEYS ? "key" : "byte";

	if (refusal->cause == QUOTA_ALARM) {
		buf_append_text(to, "the alarm NOSPACE is on, so no write may add bytes");
		return;
	}
	if (refusal->cause == QUOTA_STATE)
		buf_append_text(to, "the quota of all keys ([state] quota)");
	else
		put_quoted_prefix(refusal->prefix, to);
	if (refusal->shown)
		buf_printf(to,
		    " allows %" PRIu64 " %s%s, with %" PRIu64 " in use; this write would add %" PRIu64,
		    refusal->limit, unit, refusal->limit == 1 ? "" : "s", refusal->used, refusal->growth);
	else
		buf_printf(to, " has no room for the %ss of this write", unit);
}
