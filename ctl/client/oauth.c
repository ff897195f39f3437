#include "ctl/client/oauth.h"

#include <string.h>

#include "common/net/web_client.h"
#include "common/net/web_url.h"
#include "common/text/url.h"
#include "config.h"

#define ISSUER_ANSWER_BYTES_MOST (1u << 20)

bool oauth_url_is_safe(const char *url)
{
	return bytes_begins(bytes_text(url), bytes_text("https://")) ||
	       (bytes_begins(bytes_text(url), bytes_text("http://")) && web_url_is_loopback(url));
}

/* Returns the status, or 0 with the reason in *why. */
static long send_form(
    const char *url, const char *ca, const char *form, struct span limit, struct buf *body, struct buf *why)
{
	struct web_body answer = { body, ISSUER_ANSWER_BYTES_MOST };
	char problem[CURL_ERROR_SIZE] = "";
	SCOPED_TEXT shown = url_without_secrets(url);
	CURL *easy = web_client_new(url, WEB_SIGNALS | (web_url_is_loopback(url) ? 0 : WEB_PROXY), problem);
	long status = 0;
	CURLcode code;

	curl_easy_setopt(easy, CURLOPT_POSTFIELDS, form);
	curl_easy_setopt(easy, CURLOPT_USERAGENT, "holdfastctl/" PACKAGE_VERSION);
	curl_easy_setopt(easy, CURLOPT_TIMEOUT_MS, (long)span_to_ms(limit) + 1);
	web_client_collect(easy, &answer);
	web_client_trust_text(easy, bytes_text(ca));
	if ((code = curl_easy_perform(easy)) == CURLE_OK)
		curl_easy_getinfo(easy, CURLINFO_RESPONSE_CODE, &status);
	else if (code == CURLE_WRITE_ERROR)
		buf_printf(why, "%s: the answer has more than %u bytes", shown, ISSUER_ANSWER_BYTES_MOST);
	else
		buf_printf(why, "%s: %s%s", shown, web_client_explain(code, problem),
		    code == CURLE_PEER_FAILED_VERIFICATION ? "; for a private CA, log in with --issuer-ca"
							   : "");
	curl_easy_cleanup(easy);
	return status;
}

json_t *oauth_post(
    const json_t *sign_in, const char *url, const char *const fields[], struct span limit, struct buf *why)
{
	SCOPED_BUF form = { 0 }, body = { 0 };
	SCOPED_TEXT shown = url_without_secrets(url);
	json_t *answer = NULL;
	long status = 0;

	buf_clear(why);
	buf_append_text(&form, "client_id=");
	percent_encode(&form, bytes_text(doc_text(sign_in, "client_id")));
	for (; *fields != NULL; fields += 2) {
		buf_printf(&form, "&%s=", fields[0]);
		percent_encode(&form, bytes_text(fields[1]));
	}
	if (oauth_url_is_safe(url))
		status = send_form(url, doc_text(sign_in, "issuer_ca"), buf_text(&form), limit, &body, why);
	else
		buf_printf(why, "%s is neither HTTPS nor on loopback", shown);
	if (status != 0)
		answer = doc_parse(buf_bytes(&body));
	if (doc_has(answer, "error"))
		buf_printf(why, "the issuer says %s%s%s", doc_text(answer, "error"),
		    doc_has(answer, "error_description") ? ": " : "", doc_text(answer, "error_description"));
	else if (status != 0 && (status != 200 || !json_is_object(answer)))
		buf_printf(why, "%s answers with HTTP %ld, which is not a valid response from an issuer",
		    shown, status);
	return answer;
}
