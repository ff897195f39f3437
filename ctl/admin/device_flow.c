#include "ctl/admin/device_flow.h"

#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "ctl/cli/options.h"
#include "ctl/client/credentials.h"
#include "ctl/client/oauth.h"
#include "ctl/client/sign_in.h"
#include "ctl/io/output.h"

#define INTERVAL_S 5 /* §3.2 and §3.5: the default, and the step of slow_down */
#define WAIT_S_MOST 3600
#define FAILURES_MOST 3

static json_t *request_device_code(const json_t *issuer, const json_t *sign_in)
{
	SCOPED_BUF scopes = { 0 }, why = { 0 };
	json_t *scope, *code;

	for (size_t i = 0; json_is_string(scope = doc_at(issuer, "scopes", i)); i++)
		buf_printf(&scopes, "%s%s", i > 0 ? " " : "", json_string_value(scope));
	code = oauth_post(sign_in, doc_text(issuer, "device_authorization_endpoint"),
	    (const char *const[]){ "scope", buf_text(&scopes), NULL }, option_span(OPT_TIMEOUT), &why);
	if (why.size > 0)
		quit(EXIT_FAILED, "cannot begin the sign-in: %s", buf_text(&why));
	if (*doc_text(code, "device_code") == '\0' || *doc_text(code, "user_code") == '\0' ||
	    !oauth_url_is_safe(doc_text(code, "verification_uri")))
		quit(EXIT_FAILED,
		    "the issuer's response lacks a device_code, a user_code or an HTTPS verification_uri");
	return code;
}

static long long read_seconds(const json_t *code, const char *name, long long otherwise)
{
	return doc_number(code, name) > 0 ? MIN(doc_number(code, name), WAIT_S_MOST) : otherwise;
}

static json_t *poll_for_tokens(const json_t *code, const json_t *sign_in)
{
	const char *const fields[] = { "grant_type", "urn:ietf:params:oauth:grant-type:device_code",
		"device_code", doc_text(code, "device_code"), NULL };
	const struct instant deadline =
	    instant_add(clock_now(), span_ms(1000 * read_seconds(code, "expires_in", WAIT_S_MOST)));
	long long interval_s = read_seconds(code, "interval", INTERVAL_S);
	struct buf why = { 0 };
	int failures = 0;

	while (!instant_passed(deadline, instant_add(clock_now(), span_ms(1000 * interval_s)))) {
		const char *error;
		json_t *answer;

		sleep((unsigned)interval_s);
		answer = oauth_post(
		    sign_in, doc_text(sign_in, "token_endpoint"), fields, option_span(OPT_TIMEOUT), &why);
		if (why.size == 0) {
			buf_free(&why);
			return answer;
		}
		error = doc_text(answer, "error");
		failures = *error == '\0' ? failures + 1 : 0;
		if (strcmp(error, "expired_token") == 0)
			break;
		if (strcmp(error, "access_denied") == 0)
			quit(EXIT_DENIED, "the sign-in was denied: %s", buf_text(&why));
		if (strcmp(error, "slow_down") == 0)
			interval_s += INTERVAL_S;
		else if (*error == '\0' ? failures == FAILURES_MOST
					: strcmp(error, "authorization_pending") != 0)
			quit(EXIT_FAILED, "cannot finish the sign-in: %s", buf_text(&why));
		json_decref(answer);
	}
	quit(EXIT_FAILED, "the code has expired; run holdfastctl login again");
}

void device_flow_run(const json_t *issuer, json_t *sign_in)
{
	json_t *code = request_device_code(issuer, sign_in), *answer;
	const char *complete = doc_text(code, "verification_uri_complete");

	/* The cluster chooses the issuer and the client, so the user must see for whom the token is. */
	remark("signing in at %s, for its client %s", doc_text(issuer, "issuer"),
	    doc_text(sign_in, "client_id"));
	remark("open %s and %s the code %s",
	    oauth_url_is_safe(complete) ? complete : doc_text(code, "verification_uri"),
	    oauth_url_is_safe(complete) ? "confirm" : "enter", doc_text(code, "user_code"));
	answer = poll_for_tokens(code, sign_in);
	if (!sign_in_take_tokens(sign_in, answer))
		quit(EXIT_FAILED, "the issuer's response has no ID token that is a JWT of up to %d bytes",
		    TOKEN_BYTES_MOST);
	json_decref(answer);
	json_decref(code);
}
