#include "worker/signon/fetch.h"

#include <stdio.h>

#include "common/net/web_client.h"
#include "common/text/json_doc.h"
#include "common/text/url.h"
#include "config.h"
#include "worker/signon/issuer_url.h"
#include "worker/signon/jwt.h"
#include "worker/signon/keys.h"

#define CONNECT_MS 5000L
#define ANSWER_MS 10000L
#define ANSWER_BYTES_MAX ((size_t)1024 * 1024)
#define DISCOVERY_PATH "/.well-known/openid-configuration"

/* Only the first problem is kept. It may quote the issuer, and goes to logs and terminals. */
__attribute__((format(printf, 2, 3))) static void note_fetch_problem(
    struct fetched *out, const char *format, ...)
{
	char text[640];
	va_list args;

	va_start(args, format);
	vsnprintf(text, sizeof(text), format, args);
	va_end(args);
	for (char *c = text; *c != '\0'; c++)
		if (*c < ' ' || *c > '~')
			*c = '?';
	if (out->problem.size == 0)
		buf_append_text(&out->problem, text);
}

/* --- HTTP --- */

static CURL *prepare_fetch(const char *url, struct bytes ca, struct web_body *body, char *said)
{
	/* The proxy of the environment must not answer in place of this machine. */
	CURL *handle =
	    web_client_new(url, issuer_url_judge(bytes_text(url)) == URL_LOOPBACK ? 0 : WEB_PROXY, said);

	WEB_SET(handle, CURLOPT_USERAGENT, "holdfast/" PACKAGE_VERSION);
	WEB_SET(handle, CURLOPT_CONNECTTIMEOUT_MS, CONNECT_MS);
	WEB_SET(handle, CURLOPT_TIMEOUT_MS, ANSWER_MS);
	web_client_collect(handle, body);
	web_client_trust_text(handle, ca);
	return handle;
}

static const char *advise_on_status(long status)
{
	if (status == 401 || status == 403)
		return "; it must be open to clients without credentials";
	return status >= 300 && status < 400 ? "; redirects are not followed" : "";
}

/* Returns a JSON object, or NULL after a problem. `member` is the one of the issuer that has led to the URL. */
static json_t *fetch_document(
    const struct kv_issuer *is, const char *member, const char *url, struct fetched *out)
{
	char said[CURL_ERROR_SIZE] = "", *shown = url_without_secrets(url);
	struct buf body = { 0 };
	CURL *handle = prepare_fetch(url, is->ca, &(struct web_body){ &body, ANSWER_BYTES_MAX }, said);
	const CURLcode e = curl_easy_perform(handle);
	json_t *document = NULL;
	long status = 0;

	if (e == CURLE_OK)
		curl_easy_getinfo(handle, CURLINFO_RESPONSE_CODE, &status);
	if (e == CURLE_WRITE_ERROR)
		note_fetch_problem(out, "%s: %.300s sends more than 1 MiB, the limit", member, shown);
	else if (e != CURLE_OK)
		note_fetch_problem(out, "%s: cannot get %.300s: %s",
		    e == CURLE_PEER_FAILED_VERIFICATION ? "ca" : member, shown, web_client_explain(e, said));
	else if (status != 200)
		note_fetch_problem(out, "%s: %.300s answers with status %ld%s", member, shown, status,
		    advise_on_status(status));
	else if ((document = jwt_parse_object(buf_bytes(&body))) == NULL)
		note_fetch_problem(out, "%s: %.300s sends no JSON object", member, shown);
	curl_easy_cleanup(handle);
	buf_free(&body);
	free(shown);
	return document;
}

/* --- discovery --- */

/* An issuer on another machine must not send this node to its own loopback ports. */
static bool is_discovered_url_safe(const struct kv_issuer *is, struct bytes url)
{
	const enum url_safety safety = issuer_url_judge(url);

	return safety == URL_HTTPS || (safety == URL_LOOPBACK && issuer_url_judge(is->url) == URL_LOOPBACK);
}

static void take_endpoints(const struct kv_issuer *is, const json_t *discovered, struct fetched *out)
{
	static const char *const names[] = { "authorization_endpoint", "token_endpoint",
		"device_authorization_endpoint" };
	json_t *endpoints = json_object();

	for (size_t i = 0; i < countof(names); i++)
		if (is_discovered_url_safe(is, jwt_text(discovered, names[i])))
			doc_set_bytes(endpoints, names[i], jwt_text(discovered, names[i]));
	if (!doc_has(endpoints, "token_endpoint"))
		note_fetch_problem(out, "client_id: the issuer's discovery document has no token_endpoint "
					"with https, so nobody can sign in");
	doc_put(endpoints, &out->endpoints);
	json_decref(endpoints);
}

/* OpenID Connect Discovery 1.0 §4. NULL after a problem. */
static json_t *discover_issuer(const struct kv_issuer *is, struct fetched *out)
{
	const size_t size = is->url.size - (is->url.data[is->url.size - 1] == '/');
	char *url = xasprintf("%.*s" DISCOVERY_PATH, (int)size, (const char *)is->url.data);
	json_t *discovered = fetch_document(is, "issuer", url, out);

	if (discovered != NULL && !bytes_equal(jwt_text(discovered, "issuer"), is->url)) {
		note_fetch_problem(out,
		    "issuer: %.200s calls the issuer \"%.200s\"; the two must be equal, including any "
		    "trailing slash",
		    url, doc_text(discovered, "issuer"));
		json_decref(discovered);
		discovered = NULL;
	}
	free(url);
	return discovered;
}

/* --- keys --- */

static void fetch_key_set(
    const struct kv_issuer *is, const char *member, struct bytes where, struct fetched *out)
{
	char *url = bytes_dup_text(where), *shown = url_without_secrets(url);
	json_t *set = fetch_document(is, member, url, out);
	const char *problem = set != NULL ? keys_from_set(set, &out->keys, &out->key_count) : NULL;

	out->has_keys = set != NULL && problem == NULL;
	if (out->has_keys && out->key_count == 0)
		problem = "has no supported signing key";
	if (problem != NULL)
		note_fetch_problem(out, "%s: %.300s %s", member, shown, problem);
	json_decref(set);
	free(shown);
	free(url);
}

static bool needs_discovered_keys(const struct kv_issuer *is)
{
	return is->keys.size == 0 && is->keys_url.size == 0;
}

bool fetch_is_needed(const struct kv_issuer *is)
{
	return is->keys.size == 0 || is->client_id.size > 0;
}

void fetch_run(const struct kv_issuer *is, struct fetched *out)
{
	json_t *discovered = NULL;

	if (is->keys_url.size > 0)
		fetch_key_set(is, "keys_url", is->keys_url, out);
	if ((needs_discovered_keys(is) || is->client_id.size > 0) &&
	    (discovered = discover_issuer(is, out)) == NULL)
		return;
	if (needs_discovered_keys(is) && is_discovered_url_safe(is, jwt_text(discovered, "jwks_uri")))
		fetch_key_set(is, "issuer", jwt_text(discovered, "jwks_uri"), out);
	else if (needs_discovered_keys(is))
		note_fetch_problem(out, "issuer: its discovery document has no jwks_uri with https, or one "
					"on loopback; set keys_url");
	if (is->client_id.size > 0)
		take_endpoints(is, discovered, out);
	json_decref(discovered);
}

void fetched_fini(struct fetched *f)
{
	buf_free(&f->keys);
	buf_free(&f->endpoints);
	buf_free(&f->problem);
}
