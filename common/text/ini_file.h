#ifndef COMMON_TEXT_INI_FILE_H
#define COMMON_TEXT_INI_FILE_H

#include "common/buf.h"
#include "common/err.h"

/*
 * The syntax of holdfast.conf and client.conf (docs/decisions/0043):
 *
 *	# a comment
 *	[section]
 *	name = value ; a comment
 *	name = "a value with ; or # or "" in it"
 *	name = a list,
 *	    which goes on
 *	[section] name = value
 */
#define INI_FILE_BYTES_MAX (4u << 20)

/* Valid during the call of the handler. */
struct ini_entry {
	const char *section, *name; /* in lower case, with _ for -; the section is "" before the first one */
	const char *value;
	const char *literal; /* the value with its quotation marks and invisible characters */
	const char *comment; /* from its ; or # on; "" if there is none */
	bool quoted;
	bool beside_section; /* it stands on the line of its [section] */
	unsigned line, last_line; /* they differ for a wrapped list */
};

struct ini_syntax {
	bool has_sections;
	/* Is this the name of an option? That tells the next option from the rest of a list. */
	bool (*knows)(const char *section, const char *name);
};
/* To refuse the entry, it appends a sentence to *why and returns false. */
typedef bool ini_handler(void *arg, const struct ini_entry *e, struct buf *why);

/* Stops at the first mistake with ERR_BAD_REQUEST, and appends "PATH:LINE: " and a sentence to *why. Any other error
 * means that the file cannot be read; errno and *why say why. */
enum err ini_file_read(
    const char *path, const struct ini_syntax *syntax, ini_handler *on_entry, void *arg, struct buf *why);
/* The same for a text from encoding_read_lines(). The path is for messages. */
enum err ini_file_parse(const char *path, struct bytes text, const struct ini_syntax *syntax,
    ini_handler *on_entry, void *arg, struct buf *why);

/* Replaces $CONF_DIR/ at the beginning of a value by the folder in which the file really lies, behind any links. So a folder with a
 * configuration and its keys works wherever it is copied. Other values are copied. The caller frees the result. */
char *ini_file_expand(const char *path, const char *value);

/* Appends a value so that ini_file_read() gives the same. It must have no line break. */
void ini_file_put_value(struct buf *to, const char *value);
/* The same, but always in quotation marks. */
void ini_file_put_quoted(struct buf *to, const char *value);

#endif
