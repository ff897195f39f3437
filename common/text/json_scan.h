#ifndef COMMON_TEXT_JSON_SCAN_H
#define COMMON_TEXT_JSON_SCAN_H

#include "common/mem.h"

/*
 * How much a parser would build from a JSON text, found without building it. The tree of "[{},{},...]" takes 80 times the
 * memory of its text. Malformed text is measured too: a parser stops at the mistake, and has built no more by then.
 */
struct json_extent {
	size_t values; /* of any type; the names of members do not count */
	size_t containers; /* the arrays and objects among them */
	size_t depth;
};

struct json_extent json_extent_of(struct bytes text);
/* Returns the offset of the quotation mark that closes a string, or one that is beyond the text. `at` is in the string, and not
 * within an escape. */
size_t json_string_end(struct bytes text, size_t at);

/* Looks for the end of an object whose text arrives in pieces. Begin with zeroed memory. */
struct json_scan {
	size_t at, depth;
	bool in_string;
};

/* The text begins with the object's brace, and may have grown since the last call. Returns true if the object is whole, and
 * s->at is then its size. It only counts brackets, so the object may be malformed. */
bool json_scan_object(struct json_scan *s, struct bytes text);
/* Returns the text without the white space at its beginning. */
struct bytes json_skip_blanks(struct bytes text);

#endif
