#include "worker/backup/target/s3.h"

#include <stdlib.h>

#include "common/conf/target_url.h"
#include "worker/backup/target/s3_client.h"
#include "worker/backup/target/xml.h"

/* S3 takes 10,000 parts of at least 5 MiB. Ours double after each PARTS_OF_A_SIZE, which allows for 484 GiB. */
#define PART_BYTES ((size_t)8 << 20)
#define PARTS_OF_A_SIZE 2000
#define EMPTY_PAGES_MAX 1000 /* in a row */

struct s3_target {
	struct target target;
	struct s3_client client;
	char *prefix; /* empty, or with a slash at its end */
	/* The file that is being written: */
	char *key;
	struct buf unsent;
	struct buf upload; /* "uploadId=..."; empty until there is a whole part */
	struct buf parts; /* the XML that completes it */
	unsigned part_count;
};

static struct s3_target *s3_of_target(struct target *t)
{
	return (struct s3_target *)t;
}

/* --- reading --- */

struct s3_list {
	const struct s3_target *s3;
	const struct target_listing *listing;
	struct buf key, token;
	struct buf last; /* the highest file so far */
	uint64_t size;
	unsigned empty_pages;
	bool is_truncated, is_over;
};

static void replace_s3_text(struct buf *b, const char *text)
{
	buf_clear(b);
	buf_append_text(b, text);
}

static void visit_s3_key(struct s3_list *l, bool is_folder)
{
	const struct target_listing *wanted = l->listing;
	const size_t skipped = strlen(l->s3->prefix);
	const char *name;

	/* Consoles make empty objects that stand for folders. */
	if (l->is_over || l->key.size <= skipped || is_folder != (wanted->folder[0] == '\0') ||
	    is_folder != (l->key.data[l->key.size - 1] == '/'))
		return;
	l->key.size -= is_folder;
	name = buf_text(&l->key) + skipped;
	if (strcmp(name, buf_text(&l->last)) > 0) {
		replace_s3_text(&l->last, name);
		l->empty_pages = 0;
	}
	if (strcmp(name, wanted->after) > 0)
		l->is_over = !wanted->visit(wanted->arg, name, l->size);
}

static void on_s3_list_element(void *arg, const char *path, const char *text)
{
	struct s3_list *l = arg;

	path += strlen("/ListBucketResult");
	if (strcmp(path, "/Contents/Key") == 0 || strcmp(path, "/CommonPrefixes/Prefix") == 0)
		replace_s3_text(&l->key, text);
	else if (strcmp(path, "/Contents/Size") == 0)
		l->size = strtoull(text, NULL, 10);
	else if (strcmp(path, "/Contents") == 0 || strcmp(path, "/CommonPrefixes") == 0)
		visit_s3_key(l, strcmp(path, "/CommonPrefixes") == 0);
	else if (strcmp(path, "/IsTruncated") == 0)
		l->is_truncated = strcmp(text, "true") == 0;
	else if (strcmp(path, "/NextContinuationToken") == 0)
		replace_s3_text(&l->token, text);
}

static void put_s3_list_query(struct buf *to, struct s3_list *l)
{
	if (l->token.size > 0) {
		buf_append_text(to, "continuation-token=");
		s3_encode(to, buf_text(&l->token), "");
		buf_append_text(to, "&");
	}
	buf_printf(to, "%slist-type=2&prefix=", l->listing->folder[0] == '\0' ? "delimiter=%2F&" : "");
	s3_encode(to, l->s3->prefix, "");
	s3_encode(to, l->listing->folder, "");
	if (l->token.size == 0 && l->listing->after[0] != '\0') {
		buf_append_text(to, "&start-after=");
		s3_encode(to, l->s3->prefix, "");
		s3_encode(to, l->listing->after, "");
	}
}

static enum err list_in_s3(struct target *t, const struct target_listing *listing)
{
	struct s3_target *s = s3_of_target(t);
	struct s3_list l = { .s3 = s, .listing = listing };
	struct buf query = { 0 };
	enum err e;

	do {
		buf_clear(&query);
		put_s3_list_query(&query, &l);
		buf_clear(&l.token);
		l.is_truncated = false;
		e = s3_send(&s->client,
		    &(struct s3_request){ "GET", "", buf_text(&query), .result = "/ListBucketResult" });
		if (e == ERR_OK)
			xml_walk(buf_bytes(&s->client.body), on_s3_list_element, &l);
		if (l.is_truncated && (l.token.size == 0 || l.empty_pages++ > EMPTY_PAGES_MAX))
			e = target_fail(
			    t, ERR_IO, "S3 does not continue its list; the server must know ListObjectsV2");
	} while (e == ERR_OK && l.is_truncated && !l.is_over);
	buf_free(&query);
	buf_free(&l.key);
	buf_free(&l.token);
	buf_free(&l.last);
	return e;
}

static enum err read_in_s3(struct target *t, const char *name, struct sink to)
{
	struct s3_target *s = s3_of_target(t);
	char *key = xasprintf("%s%s", s->prefix, name);
	const enum err e =
	    s3_send(&s->client, &(struct s3_request){ "GET", key, .sink = to, .persists = true });

	free(key);
	return e;
}

/* --- writing --- */

static void abandon_in_s3(struct target *t)
{
	struct s3_target *s = s3_of_target(t);

	if (s->upload.size > 0)
		s3_send(&s->client, &(struct s3_request){ "DELETE", s->key, .query = buf_text(&s->upload) });
	free(s->key);
	s->key = NULL;
	s->part_count = 0;
	buf_free(&s->unsent);
	buf_free(&s->upload);
	buf_free(&s->parts);
}

static enum err begin_in_s3(struct target *t, const char *name)
{
	abandon_in_s3(t);
	s3_of_target(t)->key = xasprintf("%s%s", s3_of_target(t)->prefix, name);
	return ERR_OK;
}

static enum err begin_multipart(struct s3_target *s)
{
	const struct s3_request q = { "POST", s->key,
		"uploads=", .result = "/InitiateMultipartUploadResult/UploadId" };
	const enum err e = s3_send(&s->client, &q);
	char *id;

	if (e != ERR_OK)
		return e;
	id = xml_find(buf_bytes(&s->client.body), q.result);
	buf_append_text(&s->upload, "uploadId=");
	s3_encode(&s->upload, id, "");
	buf_append_text(
	    &s->parts, "<CompleteMultipartUpload xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\">");
	free(id);
	return ERR_OK;
}

static enum err send_s3_part(struct s3_target *s, size_t size)
{
	enum err e = s->upload.size == 0 ? begin_multipart(s) : ERR_OK;
	char *query;

	if (e != ERR_OK)
		return e;
	query = xasprintf("partNumber=%u&%s", ++s->part_count, buf_text(&s->upload));
	e = s3_send(&s->client,
	    &(struct s3_request){ "PUT", s->key, query, bytes_of(s->unsent.data, size), .persists = true });
	buf_printf(&s->parts, "<Part><PartNumber>%u</PartNumber><ETag>%s</ETag></Part>", s->part_count,
	    buf_text(&s->client.etag));
	buf_consume(&s->unsent, size);
	free(query);
	return e;
}

static size_t size_of_s3_part(const struct s3_target *s)
{
	return PART_BYTES << s->part_count / PARTS_OF_A_SIZE;
}

static enum err append_in_s3(struct target *t, struct bytes piece)
{
	struct s3_target *s = s3_of_target(t);
	enum err e = ERR_OK;

	buf_append(&s->unsent, piece);
	/* Something always stays for the last part. */
	while (e == ERR_OK && s->unsent.size > size_of_s3_part(s))
		e = send_s3_part(s, size_of_s3_part(s));
	return e;
}

static enum err complete_multipart(struct s3_target *s)
{
	enum err e = send_s3_part(s, s->unsent.size);

	buf_append_text(&s->parts, "</CompleteMultipartUpload>");
	if (e == ERR_OK)
		e = s3_send(&s->client,
		    &(struct s3_request){ "POST", s->key, buf_text(&s->upload), buf_bytes(&s->parts),
			"/CompleteMultipartUploadResult", .persists = true });
	if (e == ERR_OK)
		buf_clear(&s->upload);
	return e;
}

static enum err finish_in_s3(struct target *t)
{
	struct s3_target *s = s3_of_target(t);
	const enum err e =
	    s->upload.size > 0
		? complete_multipart(s)
		: s3_send(&s->client, &(struct s3_request){ "PUT", s->key, .body = buf_bytes(&s->unsent) });

	buf_free(&s->unsent);
	return e;
}

static enum err remove_in_s3(struct target *t, const char *name)
{
	struct s3_target *s = s3_of_target(t);
	char *key = xasprintf("%s%s", s->prefix, name);
	const enum err e = s3_send(&s->client, &(struct s3_request){ "DELETE", .key = key });

	free(key);
	return e == ERR_NOT_FOUND ? ERR_OK : e;
}

static void close_s3_target(struct target *t)
{
	s3_client_fini(&s3_of_target(t)->client);
	free(s3_of_target(t)->prefix);
	free(t);
}

static const struct target_ops s3_ops = { list_in_s3, read_in_s3, begin_in_s3, append_in_s3, finish_in_s3,
	abandon_in_s3, remove_in_s3, .close = close_s3_target };

struct target *s3_target_new(const char *url, struct s3_profile *profile)
{
	struct s3_target *s = xcalloc(1, sizeof(*s));
	struct bytes bucket, prefix;

	target_url_split(url, &bucket, &prefix);
	s->target.ops = &s3_ops;
	s->prefix =
	    xasprintf("%.*s%s", (int)prefix.size, (const char *)prefix.data, prefix.size > 0 ? "/" : "");
	s3_client_init(&s->client, &s->target, bucket, profile);
	return &s->target;
}

void s3_target_renew(struct target *t, struct bytes credentials)
{
	struct buf why = { 0 };

	if (t->ops == &s3_ops)
		s3_profile_free(atomic_exchange(
		    &s3_of_target(t)->client.next_profile, s3_profile_read(credentials, &why)));
	buf_free(&why);
}
