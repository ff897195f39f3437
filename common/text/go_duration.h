#ifndef COMMON_TEXT_GO_DURATION_H
#define COMMON_TEXT_GO_DURATION_H

#include "common/mem.h"

enum go_duration {
	GO_DURATION_OK,
	GO_DURATION_TOO_LARGE, /* well-formed, but beyond 292 years; *ns is INT64_MAX or its negative */
	GO_DURATION_MALFORMED,
};

/* Parses a duration as Go's time.ParseDuration() does: "1.5s", "-2h45m", "30m1h", "0". Holdfast's own syntax is in quantity.h. */
enum go_duration go_duration_parse(struct bytes text, int64_t *ns);

#endif
