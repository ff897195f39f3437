#ifndef COMMON_REPORT_LOG_LIMIT_H
#define COMMON_REPORT_LOG_LIMIT_H

#include "common/clock.h"

/* Limits one kind of log line, so that it can't fill the log. */
struct log_limit {
	struct instant since;
	unsigned lines;
};
/* Call it before each line. Returns true at most `most` times a minute. */
bool log_limit_allows(struct log_limit *l, struct instant now, unsigned most);
#define LOG_LIMIT_CHANGES 20
#define LOG_LIMIT_REFUSALS 2

#endif
