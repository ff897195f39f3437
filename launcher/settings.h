#ifndef LAUNCHER_SETTINGS_H
#define LAUNCHER_SETTINGS_H

#include "common/buf.h"

/* The values of etcd's flags, wherever they were given. */

enum flag_id {
#define FLAG(ID, ...) FLAG_##ID,
#include "launcher/flag.def"
#undef FLAG
	FLAG_COUNT
};

struct etcd_flag {
	const char *name;
	enum flag_type { FLAG_IS_TEXT, FLAG_IS_BOOL, FLAG_IS_NUMBER, FLAG_IS_DURATION } type;
	enum flag_fate { FATE_HONOURED, FATE_IGNORED, FATE_REFUSED } fate;
	const char *preset, *doc;
};
extern const struct etcd_flag etcd_flags[FLAG_COUNT];

/* FLAG_COUNT if there is none. */
enum flag_id flag_find(const char *name);
/* Never NULL. */
const char *flag_doc(enum flag_id id);

/* Arguments for exec, which it owns. Begin with zeros. */
struct arguments {
	char **list; /* ends with NULL */
	size_t count;
};
void arguments_add(struct arguments *a, const char *format, ...) __attribute__((format(printf, 2, 3)));
void arguments_free(struct arguments *a);

/* A flag that begins with this is one of holdfastd. */
#define OWN_PREFIX "holdfast-"

/* Begin with zeros. */
struct settings {
	char *values[FLAG_COUNT]; /* NULL: not given */
	struct arguments own; /* for holdfastd */
	bool checks; /* --holdfast-check */
};

/* Copies the value. An empty one unsets the flag. Returns NULL, or what the value should have been, in static memory. */
const char *settings_set(struct settings *s, enum flag_id id, const char *value);
/* Returns false if the name lacks OWN_PREFIX. `value` may be NULL. */
bool settings_add_own(struct settings *s, const char *name, const char *value);
void settings_free(struct settings *s);

/* These return the default if the flag was not given. */
const char *settings_text(const struct settings *s, enum flag_id id);
bool settings_is_on(const struct settings *s, enum flag_id id);
/* Is the member to join a cluster, and to found none? */
bool settings_join(const struct settings *s);
int64_t settings_number(const struct settings *s, enum flag_id id);

/* Is the word in this list with commas? Case counts. */
bool settings_is_listed(struct bytes word, const char *list);

#endif
