#include "worker/backup/target/s3.h"

#include <stdlib.h>

#include "common/conf/target_url.h"
#include "worker/backup/target/s3_ahead.h"
#include "worker/backup/target/s3_list.h"
#include "worker/backup/target/s3_upload.h"

/* S3 takes parts of at least 5 MiB. These suffice for a file of 78 GiB. */
#define PART_BYTES ((size_t)8 << 20)

struct s3_target {
	struct target target;
	struct s3_client client;
	struct s3_ahead ahead;
	struct s3_upload upload;
	char *prefix; /* empty, or with a slash at its end */
};

static struct s3_target *s3_of_target(struct target *t)
{
	return (struct s3_target *)t;
}

static char *make_s3_key(struct target *t, const char *name)
{
	return xasprintf("%s%s", s3_of_target(t)->prefix, name);
}

static enum err list_in_s3(struct target *t, const struct target_listing *l)
{
	return s3_list_files(&s3_of_target(t)->client, s3_of_target(t)->prefix, l);
}

static enum err list_deleted_in_s3(struct target *t, const struct target_listing *l)
{
	return s3_list_deleted(&s3_of_target(t)->client, s3_of_target(t)->prefix, l);
}

static void announce_in_s3(struct target *t, const char *name, uint64_t size)
{
	char *key = make_s3_key(t, name);

	s3_ahead_announce(&s3_of_target(t)->ahead, key, size);
	free(key);
}

static enum err read_in_s3(struct target *t, const char *name, struct sink to)
{
	char *key = make_s3_key(t, name);
	const enum err e = s3_ahead_read(&s3_of_target(t)->ahead, key, to);

	free(key);
	return e;
}

static enum err begin_in_s3(struct target *t, const char *name)
{
	s3_upload_begin(&s3_of_target(t)->upload, make_s3_key(t, name));
	return ERR_OK;
}

static enum err append_in_s3(struct target *t, struct bytes piece)
{
	return s3_upload_append(&s3_of_target(t)->upload, piece);
}

static enum err finish_in_s3(struct target *t)
{
	return s3_upload_finish(&s3_of_target(t)->upload);
}

static void abandon_in_s3(struct target *t)
{
	s3_upload_abandon(&s3_of_target(t)->upload);
}

static enum err remove_in_s3(struct target *t, const char *name)
{
	struct s3_client *c = &s3_of_target(t)->client;
	char *key = make_s3_key(t, name);
	const enum err e = s3_send(c, &(struct s3_request){ "DELETE", .key = key });

	free(key);
	return e == ERR_NOT_FOUND ? ERR_OK : e;
}

static void close_s3_target(struct target *t)
{
	s3_ahead_fini(&s3_of_target(t)->ahead);
	s3_client_fini(&s3_of_target(t)->client);
	free(s3_of_target(t)->prefix);
	free(t);
}

static const struct target_ops s3_ops = { list_in_s3, read_in_s3, begin_in_s3, append_in_s3, finish_in_s3,
	abandon_in_s3, remove_in_s3, close_s3_target, announce_in_s3, list_deleted_in_s3 };

struct target *s3_target_new(const char *url, struct credential_source *credentials)
{
	struct s3_target *s = xcalloc(1, sizeof(*s));
	struct bytes bucket, prefix;

	target_url_split(url, &bucket, &prefix);
	s->target.ops = &s3_ops;
	s->prefix =
	    xasprintf("%.*s%s", (int)prefix.size, (const char *)prefix.data, prefix.size > 0 ? "/" : "");
	s3_client_init(&s->client, &s->target, bucket, credentials);
	s3_ahead_init(&s->ahead, &s->client);
	s->upload = (struct s3_upload){ .client = &s->client, .part_bytes = PART_BYTES };
	return &s->target;
}
