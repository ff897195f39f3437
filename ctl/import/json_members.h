#ifndef CTL_IMPORT_JSON_MEMBERS_H
#define CTL_IMPORT_JSON_MEMBERS_H

#include "common/buf.h"

/*
 * Goes through JSON as it is written. A parser would round 14776847366731570247, and turn the version 1.10 into 1.1. Any text is
 * safe here, but only a parser can tell whether it is valid. All results borrow from the text.
 */

struct json_member {
	struct bytes name; /* without its quotation marks, and still escaped */
	struct bytes value; /* a string has its quotation marks */
};

/* *rest begins as the text of an object, or of an array. These take the next part off it, and return false at its end. */
bool json_next_member(struct bytes *rest, struct json_member *out);
bool json_next_element(struct bytes *rest, struct bytes *out);
/* Returns the value of the first member with this name, in any case. Empty if there is none. */
struct bytes json_find_member(struct bytes object, const char *name);

/* Does the value begin with this character, such as a brace or a quotation mark? */
bool json_begins_with(struct bytes value, char c);
/* Returns a string without its quotation marks, and any other value as it is. */
struct bytes json_unquoted(struct bytes value);
/* Appends the value without the white space between its tokens. */
void json_put_compact(struct buf *to, struct bytes value);

#endif
