/* The requests that uploads and lists make of S3. This file stands in for s3_send(). */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "worker/backup/target/s3_list.h"
#include "worker/backup/target/s3_upload.h"

#define MARKER(key, is_latest)                                                                               \
	"<DeleteMarker><IsLatest>" is_latest "</IsLatest><Key>p/" key "</Key></DeleteMarker>"
#define VERSION(key) "<Version><Key>p/" key "</Key><IsLatest>true</IsLatest></Version>"
#define PAGE(is_truncated, entries) "<R><IsTruncated>" is_truncated "</IsTruncated>" entries "</R>"

static struct {
	struct target target;
	struct s3_client client;
	/* For lists: the answers, and after them a failure. */
	const char *const *pages;
	bool failure_may_pass;
	struct buf queries, names;
	/* For uploads: */
	size_t parts, first_part_bytes, last_part_bytes, bytes, completions;
} s3;

static void take_part(struct bytes part)
{
	if (s3.parts++ == 0)
		s3.first_part_bytes = s3.last_part_bytes = part.size;
	assert_int_equal(s3.last_part_bytes, s3.first_part_bytes);
	assert_in_range(part.size, 1, s3.first_part_bytes);
	assert_in_range(s3.parts, 1, 10000);
	s3.last_part_bytes = part.size;
	s3.bytes += part.size;
}

enum err s3_send(struct s3_client *c, const struct s3_request *q)
{
	buf_clear(&c->answer.body);
	if (q->key[0] == '\0') {
		buf_printf(&s3.queries, "%s ", q->query);
		c->answer.may_pass = *s3.pages == NULL && s3.failure_may_pass;
		if (*s3.pages == NULL)
			return ERR_IO;
		buf_append_text(&c->answer.body, *s3.pages++);
	} else if (strcmp(q->query, "uploads=") == 0) {
		buf_append_text(&c->answer.body, "<R><UploadId>u</UploadId></R>");
		s3.parts = s3.bytes = 0;
	} else if (strcmp(q->method, "PUT") == 0) {
		take_part(q->body);
	} else {
		s3.completions += strcmp(q->method, "POST") == 0;
	}
	return ERR_OK;
}

static int teardown(void **state)
{
	(void)state;
	buf_free(&s3.target.why);
	buf_free(&s3.client.answer.body);
	buf_free(&s3.client.answer.etag);
	buf_free(&s3.queries);
	buf_free(&s3.names);
	memset(&s3, 0, sizeof(s3));
	return 0;
}

static enum err upload(struct s3_upload *u, size_t size)
{
	enum err e = ERR_OK;

	s3.client.target = &s3.target;
	s3_upload_begin(u, xstrdup("k"));
	for (size_t done = 0; e == ERR_OK && done < size; done += 5) {
		e = s3_upload_append(u, bytes_text("12345"));
		assert_true(e != ERR_OK || u->unsent.size <= u->part_bytes);
	}
	if (e == ERR_OK)
		e = s3_upload_finish(u);
	s3_upload_abandon(u);
	return e;
}

static void all_parts_but_the_last_are_equal(void **state)
{
	struct s3_upload u = { .client = &s3.client, .part_bytes = 4 };

	(void)state;
	assert_int_equal(upload(&u, 40000), ERR_OK);
	assert_int_equal(s3.parts, 10000);
	assert_int_equal(s3.bytes, 40000);
	assert_int_equal(s3.completions, 1);
}

static void a_file_of_too_many_parts_fits_at_the_next_attempt(void **state)
{
	(void)state;
	for (size_t size = 40005; size <= 320000; size += 279995) {
		struct s3_upload u = { .client = &s3.client, .part_bytes = 4 };

		s3.completions = 0;
		assert_int_equal(upload(&u, size), ERR_IO);
		assert_non_null(strstr(buf_text(&s3.target.why), "more than 10000 parts"));
		assert_int_equal(upload(&u, size), ERR_OK);
		assert_int_equal(s3.bytes, size);
		assert_int_equal(s3.completions, 1);
	}
}

static bool note_name(void *arg, const char *name, uint64_t size)
{
	(void)size;
	buf_printf(&s3.names, "%s ", name);
	return strcmp(name, arg) != 0;
}

static enum err list_markers(const char *const *pages, const char *after, const char *last)
{
	s3.pages = pages;
	buf_clear(&s3.queries);
	buf_clear(&s3.names);
	return s3_list_deleted(
	    &s3.client, "p/", &(struct target_listing){ "d", after, note_name, .arg = (void *)last });
}

static void only_current_markers_are_visited_and_each_once(void **state)
{
	static const char *const pages[] = { PAGE("true", MARKER("d1", "true") MARKER("d2", "true")
							      MARKER("d3", "false") VERSION("d3")),
		PAGE("true", VERSION("d5") MARKER("d2", "true") MARKER("d4", "true")),
		PAGE("false", MARKER("d6", "true") MARKER("d6", "false")), NULL };

	(void)state;
	assert_int_equal(list_markers(pages, "d1", ""), ERR_OK);
	assert_string_equal(buf_text(&s3.names), "d2 d4 d6 ");
	assert_string_equal(buf_text(&s3.queries),
	    "key-marker=p%2Fd1&prefix=p%2Fd&versions= key-marker=p%2Fd3&prefix=p%2Fd&versions= "
	    "key-marker=p%2Fd5&prefix=p%2Fd&versions= ");
	assert_int_equal(list_markers(pages, "", "d1"), ERR_OK);
	assert_string_equal(buf_text(&s3.names), "d1 ");
	assert_string_equal(buf_text(&s3.queries), "prefix=p%2Fd&versions= ");
}

static void a_server_that_lists_no_versions_has_no_markers(void **state)
{
	static const char *const pages[] = { PAGE("true", "<Contents><Key>p/d1</Key></Contents>"), NULL };

	(void)state;
	assert_int_equal(list_markers(pages + 1, "", ""), ERR_OK);
	s3.failure_may_pass = true;
	assert_int_equal(list_markers(pages, "", ""), ERR_OK);
	assert_int_equal(s3.names.size, 0);
	assert_int_equal(list_markers(pages + 1, "", ""), ERR_IO);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_teardown(all_parts_but_the_last_are_equal, teardown),
		cmocka_unit_test_teardown(a_file_of_too_many_parts_fits_at_the_next_attempt, teardown),
		cmocka_unit_test_teardown(only_current_markers_are_visited_and_each_once, teardown),
		cmocka_unit_test_teardown(a_server_that_lists_no_versions_has_no_markers, teardown),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
