#ifndef COMMON_CONF_CONF_TYPE_H
#define COMMON_CONF_CONF_TYPE_H

#include "common/conf/conf.h"

/*
 * The types of options, and how each is read from text and shown as text. Only for conf*.c.
 *
 * Text is the only form in which values leave the process (files, flags, messages), so a value that is shown and read
 * again must always be equal.
 */
struct conf_type {
	/* Reads `text` into the field, and frees the old value. On ERR_BAD_REQUEST the field is unchanged, and *why
	 * gets the rest of a sentence that begins with the option. On ERR_OK, *why may get a warning. */
	enum err (*read)(void *field, const char *text, const struct conf_option *o, struct buf *why);
	void (*show)(const void *field, struct buf *to);
	void (*release)(void *field); /* NULL: the field owns no memory */
	bool repeats; /* the option is a list: a second value is appended after a comma */
};

/* conf_type_text, conf_type_span etc.: one for each type in option.def. */
extern const struct conf_type conf_type_text, conf_type_number, conf_type_span, conf_type_bytes,
    conf_type_bool, conf_type_addr, conf_type_url, conf_type_urls, conf_type_listeners, conf_type_members,
    conf_type_level, conf_type_follower, conf_type_probes, conf_type_origins, conf_type_dialects,
    conf_type_repair, conf_type_silence, conf_type_file, conf_type_key, conf_type_protect, conf_type_clients,
    conf_type_protocol, conf_type_cpus, conf_type_path, conf_type_names;

/* Finds an option and its type. NULL if there is none. */
const struct conf_option *conf_find(const char *section, const char *name, const struct conf_type **type);

/* Is it a word with which people try to turn something off? */
bool conf_means_off(const char *text);

#endif
