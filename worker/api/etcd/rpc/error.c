#include "worker/api/etcd/rpc/error.h"

#include <stdio.h>

#include "common/report/etcd_words.h"
#include "worker/api/denial.h"
#include "worker/api/quota_refusal.h"

static const struct {
	enum grpc_code code;
	const char *text;
} etcd_errors[] = {
#define ETCD_ERROR(NAME, code, text) { GRPC_##code, text },
#include "worker/api/etcd/rpc/error.def"
#undef ETCD_ERROR
};

static const struct {
	enum err ours;
	enum etcd_error theirs;
} equivalents[] = {
	{ ERR_NO_KEY, ETCD_KEY_NOT_FOUND },
	{ ERR_COMPACTED, ETCD_COMPACTED },
	{ ERR_FUTURE, ETCD_FUTURE },
	{ ERR_FULL, ETCD_NO_SPACE },
	{ ERR_NO_SPACE, ETCD_NO_SPACE },
	{ ERR_BUSY, ETCD_TOO_MANY_REQUESTS },
	{ ERR_LIMITED, ETCD_TOO_MANY_REQUESTS },
	{ ERR_NO_LEASE, ETCD_NO_LEASE },
	{ ERR_LEASE_EXISTS, ETCD_LEASE_EXISTS },
	{ ERR_FORBIDDEN, ETCD_PERMISSION_DENIED },
	{ ERR_NO_PRINCIPAL, ETCD_NO_USER },
	{ ERR_NO_ROLE, ETCD_NO_ROLE },
	{ ERR_NO_ADMIN, ETCD_AUTH_MANAGEMENT },
	{ ERR_NO_LEADER, ETCD_NO_LEADER },
	{ ERR_NOT_LEADER, ETCD_NOT_LEADER },
	{ ERR_LOST, ETCD_LEADER_CHANGED },
	{ ERR_NO_QUORUM, ETCD_UNHEALTHY },
	{ ERR_UNSTARTED, ETCD_TOO_FEW_STARTED },
	{ ERR_URL_IN_USE, ETCD_URL_EXISTS },
	{ ERR_LEARNERS, ETCD_TOO_MANY_LEARNERS },
	{ ERR_NOT_LEARNER, ETCD_NOT_LEARNER },
	{ ERR_LEARNER_LAGS, ETCD_LEARNER_NOT_READY },
	{ ERR_VERSION, ETCD_NOT_CAPABLE },
	{ ERR_TIMEOUT, ETCD_TIMEOUT },
	{ ERR_RESTARTED, ETCD_CONNECTION_LOST },
};

enum grpc_code etcd_fail(struct buf *why, enum etcd_error e)
{
	buf_clear(why);
	buf_append_text(why, etcd_errors[e].text);
	return etcd_errors[e].code;
}

enum grpc_code etcd_fail_with(struct buf *why, enum grpc_code code, const char *format, ...)
{
	struct etcd_words said;
	va_list args;

	va_start(args, format);
	/* Format before `why` is cleared, because an argument may point into it. */
	said = etcd_words_vprintf(format, args);
	va_end(args);
	buf_clear(why);
	buf_printf(why, "holdfast: %.511s", said.text);
	return code;
}

enum grpc_code etcd_fail_with_text(struct buf *why, enum grpc_code code, enum err e, struct bytes text)
{
	/* These quote keys and names, and name no option. */
	const bool quotes_client = e == ERR_QUOTA || e == ERR_FORBIDDEN;
	const struct etcd_words said = etcd_words_printf("%.*s", (int)text.size, (const char *)text.data);

	return etcd_fail_with(why, code, "%s", quotes_client ? said.text : etcd_words_of(said.text).text);
}

/* Clients try another node after Unavailable, and after nothing else. */
static enum grpc_code choose_grpc_code(enum err e)
{
	if (e == ERR_TOO_LARGE || e == ERR_QUOTA)
		return GRPC_RESOURCE_EXHAUSTED;
	if (err_retry(e) == RETRY_HERE || err_retry(e) == RETRY_LEADER || err_http(e) == 503)
		return GRPC_UNAVAILABLE;
	switch (err_http(e)) {
	case 403:
		return GRPC_PERMISSION_DENIED;
	case 404:
		return GRPC_NOT_FOUND;
	case 409:
	case 410:
	case 412:
		return GRPC_FAILED_PRECONDITION;
	default:
		return err_http(e) >= 500 ? GRPC_INTERNAL : GRPC_INVALID_ARGUMENT;
	}
}

enum grpc_code etcd_fail_for(struct buf *why, const struct answer *a)
{
	struct bytes text = a->text.size > 0 ? a->text : bytes_text(err_text(a->error));
	const struct kv_quota_refusal quota = quota_refusal_of(&a->result);

	if (quota_refusal_is_of_state(&quota))
		return etcd_fail(why, ETCD_NO_SPACE);
	if (a->token_too_long)
		return etcd_fail_with(why, GRPC_UNAUTHENTICATED, "%s", DENIAL_LONG_JWT);
	if ((a->unknown_user && a->needs.size > 0) || a->etcd_jwt_fault == ETCD_JWT_UNKNOWN_USER)
		return etcd_fail(why, ETCD_PERMISSION_DENIED);
	if (a->etcd_jwt_fault != ETCD_JWT_NO_FAULT)
		return etcd_fail(
		    why, a->etcd_jwt_fault == ETCD_JWT_OLD_REVISION ? ETCD_OLD_REVISION : ETCD_USER_EMPTY);
	/* If the answer names no missing grant, the caller has shown a token that is not valid. */
	if (a->error == ERR_UNAUTHENTICATED)
		return etcd_fail(why, a->needs.size == 0 ? ETCD_INVALID_TOKEN : ETCD_USER_EMPTY);
	/* With this error in its result, the request was small enough, but asked for too much. */
	if (a->error == ERR_TOO_LARGE && a->result.error != ERR_TOO_LARGE)
		return etcd_fail(why, ETCD_TOO_LARGE);
	for (size_t i = 0; i < countof(equivalents); i++)
		if (equivalents[i].ours == a->error)
			return etcd_fail(why, equivalents[i].theirs);
	return etcd_fail_with_text(why, choose_grpc_code(a->error), a->error, text);
}

enum grpc_code etcd_fail_for_running(struct buf *why, const struct answer *a, bool by_login)
{
	/* An anonymous caller lacks a grant. A principal's own token would be refused again. */
	if (a->error == ERR_UNAUTHENTICATED && (by_login || a->needs.size > 0))
		return etcd_fail_with(
		    why, GRPC_UNAVAILABLE, "this stream needs a new login; log in, and resume");
	return etcd_fail_for(why, a);
}
