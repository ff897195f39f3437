#ifndef WORKER_API_JSON_JSON_WRITER_H
#define WORKER_API_JSON_JSON_WRITER_H

#include "common/buf.h"

/* Appends JSON to a buffer as it goes, without building a tree. It sets the commas; the caller closes what it has begun. Set `to`,
 * and zero the rest. */
struct json_writer {
	struct buf *to;
	bool after_value;
};

/* `bracket` is '{' or '[', and then '}' or ']'. */
void json_write_begin(struct json_writer *w, char bracket);
void json_write_end(struct json_writer *w, char bracket);
/* The name of a member, which must need no escapes. Returns `w`, for the value. */
struct json_writer *json_write_name(struct json_writer *w, const char *name);

/* If the text is not UTF-8, the string has what escape_text() makes of it. */
void json_write_text(struct json_writer *w, struct bytes text);
void json_write_base64(struct json_writer *w, struct bytes data);
void json_write_bool(struct json_writer *w, bool value);
void json_write_number(struct json_writer *w, int64_t value);
/* An integer as a string. */
void json_write_digits(struct json_writer *w, uint64_t value, bool is_signed);

#endif
