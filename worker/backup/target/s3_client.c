#include "worker/backup/target/s3_client.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>
#include <sysexits.h>
#include <unistd.h>

#include "common/clock.h"
#include "common/net/web_client.h"
#include "common/random.h"
#include "common/report/log.h"

#define CONNECT_MS 5000L
#define TURN_MS 200
#define RESULT_BYTES_MAX ((size_t)16 << 20)
/* Of an answer that can only be an error, because a sink gets the others. */
#define ERROR_BYTES_MAX ((size_t)256 << 10)
#define PAUSE_MS_FIRST 100
#define PAUSE_MS_MAX 8000

static const struct s3_patience {
	unsigned attempts;
	int64_t silence_ms; /* ends an attempt */
	int64_t total_ms; /* no attempt begins later */
} s3_hurried = { 3, 2000, 1000 }, s3_usual = { 5, 10000, 15000 }, s3_persistent = { 10, 45000, 120000 };

/* An attempt that runs. */
struct s3_transfer {
	CURL *curl;
	struct curl_slist *headers;
	uint64_t received;
	curl_off_t moved;
	int64_t moved_at_ns; /* by the client's waited_ns */
	char curl_text[CURL_ERROR_SIZE];
};

static const struct s3_patience *patience_of_s3(const struct s3_exchange *x)
{
	return x->client->target->is_hurried ? &s3_hurried
	       : x->request->persists        ? &s3_persistent
					     : &s3_usual;
}

void s3_client_init(
    struct s3_client *c, struct target *t, struct bytes bucket, struct credential_source *credentials)
{
	*c = (struct s3_client){ .target = t, .bucket = bytes_dup_text(bucket), .credentials = credentials };
	web_client_init();
	if ((c->multi = curl_multi_init()) == NULL)
		fatalx(EX_OSERR, "cannot initialize libcurl");
	curl_multi_setopt(c->multi, CURLMOPT_MAXCONNECTS, TARGET_AHEAD + 1L);
}

void s3_client_fini(struct s3_client *c)
{
	curl_multi_cleanup(c->multi);
	s3_answer_fini(&c->answer);
	free(c->bucket);
}

/* --- while an attempt runs --- */

static void keep_s3_header(const struct s3_exchange *x, const char *name, struct buf *to)
{
	struct curl_header *h;

	if (curl_easy_header(x->transfer->curl, name, 0, CURLH_HEADER, -1, &h) == CURLHE_OK)
		buf_append_text(to, h->value);
}

static bool has_other_s3_header(const struct s3_exchange *x, const char *name, const char *than)
{
	struct curl_header *h;

	return curl_easy_header(x->transfer->curl, name, 0, CURLH_HEADER, -1, &h) == CURLHE_OK &&
	       strcasecmp(h->value, than) != 0;
}

static void keep_s3_head(struct s3_exchange *x)
{
	struct s3_answer *a = &x->answer;

	if (a->status != 0)
		return;
	curl_easy_getinfo(x->transfer->curl, CURLINFO_RESPONSE_CODE, &a->status);
	keep_s3_header(x, "ETag", &a->etag);
	keep_s3_header(x, "x-amz-bucket-region", &a->region);
	keep_s3_header(x, "Location", &a->location);
	if (has_other_s3_header(x, "x-amz-version-id", "null") ||
	    has_other_s3_header(x, "x-amz-delete-marker", "false"))
		x->client->target->shows_versions = true;
}

static enum err deliver_s3_data(struct s3_exchange *x, struct bytes data)
{
	const struct sink sink = x->request->sink;
	struct s3_answer *a = &x->answer;
	/* A server may ignore the range. */
	const size_t known = a->status == 206 ? 0 : MIN(data.size, x->delivered - x->transfer->received);

	if (x->version.size == 0)
		buf_append(&x->version, buf_bytes(&a->etag));
	if (a->etag.size > 0 && !bytes_equal(buf_bytes(&a->etag), buf_bytes(&x->version))) {
		buf_append_text(&a->why, "the file was replaced while it was read");
		return ERR_IO;
	}
	x->transfer->received += data.size;
	x->delivered += data.size - known;
	return known < data.size ? sink.put(sink.arg, bytes_from(data, known)) : ERR_OK;
}

static size_t on_s3_data(char *data, size_t unit, size_t count, void *arg)
{
	struct s3_exchange *x = arg;
	const struct bytes piece = bytes_of(data, unit * count);
	const size_t most = x->request->sink.put != NULL ? ERROR_BYTES_MAX : RESULT_BYTES_MAX;

	keep_s3_head(x);
	if (x->request->sink.put != NULL && x->answer.status / 100 == 2) {
		x->e = deliver_s3_data(x, piece);
	} else if (x->answer.body.size + piece.size <= most) {
		buf_append(&x->answer.body, piece);
	} else if (x->answer.status / 100 == 2) {
		buf_printf(&x->answer.why, "a response from S3 is larger than %zu MiB", most >> 20);
		x->e = ERR_IO;
	} else {
		x->e = s3_answer_judge(&x->answer, x->request, x->profile, x->client->bucket);
	}
	return x->e == ERR_OK ? piece.size : 0;
}

static int on_s3_progress(
    void *arg, curl_off_t down_total, curl_off_t down, curl_off_t up_total, curl_off_t up)
{
	struct s3_exchange *x = arg;
	struct s3_transfer *t = x->transfer;

	(void)down_total;
	(void)up_total;
	if (down + up != t->moved) {
		t->moved = down + up;
		t->moved_at_ns = x->client->waited_ns;
		x->client->target->progress++;
	}
	return x->client->waited_ns - t->moved_at_ns > span_ms(patience_of_s3(x)->silence_ms).ns;
}

/* --- its beginning and its end --- */

static void set_up_s3_transfer(CURL *curl, struct s3_exchange *x)
{
	const struct s3_request *q = x->request;

	curl_easy_setopt(curl, CURLOPT_PRIVATE, x);
	curl_easy_setopt(curl, CURLOPT_CUSTOMREQUEST, q->method);
	curl_easy_setopt(curl, CURLOPT_PATH_AS_IS, 1L);
	curl_easy_setopt(curl, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1);
	curl_easy_setopt(curl, CURLOPT_CONNECTTIMEOUT_MS, CONNECT_MS);
	curl_easy_setopt(curl, CURLOPT_BUFFERSIZE, 256L * 1024);
	curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, on_s3_data);
	curl_easy_setopt(curl, CURLOPT_WRITEDATA, x);
	curl_easy_setopt(curl, CURLOPT_XFERINFOFUNCTION, on_s3_progress);
	curl_easy_setopt(curl, CURLOPT_XFERINFODATA, x);
	curl_easy_setopt(curl, CURLOPT_NOPROGRESS, 0L);
	web_client_trust_file(curl, x->profile->ca_bundle);
	if (s3_request_has_body(q)) {
		curl_easy_setopt(curl, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)q->body.size);
		curl_easy_setopt(
		    curl, CURLOPT_POSTFIELDS, q->body.size > 0 ? (const char *)q->body.data : "");
	}
}

static void address_s3_transfer(struct s3_transfer *t, const struct s3_exchange *x)
{
	struct s3_message m = { 0 };
	char *rest = NULL;

	s3_request_spell(x->request, x->profile, x->client->bucket, x->delivered, time(NULL), &m);
	for (const char *line = strtok_r((char *)buf_text(&m.headers), "\n", &rest); line != NULL;
	    line = strtok_r(NULL, "\n", &rest))
		t->headers = curl_slist_append(t->headers, line);
	t->curl = web_client_new(buf_text(&m.url), WEB_PROXY, t->curl_text);
	curl_easy_setopt(t->curl, CURLOPT_HTTPHEADER, t->headers);
	buf_free(&m.url);
	buf_free(&m.headers);
}

void s3_exchange_begin(struct s3_exchange *x)
{
	struct s3_client *c = x->client;
	struct s3_transfer *t;

	s3_answer_fini(&x->answer);
	x->was_silent = false;
	if ((x->e = credential_source_get(c->credentials, c->target, &x->profile)) != ERR_OK) {
		x->answer.may_pass = x->request->persists && x->profile != NULL;
		return;
	}
	x->transfer = t = xmalloc(sizeof(*t));
	*t = (struct s3_transfer){ .moved_at_ns = c->waited_ns };
	address_s3_transfer(t, x);
	set_up_s3_transfer(t->curl, x);
	if (curl_multi_add_handle(c->multi, t->curl) != CURLM_OK)
		fatalx(EX_OSERR, "libcurl cannot start a request");
}

/* Its connection stays if the answer is complete. */
static void drop_s3_transfer(struct s3_exchange *x)
{
	curl_multi_remove_handle(x->client->multi, x->transfer->curl);
	curl_easy_cleanup(x->transfer->curl);
	curl_slist_free_all(x->transfer->headers);
	free(x->transfer);
	x->transfer = NULL;
}

void s3_exchange_fini(struct s3_exchange *x)
{
	if (x->transfer != NULL)
		drop_s3_transfer(x);
	s3_answer_fini(&x->answer);
	buf_free(&x->version);
	s3_profile_free(x->profile);
	x->profile = NULL;
}

static enum err explain_s3_transfer(struct s3_exchange *x, CURLcode code)
{
	const char *text = web_client_explain(code, x->transfer->curl_text);
	struct s3_answer *a = &x->answer;

	a->may_pass = code != CURLE_PEER_FAILED_VERIFICATION && code != CURLE_SSL_CACERT_BADFILE;
	x->was_silent = code == CURLE_ABORTED_BY_CALLBACK || code == CURLE_OPERATION_TIMEDOUT;
	if (!a->may_pass)
		buf_printf(&a->why, "cannot trust S3: %s; set ca_bundle to its CA certificate", text);
	else if (code == CURLE_ABORTED_BY_CALLBACK)
		buf_printf(
		    &a->why, "S3 has not responded for %" PRId64 " s", patience_of_s3(x)->silence_ms / 1000);
	else
		buf_printf(&a->why, "cannot reach S3: %s%s", text,
		    code == CURLE_SSL_CONNECT_ERROR ? "; check the scheme and port of endpoint_url" : "");
	return ERR_IO;
}

static void end_s3_attempt(struct s3_exchange *x, CURLcode code)
{
	struct s3_client *c = x->client;

	keep_s3_head(x);
	if (x->e == ERR_OK)
		x->e = code == CURLE_OK ? s3_answer_judge(&x->answer, x->request, x->profile, c->bucket)
					: explain_s3_transfer(x, code);
	c->target->progress += x->e == ERR_OK;
	drop_s3_transfer(x);
}

void s3_client_turn(struct s3_client *c, bool waits)
{
	const struct instant began = clock_now();
	const CURLMsg *m;
	int count;

	if (waits) {
		curl_multi_poll(c->multi, NULL, 0, TURN_MS, NULL);
		c->waited_ns += instant_between(began, clock_now()).ns;
	}
	if (curl_multi_perform(c->multi, &count) != CURLM_OK)
		fatalx(EX_OSERR, "libcurl cannot continue its requests");
	while ((m = curl_multi_info_read(c->multi, &count)) != NULL) {
		char *x = NULL;

		curl_easy_getinfo(m->easy_handle, CURLINFO_PRIVATE, &x);
		end_s3_attempt((struct s3_exchange *)x, m->data.result);
	}
}

/* --- retries --- */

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

		s3_exchange_begin(&x);
		while (x.transfer != NULL)
			s3_client_turn(c, true);
		if (x.answer.refuses_keys && credential_source_replace(c->credentials, c->target, x.profile))
			x.answer.may_pass = true;
		if (x.delivered > delivered) {
			began = clock_now();
			failures = 1;
		}
		if (!x.answer.may_pass || failures >= patience_of_s3(&x)->attempts ||
		    span_to_ms(instant_between(began, clock_now())) > patience_of_s3(&x)->total_ms)
			break;
		pause_s3_client(c, failures);
	}
	s3_answer_fini(&c->answer);
	c->answer = x.answer;
	buf_free(&x.version);
	s3_profile_free(x.profile);
	if (x.e == ERR_OK)
		credential_source_confirm(c->credentials);
	/* A sink explains its own error. */
	return c->answer.why.size > 0 ? target_fail(c->target, x.e, "%s", buf_text(&c->answer.why)) : x.e;
}
