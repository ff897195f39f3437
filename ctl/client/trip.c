#include "ctl/client/trip.h"

#include <fcntl.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/ipc/promotion.h"
#include "common/net/web_client.h"
#include "common/tls/policy.h"
#include "config.h"
#include "ctl/client/bearer.h"
#include "ctl/client/cluster.h"
#include "ctl/client/credentials.h"
#include "ctl/client/endpoints.h"
#include "ctl/client/sign_in.h"
#include "ctl/io/output.h"

#define ANSWER_BYTES_MOST (64u << 20)
#define CONNECT_MS_MOST 3000
#define MOMENT_MS 50
#define PROBLEM_BYTES (4 * CURL_ERROR_SIZE)

struct trip_inside {
	CURL *easy;
	struct curl_slist *headers;
	struct query *query; /* NULL for a knock */
	struct span silence_most;
	struct instant heard;
	curl_off_t uploaded;
	const char *declined; /* by the screen, and why */
	json_t *json;
	X509 *certificate; /* the node's; NULL without TLS */
	bool borrows; /* it uses etcdctl's files for TLS */
	char problem[PROBLEM_BYTES];
	char *first_problem; /* of the try without those files; NULL: there was none */
	/* Before a node gets a stored sign-in, a scout without a token asks for its cluster's id. */
	struct trip *scout; /* owned; NULL: this trip waits for none */
	struct trip *waiter; /* for this scout */
	unsigned sign_in_edition; /* 0: it carries no sign-in */
};

static CURLM *multi;
static json_t *borrowers; /* its names are the URLs at which TLS has worked only with etcdctl's files */

static bool admit_stream(struct trip *t)
{
	struct query *q = t->inside->query;

	if (q->streaming != NULL)
		return q->streaming == t;
	if (cluster_is_other(trip_header(t, CLUSTER_HEADER)))
		return false;
	if (q->screen != NULL && (t->inside->declined = q->screen(q->arg, t)) != NULL)
		return false;
	cluster_adopt(trip_header(t, CLUSTER_HEADER));
	q->streaming = t;
	return t->streamed = true;
}

static size_t on_trip_data(char *data, size_t one, size_t size, void *arg)
{
	struct trip *t = arg;
	const struct query *q = t->inside->query;
	long status = 0;

	(void)one;
	curl_easy_getinfo(t->inside->easy, CURLINFO_RESPONSE_CODE, &status);
	if (q->sink != NULL && status == 200) {
		if (!admit_stream(t) || !q->sink(q->arg, bytes_of(data, size)))
			return 0;
	} else {
		buf_append(&t->body, bytes_of(data, size));
	}
	/* After the sink: the time that it takes is not the node's silence. */
	t->inside->heard = clock_now();
	return t->body.size <= ANSWER_BYTES_MOST ? size : 0;
}

static int on_trip_connected(void *arg, char *far, char *near, int far_port, int near_port)
{
	struct trip *t = arg;
	struct curl_tlssessioninfo *tls = NULL;

	(void)far, (void)near, (void)far_port, (void)near_port;
	if (t->inside->certificate == NULL &&
	    curl_easy_getinfo(t->inside->easy, CURLINFO_TLS_SSL_PTR, &tls) == CURLE_OK &&
	    tls->backend == CURLSSLBACKEND_OPENSSL && tls->internals != NULL)
		t->inside->certificate = SSL_get1_peer_certificate(tls->internals);
	t->resent = t->sent;
	t->sent = true;
	return CURL_PREREQFUNC_OK;
}

/* A child that kept a connection open would keep its watch, or its place in the line of a lock. */
static int on_trip_socket(void *arg, curl_socket_t fd, curlsocktype purpose)
{
	(void)arg, (void)purpose;
	return fcntl(fd, F_SETFD, FD_CLOEXEC) == 0 ? CURL_SOCKOPT_OK : CURL_SOCKOPT_ERROR;
}

/* Only a reset cancels a request. After a FIN, a paused node would apply it even when its idempotency key has expired. */
static int reset_trip_socket(void *arg, curl_socket_t fd)
{
	const struct linger now = { .l_onoff = 1, .l_linger = 0 };

	(void)arg;
	setsockopt(fd, SOL_SOCKET, SO_LINGER, &now, sizeof(now));
	return close(fd);
}

static struct trip *new_trip(const char *base, const char *rest, struct span limit)
{
	struct trip *t = xcalloc(1, sizeof(*t));
	SCOPED_TEXT url = xasprintf("%s%s", base, rest);
	CURL *easy;

	t->inside = xcalloc(1, sizeof(*t->inside));
	t->inside->easy = easy = web_client_new(url, WEB_SIGNALS, t->inside->problem);
	if (multi == NULL && (multi = curl_multi_init()) == NULL)
		quit(EXIT_FAILED, "cannot start libcurl");
	t->began = t->inside->heard = clock_now();
	curl_easy_setopt(easy, CURLOPT_PRIVATE, t);
	curl_easy_setopt(easy, CURLOPT_SOCKOPTFUNCTION, on_trip_socket);
	curl_easy_setopt(easy, CURLOPT_CONNECTTIMEOUT_MS, (long)MIN(span_to_ms(limit) + 1, CONNECT_MS_MOST));
	return t;
}

/* If we cannot make sense of the file, libcurl gets its name, and has the last word. */
static void set_trip_pem(CURL *easy, enum option_id id, CURLoption by_content, CURLoption by_name)
{
	struct bytes pem = credentials_pem(id);
	struct curl_blob blob = { (void *)pem.data, pem.size, CURL_BLOB_COPY };
	bool taken = pem.size > 0 && curl_easy_setopt(easy, by_content, &blob) == CURLE_OK;

	if (option_given(id))
		curl_easy_setopt(easy, by_name, taken ? NULL : option_text(id));
}

/* etcdctl's files are those of its variables, or those that compare has for etcd. They stand in only for what is not set. */
static bool can_borrow_authority(void)
{
	return option_given(OPT_CACERT) && !option_given(OPT_TLS_CA);
}

static bool can_borrow_certificate(void)
{
	return option_given(OPT_CERT) && !option_given(OPT_TLS_CERTIFICATE);
}

/* A cluster that came from etcd may have certificates that only etcdctl's rules accept. */
static CURLcode trust_like_etcdctl(CURL *easy, void *context, void *arg)
{
	(void)easy;
	(void)arg;
	tls_policy_verify_like_go(context);
	return CURLE_OK;
}

static void set_tls_files(const struct trip_inside *in)
{
	enum option_id authority = in->borrows && can_borrow_authority() ? OPT_CACERT : OPT_TLS_CA;
	bool borrowed = in->borrows && can_borrow_certificate();

	if (option_given(authority)) {
		curl_easy_setopt(in->easy, CURLOPT_CAPATH, NULL);
		curl_easy_setopt(in->easy, CURLOPT_SSL_CTX_FUNCTION, trust_like_etcdctl);
	}
	set_trip_pem(in->easy, authority, CURLOPT_CAINFO_BLOB, CURLOPT_CAINFO);
	set_trip_pem(
	    in->easy, borrowed ? OPT_CERT : OPT_TLS_CERTIFICATE, CURLOPT_SSLCERT_BLOB, CURLOPT_SSLCERT);
	set_trip_pem(in->easy, borrowed && !option_given(OPT_TLS_KEY) ? OPT_KEY : OPT_TLS_KEY,
	    CURLOPT_SSLKEY_BLOB, CURLOPT_SSLKEY);
}

static void launch_trip(struct trip *t, bool with_token)
{
	const char *token = with_token ? bearer_token() : NULL, *url = t->url;
	struct trip_inside *in = t->inside;
	CURL *easy = in->easy;

	in->borrows = json_object_get(borrowers, url) != NULL;
	if (strncmp(url, "https:", 6) == 0)
		set_tls_files(in);
	if (token != NULL && endpoints_trust(url)) {
		curl_easy_setopt(easy, CURLOPT_HTTPAUTH, CURLAUTH_BEARER);
		curl_easy_setopt(easy, CURLOPT_XOAUTH2_BEARER, token);
		in->sign_in_edition = sign_in_edition();
	}
	t->began = in->heard = clock_now();
	curl_multi_add_handle(multi, easy);
}

static void set_message(struct trip_inside *in, struct query *q)
{
	static const char *const always[] = {
		"Content-Type:", "Expect:", "Sec-Holdfast-Client: holdfastctl"
	};
	const char *headers = (const char *)q->headers.data;

	for (size_t at = 0; at < q->headers.size; at += strlen(headers + at) + 1)
		in->headers = curl_slist_append(in->headers, headers + at);
	for (size_t i = 0; i < countof(always); i++)
		in->headers = curl_slist_append(in->headers, always[i]);
	curl_easy_setopt(in->easy, CURLOPT_HTTPHEADER, in->headers);
	curl_easy_setopt(in->easy, CURLOPT_USERAGENT, "holdfastctl/" PACKAGE_VERSION);
	curl_easy_setopt(in->easy, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1);
	curl_easy_setopt(in->easy, CURLOPT_PATH_AS_IS, 1L); /* ".." is a key */
	curl_easy_setopt(in->easy, CURLOPT_CUSTOMREQUEST, q->method);
	if (strcmp(q->method, "PUT") == 0 || strcmp(q->method, "POST") == 0) {
		curl_easy_setopt(in->easy, CURLOPT_POSTFIELDS, buf_text(&q->body));
		curl_easy_setopt(in->easy, CURLOPT_POSTFIELDSIZE, (long)q->body.size);
	}
}

static struct trip *prepare_trip(const char *url, struct query *q, struct span limit)
{
	bool local = strncmp(url, "unix:", 5) == 0;
	struct trip *t = new_trip(local ? "http://localhost" : url, buf_text(&q->target), limit);
	struct trip_inside *in = t->inside;

	t->url = url;
	in->query = q;
	in->silence_most = (struct span){ limit.ns + q->wait.ns };
	if (local)
		curl_easy_setopt(in->easy, CURLOPT_UNIX_SOCKET_PATH, url + 5);
	if (q->sink == NULL)
		curl_easy_setopt(in->easy, CURLOPT_TIMEOUT_MS, (long)span_to_ms(in->silence_most) + 1);
	/* libcurl silently repeats a request if a reused connection breaks. */
	curl_easy_setopt(in->easy, CURLOPT_FRESH_CONNECT, (long)(q->repeat == REPEAT_NEVER || q->fresh));
	curl_easy_setopt(in->easy, CURLOPT_CLOSESOCKETFUNCTION, reset_trip_socket);
	curl_easy_setopt(in->easy, CURLOPT_WRITEFUNCTION, on_trip_data);
	curl_easy_setopt(in->easy, CURLOPT_WRITEDATA, t);
	curl_easy_setopt(in->easy, CURLOPT_PREREQFUNCTION, on_trip_connected);
	curl_easy_setopt(in->easy, CURLOPT_PREREQDATA, t);
	set_message(in, q);
	return t;
}

struct trip *trip_start(const char *url, struct query *q, struct span limit)
{
	static struct query scouting;
	const bool has_sign_in = !q->anonymous && bearer_token() != NULL && !bearer_is_given();
	struct trip *t = prepare_trip(url, q, limit);

	if (!has_sign_in || !sign_in_covers(url) || sign_in_has_checked(url)) {
		launch_trip(t, has_sign_in ? sign_in_covers(url) : !q->anonymous);
		return t;
	}
	if (scouting.method == NULL)
		scouting = query_new("GET", "/v1/sign-in");
	scouting.fresh = q->fresh;
	t->inside->scout = prepare_trip(url, &scouting, limit);
	t->inside->scout->inside->waiter = t;
	launch_trip(t->inside->scout, false);
	return t;
}

struct trip *trip_knock(const char *address, struct span limit)
{
	struct trip *t = new_trip("http://", address, limit);

	curl_easy_setopt(t->inside->easy, CURLOPT_CONNECT_ONLY, 1L);
	curl_multi_add_handle(multi, t->inside->easy);
	return t;
}

static enum trip_fault classify_fault(CURLcode code, const char *problem)
{
	switch (code) {
	case CURLE_OK:
		return FAULT_NONE;
	case CURLE_OPERATION_TIMEDOUT:
		return FAULT_SILENCE;
	case CURLE_UNSUPPORTED_PROTOCOL:
	case CURLE_WEIRD_SERVER_REPLY:
		return FAULT_NOT_HTTP;
	case CURLE_SSL_CONNECT_ERROR:
	case CURLE_SSL_CERTPROBLEM:
	case CURLE_SSL_CACERT_BADFILE:
		return FAULT_TLS;
	case CURLE_PEER_FAILED_VERIFICATION:
		return FAULT_CERTIFICATE;
	case CURLE_WRITE_ERROR:
	case CURLE_ABORTED_BY_CALLBACK:
		return FAULT_STOPPED;
	default:
		/* In TLS 1.3 a client learns only after its handshake that its certificate is refused. */
		return strstr(problem, " alert ") != NULL ? FAULT_TLS : FAULT_NETWORK;
	}
}

static void note_unwanted_answer(struct trip *t)
{
	struct trip_inside *in = t->inside;
	bool refused = t->status == 410 && strcmp(doc_text(trip_json(t), "code"), "other_cluster") == 0;
	const char *theirs = trip_header(t, CLUSTER_HEADER);

	if (in->declined != NULL) {
		t->fault = FAULT_DECLINED;
		snprintf(in->problem, sizeof(in->problem), "%s", in->declined);
	} else if (in->query != NULL && in->query->confined && (refused || cluster_is_other(theirs))) {
		t->fault = FAULT_FOREIGN;
		snprintf(in->problem, sizeof(in->problem),
		    "the node belongs to another cluster (%.16s) than this command began in (%s)",
		    *theirs != '\0' ? theirs : "none yet", cluster_id());
	} else {
		return;
	}
	t->status = 0;
	json_decref(in->json);
	in->json = NULL;
}

static void note_borrowed_try(struct trip *t)
{
	struct trip_inside *in = t->inside;

	if (borrowers == NULL)
		borrowers = json_object();
	if (t->status != 0 || t->streamed) {
		json_object_set_new_nocheck(borrowers, t->url, json_true());
	} else if (t->fault == FAULT_TLS || t->fault == FAULT_CERTIFICATE) {
		json_object_del(borrowers, t->url);
		if (in->first_problem != NULL && !trip_is_misnamed(t))
			snprintf(in->problem, sizeof(in->problem), "%s", in->first_problem);
	}
}

static void end_trip(struct trip *t, CURLcode code)
{
	struct trip_inside *in = t->inside;
	long error = 0;

	t->done = true;
	t->ended = clock_now();
	t->fault = classify_fault(code, in->problem);
	curl_easy_getinfo(in->easy, CURLINFO_OS_ERRNO, &error);
	if (code == CURLE_OK)
		curl_easy_getinfo(in->easy, CURLINFO_RESPONSE_CODE, &t->status);
	else if (code == CURLE_COULDNT_CONNECT && error != 0)
		snprintf(in->problem, sizeof(in->problem), "%s", strerror((int)error));
	else if (in->problem[0] == '\0')
		snprintf(in->problem, sizeof(in->problem), "%s", curl_easy_strerror(code));
	if (in->borrows)
		note_borrowed_try(t);
	if (in->sign_in_edition != 0 && (t->status == 401 || t->status / 100 == 2 || t->streamed))
		sign_in_note_answer(in->sign_in_edition, t->status == 401);
	if (code != CURLE_OK || t->streamed)
		sign_in_forget_check(t->url);
	note_unwanted_answer(t);
	curl_multi_remove_handle(multi, in->easy);
	trip_free(in->scout);
	in->scout = NULL;
}

/* Frees the scout. A node of another cluster gets the request without a token, as if nobody had logged in. */
static void follow_scout(struct trip *scout, CURLcode code)
{
	struct trip *t = scout->inside->waiter;
	const char *cluster = trip_header(scout, CLUSTER_HEADER);

	if (code != CURLE_OK || (*cluster == '\0' && scout->status >= 500)) {
		snprintf(t->inside->problem, PROBLEM_BYTES, "%s", trip_problem(scout));
		end_trip(t, code != CURLE_OK ? code : CURLE_RECV_ERROR);
		return;
	}
	launch_trip(t, sign_in_check(t->url, cluster, scout->ended));
	trip_free(scout);
	t->inside->scout = NULL;
}

/* True only if the node has certainly not read the request, so that a write may be sent again. */
static bool may_need_borrowed_files(const struct trip *t, CURLcode code)
{
	if (t->inside->query == NULL || t->inside->borrows)
		return false;
	if (code == CURLE_PEER_FAILED_VERIFICATION)
		return !t->sent && can_borrow_authority();
	if (code == CURLE_SSL_CONNECT_ERROR)
		return !t->sent && can_borrow_certificate();
	return code != CURLE_OK && !t->resent && can_borrow_certificate() &&
	       strstr(t->inside->problem, "alert certificate required") != NULL;
}

static void restart_with_borrowed_files(struct trip *t)
{
	struct trip_inside *in = t->inside;

	curl_multi_remove_handle(multi, in->easy);
	t->sent = false;
	in->first_problem = xstrdup(in->problem);
	in->problem[0] = '\0';
	in->borrows = true;
	set_tls_files(in);
	curl_multi_add_handle(multi, in->easy);
}

void trips_advance(void)
{
	int count;

	if (curl_multi_poll(multi, NULL, 0, MOMENT_MS, NULL) != CURLM_OK ||
	    curl_multi_perform(multi, &count) != CURLM_OK)
		quit(EXIT_FAILED, "libcurl cannot wait for its connections");
	for (CURLMsg *m; (m = curl_multi_info_read(multi, &count)) != NULL;) {
		const CURLcode code = m->data.result;
		struct trip *t;

		curl_easy_getinfo(m->easy_handle, CURLINFO_PRIVATE, &t);
		if (may_need_borrowed_files(t, code)) {
			restart_with_borrowed_files(t);
			continue;
		}
		end_trip(t, code);
		if (t->inside->waiter != NULL)
			follow_scout(t, code);
	}
}

struct span trip_silence(const struct trip *t)
{
	return instant_between(t->inside->heard, clock_now());
}

bool trip_check(struct trip *t)
{
	struct trip_inside *in = t->inside;
	curl_off_t uploaded = 0;

	if (t->done || in->query == NULL)
		return t->done;
	curl_easy_getinfo(in->easy, CURLINFO_SIZE_UPLOAD_T, &uploaded);
	if (uploaded != in->uploaded)
		in->heard = clock_now();
	in->uploaded = uploaded;
	if (trip_silence(t).ns >= in->silence_most.ns)
		end_trip(t, CURLE_OPERATION_TIMEDOUT);
	return t->done;
}

void trip_stop(struct trip *t)
{
	if (!t->done)
		end_trip(t, CURLE_ABORTED_BY_CALLBACK);
}

void trip_finish(struct trip *t)
{
	while (!t->done) {
		trips_advance();
		trip_check(t);
	}
}

static void release_trip(struct trip *t)
{
	if (t == NULL)
		return;
	if (!t->done)
		curl_multi_remove_handle(multi, t->inside->easy);
	curl_easy_cleanup(t->inside->easy);
	curl_slist_free_all(t->inside->headers);
	json_decref(t->inside->json);
	X509_free(t->inside->certificate);
	buf_free(&t->body);
	free(t->inside->first_problem);
	free(t->inside);
	free(t);
}

void trip_free(struct trip *t)
{
	if (t != NULL)
		release_trip(t->inside->scout);
	release_trip(t);
}

bool trip_has_met_certificate(const struct trip *t, struct bytes pem)
{
	BIO *in = BIO_new_mem_buf(pem.data, (int)pem.size);
	X509 *expected = in != NULL ? PEM_read_bio_X509(in, NULL, NULL, NULL) : NULL;
	const bool is_same = expected != NULL && t->inside->certificate != NULL &&
			     X509_cmp(expected, t->inside->certificate) == 0;

	X509_free(expected);
	BIO_free(in);
	return is_same;
}

const char *trip_text(struct trip *t)
{
	return t != NULL ? buf_text(&t->body) : NULL;
}

json_t *trip_json(struct trip *t)
{
	if (t->inside->json == NULL && t->fault == FAULT_NONE)
		t->inside->json = doc_parse(buf_bytes(&t->body));
	return t->inside->json;
}

const char *trip_header(struct trip *t, const char *name)
{
	struct curl_header *h;

	return curl_easy_header(t->inside->easy, name, 0, CURLH_HEADER, -1, &h) == CURLHE_OK ? h->value : "";
}

bool trip_has_met_standby(struct trip *t)
{
	return t->status == 503 && strstr(trip_problem(t), STANDBY_TEXT) != NULL;
}

bool trip_is_denied(const struct trip *t)
{
	return t->status == 401 || t->status == 403;
}

/* libcurl has one code for all faults of a certificate, and checks the name last. */
bool trip_is_misnamed(const struct trip *t)
{
	return t->fault == FAULT_CERTIFICATE && strstr(t->inside->problem, "subject name") != NULL;
}

time_t trip_date(struct trip *t)
{
	return curl_getdate(trip_header(t, "Date"), NULL);
}

const char *trip_problem(struct trip *t)
{
	const char *body = buf_text(&t->body);

	if (doc_has(trip_json(t), "error"))
		return doc_text(trip_json(t), "error");
	if (t->fault == FAULT_NONE)
		snprintf(t->inside->problem, PROBLEM_BYTES, "HTTP %ld: %.*s", t->status,
		    (int)MIN(strcspn(body, "\r\n"), PROBLEM_BYTES - 32), body);
	return t->inside->problem;
}
