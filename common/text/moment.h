#ifndef COMMON_TEXT_MOMENT_H
#define COMMON_TEXT_MOMENT_H

#include "common/buf.h"

/*
 * Parses a point in time as people type it, into milliseconds since 1970:
 *
 *	10m, -10m, 10 minutes ago	before `now_ms`
 *	14:30, yesterday 23:50:10	on the day of `now_ms`, or the day before
 *	2026-03-01, 2026-03-01 14:30:10.5
 *
 * Times of day are local, unless Z, UTC or an offset follows them. So RFC 3339 is read too.
 */
bool moment_parse(struct bytes text, int64_t now_ms, int64_t *out);

/* For error messages. */
#define MOMENT_EXAMPLES "10m, 14:30, \"yesterday 23:50\" or 2026-03-01T14:30:00Z"

#endif
