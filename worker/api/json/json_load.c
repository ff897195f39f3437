#include "worker/api/json/json_load.h"

#include <ctype.h>
#include <malloc.h>

#include "common/threshold.h"
#include "common/text/json_scan.h"
#include "common/text/json_string.h"

#define LIFTED_BYTES_LEAST threshold(64, 1)

/* A string that is a value, in the order of the text. */
struct json_literal {
	size_t at, size; /* of its content; size 0: it was not lifted */
};

struct json_lift {
	struct bytes text;
	struct buf rest; /* the text with empty strings in place of the lifted ones */
	struct buf literals;
	size_t restored; /* bytes of `literals` */
};

static void wipe_and_free(void *block)
{
	explicit_bzero(block, malloc_usable_size(block));
	free(block);
}

void json_load_init(void)
{
	json_set_alloc_funcs(malloc, wipe_and_free);
}

static bool is_member_name(struct bytes text, size_t behind)
{
	return json_begins_with(json_skip_blanks(bytes_from(text, behind)), ':');
}

/* Returns false if there is nothing to lift. */
static bool lift_literals(struct json_lift *l)
{
	struct bytes text = l->text;
	size_t copied = 0;

	for (size_t at = 0; at < text.size; at++) {
		struct json_literal s = { .at = at + 1 };

		if (text.data[at] != '"')
			continue;
		s.size = text_literal_bytes(bytes_from(text, s.at));
		if ((at = json_string_end(text, s.at + s.size)) >= text.size || is_member_name(text, at + 1))
			continue;
		if (at != s.at + s.size || s.size < LIFTED_BYTES_LEAST) {
			s.size = 0;
		} else {
			buf_append(&l->rest, bytes_between(text, copied, s.at));
			copied = at;
		}
		buf_append(&l->literals, bytes_of(&s, sizeof(s)));
	}
	if (copied > 0)
		buf_append(&l->rest, bytes_from(text, copied));
	return copied > 0;
}

/* jansson keeps the members of an object in the order of the text. False: it has no memory. */
static bool restore_literals(struct json_lift *l, json_t *value)
{
	struct json_literal s;
	bool good = true;

	for (size_t i = 0; good && i < json_array_size(value); i++)
		good = restore_literals(l, json_array_get(value, i));
	for (void *at = json_object_iter(value); good && at != NULL; at = json_object_iter_next(value, at))
		good = restore_literals(l, json_object_iter_value(at));
	if (!json_is_string(value))
		return good;
	memcpy(&s, l->literals.data + l->restored, sizeof(s));
	l->restored += sizeof(s);
	return s.size == 0 || json_string_setn_nocheck(value, (const char *)l->text.data + s.at, s.size) == 0;
}

static json_t *load_by_jansson(struct bytes text, size_t flags, json_error_t *error)
{
	return json_loadb(
	    text.size > 0 ? (const char *)text.data : "", text.size, JSON_REJECT_DUPLICATES | flags, error);
}

json_t *json_load_text(struct bytes text, size_t flags, json_error_t *error)
{
	struct json_lift l = { .text = text };
	json_t *document = lift_literals(&l) ? load_by_jansson(buf_bytes(&l.rest), flags, error) : NULL;

	if (document != NULL && !restore_literals(&l, document)) {
		json_decref(document);
		document = NULL;
	}
	buf_free(&l.rest);
	buf_free(&l.literals);
	/* An error must name its place in the text as it was sent. */
	return document != NULL ? document : load_by_jansson(text, flags, error);
}

const char *json_go_context(const json_error_t *error, char *unexpected)
{
	static const struct {
		const char *jansson, *go;
	} contexts[] = {
		{ "string or '}' expected near '", "looking for beginning of object key string" },
		{ "':' expected near '", "after object key" },
		{ "'}' expected near '", "after object key:value pair" },
		{ "']' expected near '", "after array element" },
		{ "invalid token near '", JSON_GO_BEFORE_VALUE },
		{ "unexpected token near '", JSON_GO_BEFORE_VALUE },
	};

	for (size_t i = 0; i < countof(contexts); i++) {
		size_t size = strlen(contexts[i].jansson);

		if (strncmp(error->text, contexts[i].jansson, size) == 0 &&
		    isgraph((uint8_t)error->text[size])) {
			*unexpected = error->text[size];
			return contexts[i].go;
		}
	}
	return NULL;
}
