/* The answers of S3, to lists and to an upload. The input is one answer after the other, each with a byte for its status. Every call ends, a
 * failure has a reason, and a list has only names behind its start. This file stands in for s3_send(). */
#include <assert.h>

#include "tests/fuzz/common/fuzz.h"
#include "worker/backup/target/s3_list.h"
#include "worker/backup/target/s3_upload.h"

static struct bytes answers;

enum err s3_send(struct s3_client *c, const struct s3_request *q)
{
	static const long statuses[] = { 200, 204, 307, 400, 403, 404, 503 };
	const struct s3_profile p = {
		.secret = (char *)"secret", .region = (char *)"r", .endpoint = (char *)"http://h/b"
	};
	struct s3_answer *a = &c->answer;
	enum err e;

	s3_answer_fini(a);
	a->status = statuses[fuzz_byte(&answers) % countof(statuses)];
	buf_append(&a->body, fuzz_next(&answers));
	buf_append_text(&a->etag, "e");
	e = s3_answer_judge(a, q, &p, "b");
	assert((e == ERR_OK) == (a->why.size == 0));
	return e;
}

static bool check_listed_name(void *arg, const char *name, uint64_t size)
{
	(void)arg;
	(void)size;
	assert(strcmp(name, "a") > 0);
	return true;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct target t = { 0 };
	struct s3_client c = { .target = &t };
	struct s3_upload u = { .client = &c, .part_bytes = 2 };

	for (unsigned way = 0; way < 4; way++) {
		const struct target_listing l = { way == 0 ? "" : "d/", "a", check_listed_name, NULL,
			way % 3 == 0 };

		answers = bytes_of(data, size);
		(way >= 2 ? s3_list_deleted : s3_list_files)(&c, "p/", &l);
	}
	answers = bytes_of(data, size);
	s3_upload_begin(&u, xstrdup("k"));
	if (s3_upload_append(&u, bytes_text("123")) == ERR_OK)
		s3_upload_finish(&u);
	s3_upload_abandon(&u);
	s3_answer_fini(&c.answer);
	buf_free(&t.why);
	return 0;
}
