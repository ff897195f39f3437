#include "tests/common/hex.h"

#include <setjmp.h>
#include <stdarg.h>
/* cmocka wants these before it. */
#include <cmocka.h>

void expect_hex(struct bytes bytes, const char *want)
{
	struct buf text = { 0 };

	for (size_t i = 0; i < bytes.size; i++)
		buf_printf(&text, "%02x", bytes.data[i]);
	assert_string_equal(buf_text(&text), want);
	buf_free(&text);
}
