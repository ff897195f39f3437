#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
/* cmocka wants these before it. */
#include <cmocka.h>

#include "worker/http/sharing/shared_body.h"

static struct shared_bodies all;

static struct shared_body *share_text(const char *text, struct buf *movable)
{
	struct memory_allotment allotment = { 0 };
	struct shared_body *b = NULL;

	if (movable != NULL)
		buf_append_text(movable, text);
	b = shared_body_ref(
	    &all, movable != NULL ? buf_bytes(movable) : bytes_text(text), movable, &allotment);
	assert_true(bytes_equal(shared_body_bytes(b), bytes_text(text)));
	return b;
}

static void equal_bodies_are_kept_once_among_others_of_their_size(void **state)
{
	const char *const texts[] = { "one", "two", "six", "two", "one", "six" };
	struct shared_body *bodies[6];

	(void)state;
	for (size_t i = 0; i < 6; i++)
		bodies[i] = share_text(texts[i], NULL);
	assert_int_equal(all.bytes, 9);
	for (size_t i = 0; i < 6; i++)
		shared_body_unref(&all, bodies[i]);
	assert_null(all.table);
}

static void only_a_new_body_takes_the_buffer(void **state)
{
	struct buf movable = { 0 };
	struct shared_body *first = share_text("one", &movable);

	(void)state;
	assert_null(movable.data);
	assert_ptr_equal(share_text("one", &movable), first);
	assert_int_equal(movable.size, 3);
	shared_body_unref(&all, first);
	shared_body_unref(&all, first);
	buf_free(&movable);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(equal_bodies_are_kept_once_among_others_of_their_size),
		cmocka_unit_test(only_a_new_body_takes_the_buffer),
	};

	return cmocka_run_group_tests_name("shared_body", tests, NULL, NULL);
}
