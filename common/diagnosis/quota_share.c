#include "common/diagnosis/quota_share.h"

#include <math.h>
#include <string.h>
#include <sys/param.h>

#include "common/text/quantity.h"

static double share_of_quota_limit(const json_t *quota, const char *used, const char *limit)
{
	return doc_number(quota, limit) > 0
		   ? (double)doc_number(quota, used) / (double)doc_number(quota, limit)
		   : 0;
}

double quota_share(const json_t *quota)
{
	return fmax(share_of_quota_limit(quota, "bytes", "max_bytes"),
	    share_of_quota_limit(quota, "keys", "max_keys"));
}

static long long percent_of_quota_limit(const json_t *quota, const char *used, const char *limit)
{
	return doc_number(quota, limit) > 0 ? 100 * doc_number(quota, used) / doc_number(quota, limit) : 0;
}

long long quota_percent(const json_t *quota)
{
	return MAX(percent_of_quota_limit(quota, "bytes", "max_bytes"),
	    percent_of_quota_limit(quota, "keys", "max_keys"));
}

static bool is_limit_zero(const json_t *quota, const char *limit)
{
	return doc_has(quota, limit) && doc_number(quota, limit) == 0;
}

bool quota_is_closed(const json_t *quota)
{
	return is_limit_zero(quota, "max_bytes") || is_limit_zero(quota, "max_keys");
}

void quota_put_use(const json_t *quota, struct buf *to)
{
	const long long keys = doc_number(quota, "keys"), max_keys = doc_number(quota, "max_keys");

	buf_append_text(to, quantity_bytes((double)doc_number(quota, "bytes")).text);
	if (is_limit_zero(quota, "max_bytes"))
		buf_append_text(to, " (closed)");
	else if (doc_has(quota, "max_bytes"))
		buf_printf(to, " of %s", quantity_bytes((double)doc_number(quota, "max_bytes")).text);
	buf_printf(to, ", %lld", keys);
	if (max_keys > 0)
		buf_printf(to, " of %lld", max_keys);
	buf_append_text(to, (max_keys > 0 ? max_keys : keys) == 1 ? " key" : " keys");
	if (is_limit_zero(quota, "max_keys"))
		buf_append_text(to, " (closed)");
}

bool quota_alarm_is_by_admin(const json_t *list)
{
	return strcmp(doc_text(list, "alarm_cause"), "admin") == 0;
}

void quota_put_alarm(const json_t *list, struct buf *to)
{
	const long long bytes = doc_number(list, "bytes_to_free");

	buf_append_text(to, "the alarm NOSPACE is on, so no write may add bytes: ");
	buf_append_text(
	    to, quota_alarm_is_by_admin(list) ? "an admin raised it" : "[state] quota is nearly used up");
	if (bytes > 0)
		buf_printf(to, ", and %lld byte%s must be freed", bytes, bytes == 1 ? "" : "s");
}
