#include "worker/backup/target/s3_upload.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/text/url.h"
#include "worker/backup/target/xml.h"

#define PART_GROWTH 8
/* With that, a file can have nearly the 5 TiB that S3 allows. */
#define PART_BYTES_MAX ((size_t)512 << 20)

void s3_upload_abandon(struct s3_upload *u)
{
	/* Parts that stay are never read as a file. */
	if (u->id.size > 0)
		(void)s3_send(u->client, &(struct s3_request){ "DELETE", u->key, .query = buf_text(&u->id) });
	free(u->key);
	buf_free(&u->unsent);
	buf_free(&u->id);
	buf_free(&u->parts);
	*u = (struct s3_upload){ .client = u->client, .part_bytes = u->part_bytes };
}

void s3_upload_begin(struct s3_upload *u, char *key)
{
	s3_upload_abandon(u);
	u->key = key;
}

static enum err begin_multipart(struct s3_upload *u)
{
	const struct s3_request q = { "POST", u->key, "uploads=", .results = { "*/UploadId" },
		.creates = true };
	const enum err e = s3_send(u->client, &q);
	char *id;

	if (e != ERR_OK)
		return e;
	id = xml_find(buf_bytes(&u->client->answer.body), q.results[0]);
	buf_append_text(&u->id, "uploadId=");
	percent_encode(&u->id, bytes_text(id));
	buf_append_text(
	    &u->parts, "<CompleteMultipartUpload xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\">");
	free(id);
	return ERR_OK;
}

static enum err refuse_s3_part(struct s3_upload *u)
{
	const size_t size = u->part_bytes;

	if (size < PART_BYTES_MAX)
		u->part_bytes *= PART_GROWTH;
	return target_fail(u->client->target, ERR_IO,
	    "the file has more than %d parts of %zu MiB; the next attempt will use parts of %zu MiB",
	    S3_PARTS_MAX, size >> 20, u->part_bytes >> 20);
}

static enum err send_s3_part(struct s3_upload *u, size_t size)
{
	enum err e = u->id.size == 0 ? begin_multipart(u) : ERR_OK;
	char *query;

	if (e != ERR_OK)
		return e;
	if (u->part_count == S3_PARTS_MAX)
		return refuse_s3_part(u);
	query = xasprintf("partNumber=%u&%s", ++u->part_count, buf_text(&u->id));
	e = s3_send(u->client,
	    &(struct s3_request){ "PUT", u->key, query, bytes_of(u->unsent.data, size), .persists = true });
	buf_printf(&u->parts, "<Part><PartNumber>%u</PartNumber><ETag>%s</ETag></Part>", u->part_count,
	    buf_text(&u->client->answer.etag));
	buf_consume(&u->unsent, size);
	free(query);
	return e;
}

enum err s3_upload_append(struct s3_upload *u, struct bytes piece)
{
	enum err e = ERR_OK;

	buf_append(&u->unsent, piece);
	/* Something always stays for the last part. */
	while (e == ERR_OK && u->unsent.size > u->part_bytes)
		e = send_s3_part(u, u->part_bytes);
	return e;
}

static bool has_s3_element(const struct s3_client *c, const char *path, const char *text)
{
	char *found = xml_find(buf_bytes(&c->answer.body), path);
	const bool has = found != NULL && strcmp(found, text) == 0;

	free(found);
	return has;
}

/* If the answer to a completion is lost, some servers no longer know the upload when it is repeated. */
static bool was_upload_completed(struct s3_upload *u, uint64_t size)
{
	struct buf query = { 0 };
	char digits[24];
	enum err e;

	if (!has_s3_element(u->client, "*/Code", "NoSuchUpload"))
		return false;
	snprintf(digits, sizeof(digits), "%" PRIu64, size);
	buf_append_text(&query, "list-type=2&max-keys=1&prefix=");
	percent_encode(&query, bytes_text(u->key));
	e = s3_send(u->client, &(struct s3_request){ "GET", "", .query = buf_text(&query) });
	buf_free(&query);
	return e == ERR_OK && has_s3_element(u->client, "*/Contents/Key", u->key) &&
	       has_s3_element(u->client, "*/Contents/Size", digits);
}

static enum err complete_multipart(struct s3_upload *u)
{
	const uint64_t size = (uint64_t)u->part_count * u->part_bytes + u->unsent.size;
	enum err e = send_s3_part(u, u->unsent.size);

	buf_append_text(&u->parts, "</CompleteMultipartUpload>");
	if (e != ERR_OK)
		return e;
	e = s3_send(u->client, &(struct s3_request){ "POST", u->key, buf_text(&u->id), buf_bytes(&u->parts),
				   { "*" }, .persists = true });
	if (e != ERR_OK && !was_upload_completed(u, size))
		return e;
	buf_clear(&u->id);
	return ERR_OK;
}

enum err s3_upload_finish(struct s3_upload *u)
{
	const struct s3_request whole = { "PUT", u->key, .body = buf_bytes(&u->unsent), .creates = true };
	const enum err e = u->id.size > 0 ? complete_multipart(u) : s3_send(u->client, &whole);

	buf_free(&u->unsent);
	return e;
}
