#include "worker/backup/target/s3_answer.h"

#include "worker/backup/target/xml.h"

/* Parts of the codes of errors that pass. Services behind S3 put their name before them, as in KMS.ThrottlingException. */
static const char *const passing_s3_codes[] = { "Throttl", "SlowDown", "TooManyRequests", "LimitExceeded",
	"Timeout", "Internal", "Unavailable", "OperationAborted", "PriorRequestNotComplete", "IncompleteBody",
	"BadDigest" };

struct s3_document {
	const struct s3_request *request;
	/* The rest of an error may repeat the request with its token, so only these are shown. */
	struct buf code, message;
	bool is_error, has_result;
};

static void on_s3_answer_element(void *arg, const char *path, const char *text)
{
	struct s3_document *d = arg;

	if (strcmp(path, "/Error/Code") == 0 || strcmp(path, "/ErrorResponse/Error/Code") == 0)
		buf_append_text(&d->code, text);
	if (strcmp(path, "/Error/Message") == 0 || strcmp(path, "/ErrorResponse/Error/Message") == 0)
		buf_append_text(&d->message, text);
	/* Servers differ in the roots of their results, so any other root will do. */
	d->is_error |= strcmp(path, "/Error") == 0 || strcmp(path, "/ErrorResponse") == 0 ||
		       strcasecmp(path, "/html") == 0;
	for (size_t i = 0; i < 2 && d->request->results[i] != NULL; i++)
		d->has_result |= xml_path_is(path, d->request->results[i]);
}

static bool is_passing_s3_code(const char *code)
{
	for (size_t i = 0; i < countof(passing_s3_codes); i++)
		if (strstr(code, passing_s3_codes[i]) != NULL)
			return true;
	return false;
}

/* A 307 is not followed, because the token and the files go only to the server that the operator has named. */
static bool is_passing_s3_status(long status)
{
	return status == 200 || status == 307 || status == 408 || status == 429 ||
	       (status >= 500 && status != 501);
}

/* Some providers show an endpoint with the bucket in it. The server then takes a list for a GET of a key that is named like the bucket. */
static bool has_bucket_in_endpoint(const char *endpoint, const char *bucket, long status)
{
	const char *host = strstr(endpoint, "://") + strlen("://"), *end = host + strlen(host);
	const size_t size = strlen(bucket);

	if (status == 404 && strncmp(host, bucket, size) == 0 && host[size] == '.')
		return true;
	end -= end[-1] == '/';
	return end - host > (ptrdiff_t)size && *(end - size - 1) == '/' &&
	       strncmp(end - size, bucket, size) == 0;
}

static void put_s3_remedy(
    struct s3_answer *a, const struct s3_request *q, const struct s3_profile *p, const char *bucket)
{
	const char *host = strstr(buf_text(&a->location), "://");

	if (a->region.size > 0 && strcmp(buf_text(&a->region), p->region) != 0)
		buf_printf(&a->why, "; set region = %.64s", buf_text(&a->region));
	else if (a->status / 100 == 3 && host != NULL)
		buf_printf(&a->why, "; it redirects to %.*s, so check endpoint_url",
		    (int)strcspn(host + strlen("://"), "/?"), host + strlen("://"));
	if (q->key[0] == '\0' && a->status < 500 && p->endpoint != NULL &&
	    has_bucket_in_endpoint(p->endpoint, bucket, a->status))
		buf_printf(
		    &a->why, "; endpoint_url contains the bucket name, so remove \"%s\" from it", bucket);
}

static const char *blank_out_secret(struct buf *text, const char *secret)
{
	for (char *at = (char *)buf_text(text); secret != NULL && (at = strstr(at, secret)) != NULL;
	    at += strlen(secret))
		memset(at, '*', strlen(secret));
	return buf_text(text);
}

static enum err explain_s3_error(struct s3_answer *a, struct s3_document *d, const struct s3_profile *p)
{
	const char *code = buf_text(&d->code);

	a->may_pass = is_passing_s3_status(a->status) || is_passing_s3_code(code) ||
		      (d->request->persists && strcmp(code, "ExpiredToken") == 0);
	a->refuses_keys = strstr(code, "Token") != NULL || strcmp(code, "InvalidAccessKeyId") == 0 ||
			  strcmp(code, "SignatureDoesNotMatch") == 0;
	if (d->message.size == 0)
		buf_append_text(&d->message,
		    code[0] != '\0' ? "no reason given" : "the response is not from S3; check endpoint_url");
	blank_out_secret(&d->message, p->secret);
	buf_printf(&a->why, "S3 responded to a %s with %ld %.64s: %.300s", d->request->method, a->status,
	    code, blank_out_secret(&d->message, p->token));
	if (strcmp(code, "NoSuchKey") == 0)
		return ERR_NOT_FOUND;
	return a->status == 403 && !is_passing_s3_code(code) ? ERR_PERMISSION : ERR_IO;
}

/* A gateway may answer everything with a page of its own. */
static bool lacks_s3_receipt(const struct s3_answer *a, const struct s3_request *q)
{
	return strcmp(q->method, "PUT") == 0 && (a->etag.size == 0 || a->body.size > 0);
}

enum err s3_answer_judge(
    struct s3_answer *a, const struct s3_request *q, const struct s3_profile *p, const char *bucket)
{
	struct s3_document d = { .request = q };
	const bool is_xml = a->body.size > 0 && xml_walk(buf_bytes(&a->body), on_s3_answer_element, &d);
	const bool lacks_result = q->results[0] != NULL && (!is_xml || d.is_error || !d.has_result);
	enum err e = ERR_OK;

	/* A request can fail after its status 200 was sent. */
	if (a->status / 100 != 2 || d.code.size > 0 || lacks_result || lacks_s3_receipt(a, q)) {
		e = explain_s3_error(a, &d, p);
		put_s3_remedy(a, q, p, bucket);
	}
	buf_free(&d.code);
	buf_free(&d.message);
	return e;
}

void s3_answer_fini(struct s3_answer *a)
{
	buf_free(&a->body);
	buf_free(&a->etag);
	buf_free(&a->region);
	buf_free(&a->location);
	buf_free(&a->why);
	*a = (struct s3_answer){ 0 };
}
