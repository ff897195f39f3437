/* A target in a directory, whose heartbeat two nodes rewrite. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "worker/backup/target/directory.h"

#define NAME "h/heartbeat"

static enum err keep_piece(void *arg, struct bytes piece)
{
	buf_append(arg, piece);
	return ERR_OK;
}

static void expect_content(struct target *t, const char *wanted)
{
	struct buf content = { 0 };

	assert_int_equal(t->ops->read(t, NAME, (struct sink){ keep_piece, &content }), ERR_OK);
	assert_string_equal(buf_text(&content), wanted);
	buf_free(&content);
}

static void begin_with(struct target *t, const char *text)
{
	assert_int_equal(t->ops->begin(t, NAME), ERR_OK);
	assert_int_equal(t->ops->append(t, bytes_text(text)), ERR_OK);
}

static void two_writers_replace_a_file_whole(void **state)
{
	char root[] = "/tmp/holdfast-target-XXXXXX";
	struct target *a = directory_target_new(mkdtemp(root), 0), *b = directory_target_new(root, 0);

	(void)state;
	begin_with(a, "the first");
	assert_int_equal(a->ops->finish(a), ERR_OK);
	begin_with(a, "a long one");
	begin_with(b, "short");
	expect_content(b, "the first");
	assert_int_equal(a->ops->finish(a), ERR_OK);
	expect_content(b, "a long one");
	assert_int_equal(b->ops->finish(b), ERR_OK);
	begin_with(a, "abandoned");
	a->ops->abandon(a);
	expect_content(a, "short");
	/* The folders go with their last files, so nothing else was left. */
	assert_int_equal(a->ops->remove(a, NAME), ERR_OK);
	assert_int_equal(a->ops->remove(a, "h/partial/none"), ERR_OK);
	assert_int_equal(rmdir(root), 0);
	target_close(a);
	target_close(b);
}

/* The heartbeat is read by its name, so no list has passed over it. */
static void a_named_pipe_stops_no_reader(void **state)
{
	char root[] = "/tmp/holdfast-target-XXXXXX";
	struct target *t = directory_target_new(mkdtemp(root), 0);
	char *path = xasprintf("%s/" NAME, root);

	(void)state;
	begin_with(t, "");
	assert_int_equal(t->ops->finish(t), ERR_OK);
	assert_true(unlink(path) == 0 && mkfifo(path, 0600) == 0);
	expect_content(t, "");
	assert_int_equal(t->ops->remove(t, NAME), ERR_OK);
	assert_int_equal(t->ops->remove(t, "h/partial/none"), ERR_OK);
	assert_int_equal(rmdir(root), 0);
	target_close(t);
	free(path);
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(two_writers_replace_a_file_whole),
		cmocka_unit_test(a_named_pipe_stops_no_reader) };

	return cmocka_run_group_tests(tests, NULL, NULL);
}
