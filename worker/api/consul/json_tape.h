#ifndef WORKER_API_CONSUL_JSON_TAPE_H
#define WORKER_API_CONSUL_JSON_TAPE_H

#include "common/buf.h"

/*
 * Parses JSON in one pass into a *tape*: an array of its values in the order of the text. Anybody may send a body of megabytes, and
 * jansson's tree of one would hold the loop for a second. As in Go, names may repeat, numbers may have any size, the text after the
 * first value is ignored, and a mistake gets Go's sentence. Unlike Go, it refuses text that is not Unicode.
 */

/* They bound the memory of a tape. A value of a key may come as an array, so there is room for the numbers of a large one. */
#define TAPE_DEPTH_MAX 32
#define TAPE_CONTAINERS_MAX 10000
#define TAPE_VALUES_MAX 300000

enum tape_kind { TAPE_NULL, TAPE_BOOL, TAPE_NUMBER, TAPE_STRING, TAPE_ARRAY, TAPE_OBJECT };

/* An array is followed by its elements, and an object by its members: each is a string with the name, and then the value. */
struct tape_item {
	const uint8_t *data; /* a string without its escapes, or a number as it is written */
	uint32_t size; /* of `data`; of a container, the number of its elements or members */
	unsigned span : 24; /* this item, and all that it contains */
	unsigned kind : 8; /* enum tape_kind */
};

/* Zeroed memory is an empty tape. */
struct json_tape {
	struct buf items, unescaped;
};

/* Fills an empty tape, which borrows from the text. Returns the first item, or NULL with a sentence in `why`. */
const struct tape_item *json_tape_parse(struct json_tape *t, struct bytes text, struct buf *why);
void json_tape_free(struct json_tape *t);

/* NULL counts as TAPE_NULL in these functions. */
static inline enum tape_kind tape_kind_of(const struct tape_item *item)
{
	return item != NULL ? (enum tape_kind)item->kind : TAPE_NULL;
}

/* Returns the number of elements or members if the item is a container of this kind, or else 0. */
static inline size_t tape_count(const struct tape_item *item, enum tape_kind kind)
{
	return item != NULL && item->kind == kind ? item->size : 0;
}

/* Returns the text of a string or a number. */
static inline struct bytes tape_text(const struct tape_item *item)
{
	return bytes_of(item->data, item->size);
}

/* Returns the element of an array that follows `element`, or the first if that is NULL. NULL: there is none, or this is no array. */
const struct tape_item *tape_next(const struct tape_item *array, const struct tape_item *element);
/* Returns the value of the last member with this name, in any case. NULL: there is none, or this is no object. */
const struct tape_item *tape_member(const struct tape_item *object, const char *name);

#endif
