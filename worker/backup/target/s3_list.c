#include "worker/backup/target/s3_list.h"

#include <stdlib.h>

#include "common/text/url.h"
#include "worker/backup/target/xml.h"

#define EMPTY_PAGES_MAX 1000 /* in a row */

struct s3_list {
	const char *prefix;
	const struct target_listing *listing;
	struct buf query, key, token;
	struct buf last; /* the highest name so far */
	uint64_t size;
	unsigned empty_pages;
	bool is_latest, is_truncated, is_over;
};

static void replace_s3_text(struct buf *b, const char *text)
{
	buf_clear(b);
	buf_append_text(b, text);
}

static void put_s3_key_parameter(struct s3_list *l, const char *lead, const char *name)
{
	buf_append_text(&l->query, lead);
	percent_encode(&l->query, bytes_text(l->prefix));
	percent_encode(&l->query, bytes_text(name));
}

/* Returns the name of the key that was just read. */
static const char *note_s3_key(struct s3_list *l)
{
	const char *name = l->key.size > strlen(l->prefix) ? buf_text(&l->key) + strlen(l->prefix) : "";

	if (strcmp(name, buf_text(&l->last)) > 0) {
		replace_s3_text(&l->last, name);
		l->empty_pages = 0;
	}
	return name;
}

static void visit_s3_name(struct s3_list *l, const char *name, const char *after)
{
	if (!l->is_over && strcmp(name, after) > 0)
		l->is_over = !l->listing->visit(l->listing->arg, name, l->size);
}

static void free_s3_list(struct s3_list *l)
{
	buf_free(&l->query);
	buf_free(&l->key);
	buf_free(&l->token);
	buf_free(&l->last);
}

/* --- files --- */

static void visit_s3_key(struct s3_list *l, bool is_folder)
{
	/* Consoles make empty objects that stand for folders. */
	if (l->key.size == 0 || is_folder != l->listing->of_folders ||
	    is_folder != (l->key.data[l->key.size - 1] == '/'))
		return;
	l->key.size -= is_folder;
	visit_s3_name(l, note_s3_key(l), l->listing->after);
}

static void on_s3_list_element(void *arg, const char *path, const char *text)
{
	struct s3_list *l = arg;

	path = xml_below_root(path);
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

static const char *make_s3_list_query(struct s3_list *l)
{
	const char *folder = l->listing->folder;

	buf_clear(&l->query);
	if (l->token.size > 0) {
		buf_append_text(&l->query, "continuation-token=");
		percent_encode(&l->query, buf_bytes(&l->token));
		buf_append_text(&l->query, "&");
	}
	put_s3_key_parameter(
	    l, l->listing->of_folders ? "delimiter=%2F&list-type=2&prefix=" : "list-type=2&prefix=", folder);
	if (l->token.size == 0 && l->listing->after[0] != '\0')
		put_s3_key_parameter(l, "&start-after=", l->listing->after);
	return buf_text(&l->query);
}

enum err s3_list_files(struct s3_client *c, const char *prefix, const struct target_listing *listing)
{
	struct s3_request q = { "GET", "", .results = { "/ListBucketResult", "*/IsTruncated" } };
	struct s3_list l = { .prefix = prefix, .listing = listing };
	enum err e;

	do {
		q.query = make_s3_list_query(&l);
		buf_clear(&l.token);
		l.is_truncated = false;
		if ((e = s3_send(c, &q)) == ERR_OK)
			xml_walk(buf_bytes(&c->answer.body), on_s3_list_element, &l);
		if (l.is_truncated && (l.token.size == 0 || l.empty_pages++ > EMPTY_PAGES_MAX))
			e = target_fail(c->target, ERR_IO,
			    "S3 did not continue the listing; the server must support ListObjectsV2");
	} while (e == ERR_OK && l.is_truncated && !l.is_over);
	free_s3_list(&l);
	return e;
}

/* --- delete markers. Here the token is the name after which a page begins. --- */

static void on_s3_version_element(void *arg, const char *path, const char *text)
{
	struct s3_list *l = arg;

	path = xml_below_root(path);
	if (strcmp(path, "/Version/Key") == 0 || strcmp(path, "/DeleteMarker/Key") == 0) {
		replace_s3_text(&l->key, text);
		note_s3_key(l);
	} else if (strcmp(path, "/DeleteMarker/IsLatest") == 0) {
		l->is_latest = strcmp(text, "true") == 0;
	} else if (strcmp(path, "/DeleteMarker") == 0 && l->is_latest) {
		visit_s3_name(l, note_s3_key(l), buf_text(&l->token));
	} else if (strcmp(path, "/IsTruncated") == 0) {
		l->is_truncated = strcmp(text, "true") == 0;
	}
}

/* A server may ignore the delimiter, and list keys. The next page begins behind the folder, because '0' follows '/'. */
static void on_s3_version_folder(void *arg, const char *path, const char *text)
{
	struct s3_list *l = arg;
	const size_t depth = strlen(l->prefix) + strlen(l->listing->folder);
	const char *slash = strlen(text) > depth ? strchr(text + depth, '/') : NULL;

	path = xml_below_root(path);
	if (strcmp(path, "/IsTruncated") == 0)
		l->is_truncated = strcmp(text, "true") == 0;
	if (strcmp(path, "/Version/Key") != 0 && strcmp(path, "/DeleteMarker/Key") != 0 &&
	    strcmp(path, "/CommonPrefixes/Prefix") != 0)
		return;
	replace_s3_text(&l->key, text);
	if (slash != NULL) {
		l->key.size = (size_t)(slash - text);
		visit_s3_name(l, buf_text(&l->key) + strlen(l->prefix), l->listing->after);
		buf_append_text(&l->key, "0");
	}
	note_s3_key(l);
}

/* A key's current version comes first. So the next page begins with the next key, and the many versions of a heartbeat cost one page. */
enum err s3_list_deleted(struct s3_client *c, const char *prefix, const struct target_listing *listing)
{
	struct s3_list l = { .prefix = prefix, .listing = listing };
	enum err e;

	buf_append_text(&l.last, listing->after);
	do {
		replace_s3_text(&l.token, buf_text(&l.last));
		buf_clear(&l.query);
		buf_append_text(&l.query, listing->of_folders ? "delimiter=%2F&" : "");
		if (l.token.size > 0)
			put_s3_key_parameter(&l, "key-marker=", buf_text(&l.token));
		put_s3_key_parameter(&l, l.token.size > 0 ? "&prefix=" : "prefix=", listing->folder);
		buf_append_text(&l.query, "&versions=");
		l.is_truncated = false;
		/* A server that knows no versions may answer with anything. */
		if ((e = s3_send(c, &(struct s3_request){ "GET", "", .query = buf_text(&l.query) })) ==
		    ERR_OK)
			xml_walk(buf_bytes(&c->answer.body),
			    listing->of_folders ? on_s3_version_folder : on_s3_version_element, &l);
	} while (l.is_truncated && !l.is_over && !bytes_equal(buf_bytes(&l.last), buf_bytes(&l.token)));
	free_s3_list(&l);
	return c->answer.may_pass ? e : ERR_OK;
}
