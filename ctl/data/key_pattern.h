#ifndef CTL_DATA_KEY_PATTERN_H
#define CTL_DATA_KEY_PATTERN_H

#include "common/buf.h"

/* A key in which * stands for any bytes, also slashes. \* is a star, and \\ a backslash. */
struct key_pattern {
	struct buf *parts; /* the bytes around the stars. All keys that match begin with the first */
	size_t count;
};

/* Patterns in the order of their first parts. Begin with zeros. */
struct key_patterns {
	struct key_pattern *list;
	size_t count;
};

/* `is_prefix` adds a star at the end. Returns false if the pattern has nothing but stars. */
bool key_patterns_add(struct key_patterns *p, struct bytes text, bool is_prefix);
bool key_patterns_match(const struct key_patterns *p, struct bytes key);
/* Iterates over the fewest prefixes that have all matches, in their order. Begin with *at = 0. Borrows. */
bool key_patterns_next_prefix(const struct key_patterns *p, size_t *at, struct bytes *prefix);
void key_patterns_free(struct key_patterns *p);

#endif
