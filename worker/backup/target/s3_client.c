#include "worker/backup/target/s3_client.h"

#include <ctype.h>
#include <curl/curl.h>
#include <inttypes.h>
#include <openssl/evp.h>
#include <stdlib.h>
#include <sys/param.h>
#include <sysexits.h>
#include <unistd.h>

#include "common/clock.h"
#include "common/random.h"
#include "common/report/log.h"
#include "common/text/base64.h"
#include "worker/backup/target/xml.h"

#define CONNECT_MS 5000L
#define ANSWER_BYTES_MAX ((size_t)16 << 20)
#define PAUSE_MS_FIRST 100
#define PAUSE_MS_MAX 8000

static const struct s3_patience {
	unsigned attempts;
	int64_t silence_ms; /* ends an attempt */
	int64_t total_ms; /* no attempt begins later */
} s3_hurried = { 3, 2000, 1000 }, s3_usual = { 5, 10000, 15000 }, s3_persistent = { 10, 45000, 120000 };

struct s3_exchange {
	struct s3_client *client;
	const struct s3_request *request;
	uint64_t delivered; /* to the sink, in all attempts */
	enum err sink_error;
	/* Of one attempt: */
	uint64_t received;
	curl_off_t moved;
	struct instant moved_at;
	bool may_repeat;
	char curl_text[CURL_ERROR_SIZE];
};

static const struct s3_patience *patience_of_s3(const struct s3_exchange *x)
{
	return x->client->target->is_hurried ? &s3_hurried
	       : x->request->persists        ? &s3_persistent
					     : &s3_usual;
}

void s3_client_init(struct s3_client *c, struct target *t, struct bytes bucket, struct s3_profile *profile)
{
	*c = (struct s3_client){ .target = t, .bucket = bytes_dup_text(bucket), .profile = profile };
	if (curl_global_init(CURL_GLOBAL_SSL) != CURLE_OK || (c->curl = curl_easy_init()) == NULL)
		fatalx(EX_OSERR, "libcurl cannot start");
}

void s3_client_fini(struct s3_client *c)
{
	curl_easy_cleanup(c->curl);
	s3_profile_free(c->profile);
	s3_profile_free(c->next_profile);
	buf_free(&c->body);
	buf_free(&c->etag);
	free(c->bucket);
}

/* --- the request --- */

void s3_encode(struct buf *to, const char *text, const char *kept)
{
	for (const uint8_t *c = (const uint8_t *)text; *c != '\0'; c++)
		if ((isascii(*c) && isalnum(*c)) || strchr("-._~", *c) != NULL || strchr(kept, *c) != NULL)
			buf_append(to, bytes_of(c, 1));
		else
			buf_printf(to, "%%%02X", *c);
}

/* Amazon's certificates cover no bucket with a dot, and other servers seldom have names for buckets. */
static bool has_bucket_in_host(const struct s3_client *c)
{
	const char *style = c->profile->addressing;

	if (style != NULL && strcasecmp(style, "auto") != 0)
		return strcasecmp(style, "virtual") == 0;
	return c->profile->endpoint == NULL && strpbrk(c->bucket, "._") == NULL;
}

static void put_s3_url(struct buf *to, const struct s3_client *c, const struct s3_request *q)
{
	const struct s3_profile *p = c->profile;
	char *endpoint =
	    p->endpoint != NULL ? xstrdup(p->endpoint) : xasprintf("https://s3.%s.amazonaws.com", p->region);
	const int scheme_size = (int)(strcspn(endpoint, ":") + strlen("://"));

	if (has_bucket_in_host(c))
		buf_printf(to, "%.*s%s.%s", scheme_size, endpoint, c->bucket, endpoint + scheme_size);
	else
		buf_append_text(to, endpoint);
	to->size -= endpoint[strlen(endpoint) - 1] == '/';
	if (!has_bucket_in_host(c))
		buf_printf(to, "/%s", c->bucket);
	if (has_bucket_in_host(c) || q->key[0] != '\0')
		buf_append_text(to, "/");
	s3_encode(to, q->key, "/");
	if (q->query != NULL)
		buf_printf(to, "?%s", q->query);
	free(endpoint);
}

static bool has_s3_body(const struct s3_request *q)
{
	return strcmp(q->method, "PUT") == 0 || strcmp(q->method, "POST") == 0;
}

static void move_to_headers(struct curl_slist **headers, struct buf *line)
{
	*headers = curl_slist_append(*headers, buf_text(line));
	buf_free(line);
}

static struct curl_slist *make_s3_headers(const struct s3_exchange *x)
{
	const struct bytes body = x->request->body;
	struct curl_slist *headers = NULL;
	uint8_t digest[EVP_MAX_MD_SIZE];
	struct buf line = { 0 };
	unsigned size = 0;

	EVP_Digest(body.data, body.size, digest, &size, EVP_sha256(), NULL);
	buf_append_text(&line, "x-amz-content-sha256: ");
	for (unsigned i = 0; i < size; i++)
		buf_printf(&line, "%02x", digest[i]);
	move_to_headers(&headers, &line);
	/* A bucket with Object Lock demands it. */
	if (body.size > 0 && EVP_Digest(body.data, body.size, digest, &size, EVP_md5(), NULL) == 1) {
		buf_append_text(&line, "Content-MD5: ");
		text_put_base64(&line, bytes_of(digest, size));
		move_to_headers(&headers, &line);
	}
	if (x->client->profile->token != NULL) {
		buf_printf(&line, "x-amz-security-token: %s", x->client->profile->token);
		move_to_headers(&headers, &line);
	}
	if (x->delivered > 0) {
		buf_printf(&line, "Range: bytes=%" PRIu64 "-", x->delivered);
		move_to_headers(&headers, &line);
	}
	return has_s3_body(x->request) ? curl_slist_append(headers, "Content-Type: application/octet-stream")
				       : headers;
}

/* --- the answer --- */

static long status_of_s3(const struct s3_client *c)
{
	long status = 0;

	curl_easy_getinfo(c->curl, CURLINFO_RESPONSE_CODE, &status);
	return status;
}

static const char *header_of_s3(const struct s3_client *c, const char *name)
{
	struct curl_header *h;

	return curl_easy_header(c->curl, name, 0, CURLH_HEADER, -1, &h) == CURLHE_OK ? h->value : "";
}

static size_t on_s3_data(char *data, size_t unit, size_t count, void *arg)
{
	struct s3_exchange *x = arg;
	const struct sink sink = x->request->sink;
	const long status = status_of_s3(x->client);
	const size_t size = unit * count;
	size_t known;

	if (sink.put == NULL || status / 100 != 2) {
		buf_append(&x->client->body, bytes_of(data, size));
		return x->client->body.size <= ANSWER_BYTES_MAX ? size : 0;
	}
	/* A server may ignore the range. */
	known = status == 206 ? 0 : MIN(size, x->delivered - x->received);
	x->received += size;
	x->delivered += size - known;
	if (known < size)
		x->sink_error = sink.put(sink.arg, bytes_of(data + known, size - known));
	x->moved_at = clock_now();
	return x->sink_error == ERR_OK ? size : 0;
}

static int on_s3_progress(
    void *arg, curl_off_t down_total, curl_off_t down, curl_off_t up_total, curl_off_t up)
{
	struct s3_exchange *x = arg;

	(void)down_total;
	(void)up_total;
	if (down + up != x->moved) {
		x->moved = down + up;
		x->moved_at = clock_now();
		x->client->target->progress++;
	}
	return span_to_ms(instant_between(x->moved_at, clock_now())) > patience_of_s3(x)->silence_ms;
}

static void blank_out_secret(char *text, const char *secret)
{
	for (char *at = text; secret != NULL && (at = strstr(at, secret)) != NULL; at += strlen(secret))
		memset(at, '*', strlen(secret));
}

/* The rest of an error's document may repeat the request with its token, so only code and message are shown. */
static enum err explain_s3_error(struct s3_exchange *x, long status, const char *code)
{
	struct s3_client *c = x->client;
	const char *region = header_of_s3(c, "x-amz-bucket-region");
	const bool is_elsewhere = region[0] != '\0' && strcmp(region, c->profile->region) != 0;
	char *message = xml_find(buf_bytes(&c->body), "/Error/Message");
	const enum err e = strcmp(code, "NoSuchKey") == 0 ? ERR_NOT_FOUND
			   : status == 403                ? ERR_PERMISSION
							  : ERR_IO;

	x->may_repeat = status == 200 || status == 408 || status == 429 || (status >= 500 && status != 501) ||
			strcmp(code, "RequestTimeout") == 0 || strcmp(code, "OperationAborted") == 0 ||
			(x->request->persists && strcmp(code, "ExpiredToken") == 0);
	if (message == NULL)
		message = xstrdup(
		    code[0] != '\0' ? "no reason is given" : "that is no answer of S3; check endpoint_url");
	blank_out_secret(message, c->profile->secret);
	blank_out_secret(message, c->profile->token);
	target_fail(c->target, e, "S3 answers a %s with %ld %.64s: %.300s%s%.64s", x->request->method, status,
	    code, message, is_elsewhere ? "; set region = " : "", is_elsewhere ? region : "");
	free(message);
	return e;
}

/* A gateway may answer everything with a page of its own. */
static bool lacks_s3_receipt(const struct s3_exchange *x)
{
	return strcmp(x->request->method, "PUT") == 0 &&
	       (x->client->etag.size == 0 || x->client->body.size > 0);
}

/* A request can fail after its status 200 was sent. */
static enum err judge_s3_answer(struct s3_exchange *x)
{
	struct s3_client *c = x->client;
	const char *wanted = x->request->result;
	const long status = status_of_s3(c);
	char *result = wanted != NULL ? xml_find(buf_bytes(&c->body), wanted) : NULL;
	char *code = result == NULL ? xml_find(buf_bytes(&c->body), "/Error/Code") : NULL;
	enum err e = ERR_OK;

	buf_append_text(&c->etag, header_of_s3(c, "ETag"));
	if (status / 100 != 2 || code != NULL || (wanted != NULL && result == NULL) || lacks_s3_receipt(x))
		e = explain_s3_error(x, status, code != NULL ? code : "");
	free(result);
	free(code);
	return e;
}

/* --- attempts --- */

static void set_up_s3_transfer(CURL *curl, struct s3_exchange *x)
{
	const struct s3_profile *p = x->client->profile;
	const struct s3_request *q = x->request;
	char *scope = xasprintf("aws:amz:%s:s3", p->region);

	curl_easy_setopt(curl, CURLOPT_AWS_SIGV4, scope);
	curl_easy_setopt(curl, CURLOPT_USERNAME, p->key_id);
	curl_easy_setopt(curl, CURLOPT_PASSWORD, p->secret);
	curl_easy_setopt(curl, CURLOPT_CUSTOMREQUEST, q->method);
	curl_easy_setopt(curl, CURLOPT_PATH_AS_IS, 1L);
	curl_easy_setopt(curl, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1);
	curl_easy_setopt(curl, CURLOPT_SSLVERSION, (long)CURL_SSLVERSION_TLSv1_2);
	curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L);
	curl_easy_setopt(curl, CURLOPT_CONNECTTIMEOUT_MS, CONNECT_MS);
	curl_easy_setopt(curl, CURLOPT_BUFFERSIZE, 256L * 1024);
	curl_easy_setopt(curl, CURLOPT_ERRORBUFFER, x->curl_text);
	curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, on_s3_data);
	curl_easy_setopt(curl, CURLOPT_WRITEDATA, x);
	curl_easy_setopt(curl, CURLOPT_XFERINFOFUNCTION, on_s3_progress);
	curl_easy_setopt(curl, CURLOPT_XFERINFODATA, x);
	curl_easy_setopt(curl, CURLOPT_NOPROGRESS, 0L);
	if (p->ca_bundle != NULL) {
		curl_easy_setopt(curl, CURLOPT_CAINFO, p->ca_bundle);
		curl_easy_setopt(curl, CURLOPT_CAPATH, NULL);
	}
	if (has_s3_body(q)) {
		curl_easy_setopt(curl, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)q->body.size);
		curl_easy_setopt(
		    curl, CURLOPT_POSTFIELDS, q->body.size > 0 ? (const char *)q->body.data : "");
	}
	free(scope);
}

static enum err explain_s3_transfer(struct s3_exchange *x, CURLcode code)
{
	struct target *t = x->client->target;
	const char *text = x->curl_text[0] != '\0' ? x->curl_text : curl_easy_strerror(code);

	if (code == CURLE_PEER_FAILED_VERIFICATION || code == CURLE_SSL_CACERT_BADFILE)
		return target_fail(t, ERR_IO, "cannot trust S3: %s; ca_bundle names its authority", text);
	if (code == CURLE_WRITE_ERROR)
		return target_fail(
		    t, ERR_IO, "an answer of S3 has more than %zu MiB", ANSWER_BYTES_MAX >> 20);
	x->may_repeat = true;
	if (code == CURLE_ABORTED_BY_CALLBACK)
		return target_fail(
		    t, ERR_IO, "S3 has been silent for %" PRId64 " s", patience_of_s3(x)->silence_ms / 1000);
	return target_fail(t, ERR_IO, "cannot reach S3: %s%s", text,
	    code == CURLE_SSL_CONNECT_ERROR ? "; check the scheme and port of endpoint_url" : "");
}

static enum err attempt_s3_request(struct s3_exchange *x)
{
	struct s3_client *c = x->client;
	struct s3_profile *next = atomic_exchange(&c->next_profile, NULL);
	struct curl_slist *headers;
	struct buf url = { 0 };
	CURLcode code;
	enum err e;

	if (next != NULL) {
		s3_profile_free(c->profile);
		c->profile = next;
	}
	x->received = 0;
	x->moved_at = clock_now();
	x->may_repeat = false;
	buf_clear(&c->body);
	buf_clear(&c->etag);
	put_s3_url(&url, c, x->request);
	headers = make_s3_headers(x);
	curl_easy_setopt(c->curl, CURLOPT_URL, buf_text(&url));
	curl_easy_setopt(c->curl, CURLOPT_HTTPHEADER, headers);
	set_up_s3_transfer(c->curl, x);
	code = curl_easy_perform(c->curl);
	if ((e = x->sink_error) == ERR_OK)
		e = code == CURLE_OK ? judge_s3_answer(x) : explain_s3_transfer(x, code);
	/* The connection stays. */
	curl_easy_reset(c->curl);
	curl_slist_free_all(headers);
	buf_free(&url);
	return e;
}

static void pause_s3_client(const struct s3_client *c, unsigned failures)
{
	const uint64_t step_us = (PAUSE_MS_FIRST / 2 + random_secret() % PAUSE_MS_FIRST) * 1000;
	unsigned steps = MIN(1U << (failures - 1), PAUSE_MS_MAX / PAUSE_MS_FIRST);

	do
		usleep((useconds_t)step_us);
	while (--steps > 0 && !c->target->is_hurried);
}

enum err s3_send(struct s3_client *c, const struct s3_request *q)
{
	struct s3_exchange x = { .client = c, .request = q };
	struct instant began = clock_now();

	for (unsigned failures = 1;; failures++) {
		const uint64_t delivered = x.delivered;
		const enum err e = attempt_s3_request(&x);

		c->target->progress += e == ERR_OK;
		if (x.delivered > delivered) {
			began = clock_now();
			failures = 1;
		}
		if (!x.may_repeat || failures >= patience_of_s3(&x)->attempts ||
		    span_to_ms(instant_between(began, clock_now())) > patience_of_s3(&x)->total_ms)
			return e;
		pause_s3_client(c, failures);
	}
}
