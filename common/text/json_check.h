#ifndef COMMON_TEXT_JSON_CHECK_H
#define COMMON_TEXT_JSON_CHECK_H

#include "common/buf.h"

/*
 * Checks JSON without building its tree, which can take 80 times the memory of the text. jansson judges each string and number.
 * Beyond that this needs four bytes for each member of the objects that are open.
 */

/* jansson has the same limit. */
#define JSON_DEPTH_MOST 2048

struct json_checked {
	size_t end; /* of the value, or else where the mistake is */
	char mistake[200]; /* such as "JSON has no comments"; empty if the value is valid */
};

/* Checks the value with which the text begins. A name that an object has twice is a mistake. The text must be below 4 GiB. */
struct json_checked json_check(struct bytes text);

#endif
