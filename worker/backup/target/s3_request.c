#include "worker/backup/target/s3_request.h"

#include <ctype.h>
#include <inttypes.h>
#include <openssl/hmac.h>
#include <openssl/sha.h>
#include <stdlib.h>

#include "common/text/base64.h"
#include "common/text/hex.h"
#include "common/text/url.h"

bool s3_request_has_body(const struct s3_request *q)
{
	return strcmp(q->method, "PUT") == 0 || strcmp(q->method, "POST") == 0;
}

/* --- the URL --- */

struct s3_place {
	bool is_tls;
	struct buf host, path;
};

/* Amazon's certificates cover no bucket with a dot, and other servers seldom have names for buckets. */
static bool has_bucket_in_host(const struct s3_profile *p, const char *bucket)
{
	if (p->addressing != NULL && strcasecmp(p->addressing, "auto") != 0)
		return strcasecmp(p->addressing, "virtual") == 0;
	return p->endpoint == NULL && strpbrk(bucket, "._") == NULL;
}

static void put_s3_endpoint(struct s3_place *to, const char *endpoint)
{
	const struct bytes host = url_authority(bytes_text(endpoint)),
			   usual_port = bytes_text(to->is_tls ? ":443" : ":80");
	const struct bytes path = bytes_text((const char *)host.data + host.size);

	buf_append(&to->host, host);
	/* A proxy may drop it, which would break the signature. */
	if (bytes_ends(host, usual_port))
		to->host.size -= usual_port.size;
	buf_append(&to->path, bytes_of(path.data, path.size - bytes_ends(path, bytes_text("/"))));
}

static struct s3_place find_s3_place(const struct s3_profile *p, const char *bucket, const char *key)
{
	const bool is_virtual = has_bucket_in_host(p, bucket);
	struct s3_place place = { .is_tls = p->endpoint == NULL ||
					    strncasecmp(p->endpoint, "https:", strlen("https:")) == 0 };

	if (is_virtual)
		buf_printf(&place.host, "%s.", bucket);
	if (p->endpoint != NULL)
		put_s3_endpoint(&place, p->endpoint);
	else
		buf_printf(&place.host, "s3.%s.amazonaws.com%s", p->region,
		    strncmp(p->region, "cn-", strlen("cn-")) == 0 ? ".cn" : "");
	if (!is_virtual)
		buf_printf(&place.path, "/%s", bucket);
	if (is_virtual || key[0] != '\0')
		buf_append_text(&place.path, "/");
	percent_encode_except(&place.path, bytes_text(key), "/");
	return place;
}

/* --- the signature. libcurl 7.88 cannot make it, because it misorders two headers if the name of one begins with the other's. --- */

struct s3_signing {
	const struct s3_profile *profile;
	char date[sizeof("20261229T031500Z")];
	/* The headers so far: as they are sent, as they are signed, and their names. */
	struct buf *sent, lines, names;
	struct buf body_hash;
};

static void put_digest_as_hex(struct buf *to, const uint8_t digest[SHA256_DIGEST_LENGTH])
{
	hex_put(to, bytes_of(digest, SHA256_DIGEST_LENGTH));
}

static void put_sha256_of(struct buf *to, struct bytes content)
{
	uint8_t digest[SHA256_DIGEST_LENGTH];

	put_digest_as_hex(to, SHA256(content.data, content.size, digest));
}

/* A header without a value is left out. */
static void add_signed_header(struct s3_signing *s, const char *name, const char *value)
{
	if (value == NULL || value[0] == '\0')
		return;
	buf_printf(s->sent, "%s: %s\n", name, value);
	buf_printf(&s->lines, "%s:%s\n", name, value);
	buf_printf(&s->names, "%s%s", s->names.size > 0 ? ";" : "", name);
}

/* They must be in the order of their names. */
static void add_signed_headers(
    struct s3_signing *s, const struct s3_request *q, const char *host, uint64_t offset)
{
	const struct s3_profile *p = s->profile;
	struct buf md5 = { 0 }, range = { 0 };
	uint8_t digest[EVP_MAX_MD_SIZE];
	unsigned size = 0;

	/* A bucket with Object Lock demands it. */
	if (q->body.size > 0 && EVP_Digest(q->body.data, q->body.size, digest, &size, EVP_md5(), NULL) == 1)
		text_put_base64(&md5, bytes_of(digest, size));
	if (offset > 0)
		buf_printf(&range, "bytes=%" PRIu64 "-", offset);
	add_signed_header(s, "content-md5", buf_text(&md5));
	add_signed_header(s, "content-type", s3_request_has_body(q) ? "application/octet-stream" : NULL);
	add_signed_header(s, "host", host);
	add_signed_header(s, "range", buf_text(&range));
	add_signed_header(s, "x-amz-content-sha256", buf_text(&s->body_hash));
	add_signed_header(s, "x-amz-date", s->date);
	add_signed_header(s, "x-amz-security-token", p->token);
	if (q->creates) {
		add_signed_header(s, "x-amz-server-side-encryption",
		    p->encryption == NULL && p->kms_key != NULL ? "aws:kms" : p->encryption);
		add_signed_header(s, "x-amz-server-side-encryption-aws-kms-key-id", p->kms_key);
	}
	buf_free(&md5);
	buf_free(&range);
}

static void add_s3_authorization(struct s3_signing *s, const char *canonical)
{
	char *scope = xasprintf("%.8s/%s/s3/aws4_request", s->date, s->profile->region);
	char *secret = xasprintf("AWS4%s", s->profile->secret);
	const char *words[] = { s->profile->region, "s3", "aws4_request", NULL };
	uint8_t keys[5][SHA256_DIGEST_LENGTH];
	struct buf text = { 0 };

	buf_printf(&text, "AWS4-HMAC-SHA256\n%s\n%s\n", s->date, scope);
	put_sha256_of(&text, bytes_text(canonical));
	words[3] = buf_text(&text);
	/* The day makes the first key, and each word the next. The last one is the signature. */
	HMAC(EVP_sha256(), secret, (int)strlen(secret), (const uint8_t *)s->date, strcspn(s->date, "T"),
	    keys[0], NULL);
	for (size_t i = 0; i < 4; i++)
		HMAC(EVP_sha256(), keys[i], sizeof(keys[i]), (const uint8_t *)words[i], strlen(words[i]),
		    keys[i + 1], NULL);
	buf_printf(s->sent, "Authorization: AWS4-HMAC-SHA256 Credential=%s/%s, SignedHeaders=%s, Signature=",
	    s->profile->key_id, scope, buf_text(&s->names));
	put_digest_as_hex(s->sent, keys[4]);
	buf_append_text(s->sent, "\n");
	explicit_bzero(secret, strlen(secret));
	free(secret);
	free(scope);
	buf_free(&text);
}

void s3_request_spell(const struct s3_request *q, const struct s3_profile *p, const char *bucket,
    uint64_t offset, time_t now, struct s3_message *out)
{
	struct s3_place place = find_s3_place(p, bucket, q->key);
	const char *query = q->query != NULL ? q->query : "";
	struct s3_signing s = { .profile = p, .sent = &out->headers };
	struct tm tm = { 0 };
	char *canonical;

	gmtime_r(&now, &tm);
	strftime(s.date, sizeof(s.date), "%Y%m%dT%H%M%SZ", &tm);
	put_sha256_of(&s.body_hash, q->body);
	add_signed_headers(&s, q, buf_text(&place.host), offset);
	canonical = xasprintf("%s\n%s\n%s\n%s\n%s\n%s", q->method, buf_text(&place.path), query,
	    buf_text(&s.lines), buf_text(&s.names), buf_text(&s.body_hash));
	buf_printf(&out->url, "%s://%s%s%s%s", place.is_tls ? "https" : "http", buf_text(&place.host),
	    buf_text(&place.path), query[0] != '\0' ? "?" : "", query);
	add_s3_authorization(&s, canonical);
	free(canonical);
	buf_free(&place.host);
	buf_free(&place.path);
	buf_free(&s.lines);
	buf_free(&s.names);
	buf_free(&s.body_hash);
}
