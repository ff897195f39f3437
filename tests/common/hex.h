#ifndef TESTS_COMMON_HEX_H
#define TESTS_COMMON_HEX_H

#include "common/buf.h"

/* Fails the test unless the bytes are these, in lower-case hexadecimal digits. */
void expect_hex(struct bytes bytes, const char *want);

#endif
