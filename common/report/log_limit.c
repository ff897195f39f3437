#include "common/report/log_limit.h"

#define LOG_LIMIT_MS 60000

bool log_limit_allows(struct log_limit *l, struct instant now, unsigned most)
{
	if (l->lines == 0 || instant_between(l->since, now).ns >= span_ms(LOG_LIMIT_MS).ns)
		*l = (struct log_limit){ .since = now };
	return l->lines++ < most;
}
