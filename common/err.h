#ifndef COMMON_ERR_H
#define COMMON_ERR_H

/*
 * The errors in err.def. A function that can fail for an outside reason returns an enum err; 0 (ERR_OK) is success.
 * For programming errors there is assert(), and for a process that can't go on, fatal() (log.h).
 *
 * A caller that drops an error casts the call to void, and a comment says why. That is needless for a function which only words an
 * error and hands it back, such as target_fail().
 */

enum [[nodiscard]] err {
#define ERR(NAME, http, retry, text) ERR_##NAME,
#include "common/err.def"
#undef ERR
	ERR_COUNT
};

/* Whether and where a request may be repeated. */
enum err_retry { RETRY_NONE, RETRY_NEVER, RETRY_HERE, RETRY_LEADER };

/* The name in lower case, as in JSON answers ("not_leader"). Static memory. */
const char *err_name(enum err e);

/* A sentence for people. Static memory. */
const char *err_text(enum err e);

/* The HTTP status. */
int err_http(enum err e);

enum err_retry err_retry(enum err e);

/* Converts the errno of a file operation; ERR_IO if there is no better match. */
enum err err_from_errno(int error);

#endif
