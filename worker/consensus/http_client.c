#include <openssl/ssl.h>
#include <stdlib.h>
#include <string.h>
#include <sysexits.h>

#include "common/net/addr.h"
#include "common/net/web_client.h"
#include "common/report/etcd_words.h"
#include "common/report/log.h"
#include "common/tls/policy.h"
#include "common/tls/tls.h"
#include "worker/consensus/http_client.h"

#define CONNECT_MS 2000
/* Longer than a node's default request timeout, so that its reason for giving up still arrives. */
#define ANSWER_MS 8000
#define ANSWER_BYTES_MAX 65536

static void set_up(CURL *handle, struct curl_slist *headers, const char *body)
{
	WEB_SET(handle, CURLOPT_CONNECTTIMEOUT_MS, (long)CONNECT_MS);
	WEB_SET(handle, CURLOPT_TIMEOUT_MS, (long)ANSWER_MS);
	if (body != NULL) {
		WEB_SET(handle, CURLOPT_HTTPHEADER, headers);
		WEB_SET(handle, CURLOPT_POSTFIELDS, body);
	}
}

struct http_client_keys http_client_keys_of(const struct conf *c)
{
	bool has_authorities = c->cluster_tls_ca.path[0] != '\0';
	/* The other nodes most likely require a certificate if this one does. */
	bool shows_own = c->cluster_tls_certificate.path[0] == '\0' && c->http_tls_clients == CLIENTS_REQUIRE;
	const conf_file *authorities = has_authorities ? &c->cluster_tls_ca : &c->http_tls_certificate;
	const conf_file *certificate = shows_own ? &c->http_tls_certificate : &c->cluster_tls_certificate;
	const conf_key *key = shows_own ? &c->http_tls_key : &c->cluster_tls_key;
	char *token = bytes_dup_text(buf_bytes(&c->cluster_token_file.content));

	token[strcspn(token, "\r\n")] = '\0';
	return (struct http_client_keys){
		.authorities = blob_new(buf_bytes(&authorities->content)),
		.certificate = blob_new(buf_bytes(&certificate->content)),
		.key = blob_new(buf_bytes(&key->content)),
		.trusts_system = !has_authorities,
		.like_go = tls_is_like_go(c),
		.token = token,
	};
}

void http_client_keys_free(struct http_client_keys *t)
{
	blob_unref(t->authorities);
	blob_unref(t->certificate);
	blob_unref(t->key);
	free(t->token);
}

static void set_pem(CURL *handle, CURLoption option, struct blob *pem)
{
	struct curl_blob borrowed = { pem->data, pem->size, CURL_BLOB_NOCOPY };

	if (pem->size > 0)
		WEB_SET(handle, option, &borrowed);
}

static CURLcode set_up_trust(CURL *handle, void *context, void *arg)
{
	const struct http_client_keys *t = arg;

	(void)handle;
	/* libcurl looks there by itself only if it is given no other authorities, or was built with the name of a directory. */
	if (t->trusts_system && t->authorities->size > 0)
		SSL_CTX_set_default_verify_paths(context);
	if (t->like_go)
		tls_policy_verify_like_go(context);
	return CURLE_OK;
}

static void set_up_tls(CURL *handle, const struct http_client_keys *t)
{
	set_pem(handle, CURLOPT_CAINFO_BLOB, t->authorities);
	if (!t->trusts_system)
		WEB_SET(handle, CURLOPT_CAPATH, NULL);
	if (t->like_go || (t->trusts_system && t->authorities->size > 0)) {
		WEB_SET(handle, CURLOPT_SSL_CTX_FUNCTION, set_up_trust);
		WEB_SET(handle, CURLOPT_SSL_CTX_DATA, t);
	}
	set_pem(handle, CURLOPT_SSLCERT_BLOB, t->certificate);
	set_pem(handle, CURLOPT_SSLKEY_BLOB, t->key);
}

static void set_up_token(CURL *handle, const char *token)
{
	if (token[0] == '\0')
		return;
	WEB_SET(handle, CURLOPT_HTTPAUTH, CURLAUTH_BEARER);
	WEB_SET(handle, CURLOPT_XOAUTH2_BEARER, token);
}

static struct curl_slist *make_node_headers(void)
{
	struct curl_slist *headers = curl_slist_append(NULL, "Content-Type: application/json");

	/* Otherwise a name that leads to a loopback listener would be taken for DNS rebinding. */
	return curl_slist_append(headers, "Sec-Holdfast-Client: node");
}

static const char *denial_of(long status, const char *token)
{
	if (status != 401 && status != 403)
		return NULL;
	if (token[0] == '\0')
		return "its access control refuses this node: set [cluster] token_file to a file with an "
		       "admin's token";
	return status == 401
		   ? "it does not recognize the token in [cluster] token_file: put an admin's token there"
		   : "the principal of [cluster] token_file may not do this: make it an admin";
}

/* `said` is libcurl's own text. Returns NULL if the error has nothing to do with TLS. */
static const char *tls_problem_of(CURLcode e, const char *said, struct http_client_answer *out)
{
	const char *advice;

	if (e == CURLE_PEER_FAILED_VERIFICATION)
		advice = "its certificate must name that host, and its CA must be in [cluster] tls_ca";
	else if (e == CURLE_SSL_CONNECT_ERROR)
		advice = "is this an HTTP address that speaks TLS?";
	else if (e == CURLE_RECV_ERROR || e == CURLE_SEND_ERROR)
		advice = "does it accept this node's [cluster] tls_certificate?";
	else
		return NULL;
	snprintf(out->detail, sizeof(out->detail), "%s; %.140s", said, etcd_words_of(advice).text);
	return out->detail;
}

static const char *problem_of(CURLcode e)
{
	switch ((int)e) {
	case CURLE_GOT_NOTHING:
	case CURLE_RECV_ERROR:
	case CURLE_UNSUPPORTED_PROTOCOL: /* libcurl mistakes other protocols for HTTP/0.9 */
	case CURLE_WEIRD_SERVER_REPLY:
		return "no HTTP response: is this a peer address? An HTTP address is required here";
	}
	return curl_easy_strerror(e);
}

void http_client_request(struct http_client_answer *out, const struct http_client_keys *keys,
    const char *address, const char *path, const char *body)
{
	struct curl_slist *headers = make_node_headers();
	char *origin = endpoint_url(address), *url = xasprintf("%s%s", origin, path);
	bool secure = bytes_begins(bytes_text(url), bytes_text("https:"));
	char said[CURL_ERROR_SIZE] = "";
	CURL *handle = web_client_new(url, 0, said);
	struct web_body answer = { &out->body, ANSWER_BYTES_MAX };
	CURLcode e;

	if (headers == NULL)
		fatalx(EX_OSERR, "cannot initialize libcurl");
	out->status = 0;
	out->problem = NULL;
	buf_clear(&out->body);
	set_up(handle, headers, body);
	web_client_collect(handle, &answer);
	set_up_tls(handle, keys);
	set_up_token(handle, keys->token);
	if ((e = curl_easy_perform(handle)) == CURLE_OK)
		curl_easy_getinfo(handle, CURLINFO_RESPONSE_CODE, &out->status);
	else if (!secure || (out->problem = tls_problem_of(e, said, out)) == NULL)
		out->problem = problem_of(e);
	out->failed_in_tls = out->problem == out->detail;
	out->denial = denial_of(out->status, keys->token);
	curl_easy_cleanup(handle);
	curl_slist_free_all(headers);
	free(url);
	free(origin);
}
