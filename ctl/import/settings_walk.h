#ifndef CTL_IMPORT_SETTINGS_WALK_H
#define CTL_IMPORT_SETTINGS_WALK_H

#include "common/buf.h"

/*
 * The keys of an object of settings, one by one: {"db": {"port": 5432}} has the key db/port. All keys together may be far larger
 * than the text, so they are never held at once.
 */

/* Set `rest` to the text of an object that has passed json_check(), and zero the others. */
struct settings_walk {
	struct bytes rest;
	struct buf key;
	struct bytes value; /* as it is written */
	uint64_t hash; /* of the key */
	struct buf levels;
};

/* Moves to the next key. False at the end. */
bool settings_walk_next(struct settings_walk *w);
void settings_walk_fini(struct settings_walk *w);

/* Do two members of the object stand for one key, as in {"a/b": 1, "a": {"b": 2}}? If so, *key is replaced by it. */
bool settings_find_repeated_key(struct bytes object, struct buf *key);

#endif
