#ifndef COMMON_TEXT_JSON_SCAN_H
#define COMMON_TEXT_JSON_SCAN_H

#include "common/buf.h"

/*
 * Scans JSON text without parsing it. This does what jansson cannot: measure a text before its tree is built, find the end of a
 * value that arrives in pieces, and keep numbers as they are written. Any text is safe here, but only a parser can tell whether
 * it is valid. All results borrow from the text.
 */

/* --- tokens --- */

/* Returns the text without the white space at its beginning. */
struct bytes json_skip_blanks(struct bytes text);
/* Does the text begin with this character, such as a brace or a quotation mark? */
bool json_begins_with(struct bytes text, char c);
/* Returns the offset of the quotation mark that closes a string, or one that is beyond the text. `at` is in the string, and not
 * within an escape. */
size_t json_string_end(struct bytes text, size_t at);
/* Returns the size of the first token: a string, a number or a literal, or else one byte. The text must not be empty. */
size_t json_token_size(struct bytes text);
/* Returns a string without its quotation marks, and any other value as it is. */
struct bytes json_unquoted(struct bytes value);
/* Names a mistake that people often make, if it explains why the byte at this offset is unexpected. Otherwise NULL. */
const char *json_usual_mistake(struct bytes text, size_t at);

/* --- whole values --- */

/* How much a parser would build from a text. The tree of "[{},{},...]" takes 80 times the memory of its text. */
struct json_extent {
	size_t values; /* of any type; the names of members do not count */
	size_t containers; /* the arrays and objects among them */
	size_t depth;
};

/* Malformed text is measured too: a parser stops at the mistake, and has built no more by then. */
struct json_extent json_extent_of(struct bytes text);

/* The search for the end of an object whose text arrives in pieces. Begin with zeroed memory. */
struct json_scan {
	size_t at, depth;
	bool in_string;
};

/* The text begins with the object's brace, and may have grown since the last call. Returns true if the object is whole, and
 * s->at is then its size. It only counts brackets, so the object may be malformed. */
bool json_scan_object(struct json_scan *s, struct bytes text);

/* --- members and elements as they are written; a parser would round 14776847366731570247, and turn 1.10 into 1.1 --- */

struct json_member {
	struct bytes name; /* without its quotation marks, and still escaped */
	struct bytes value; /* a string has its quotation marks */
};

/* Removes the value with which *rest begins, and the white space behind it. Returns the value. */
struct bytes json_cut_value(struct bytes *rest);
/* *rest begins as the text of an object, or of an array. These remove the next part from it, and return false at its end. */
bool json_next_member(struct bytes *rest, struct json_member *out);
bool json_next_element(struct bytes *rest, struct bytes *out);
/* Returns the value of the first member with this name, in any case. Empty if there is none. */
struct bytes json_find_member(struct bytes object, const char *name);

/* --- rewriting --- */

/* Appends the value without the white space between its tokens. */
void json_put_compact(struct buf *to, struct bytes value);
/*
 * Appends the text with its large integers as strings, because jansson has none above 2^63-1. With a `name`, these are the
 * integers from 2^63 to 2^64-1 in members of that name, in any case. With NULL, they are all integers of 19 digits or more.
 * Such a string then begins with a blank, so that it cannot pass for base64.
 */
void json_quote_large(struct bytes text, const char *name, struct buf *to);

#endif
