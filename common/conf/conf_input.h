#ifndef COMMON_CONF_CONF_INPUT_H
#define COMMON_CONF_CONF_INPUT_H

#include "common/conf/conf.h"

/*
 * Values as people type them, in files, variables and flags: with straight quotation marks, blanks and ~.
 * These functions clean them for conf_set(), and report mistakes and warnings as that does.
 *
 * A node may have been started with the literal text, and so have data under a name like ~/holdfast or "n1". It keeps
 * that name, with a warning (docs/decisions/0043). So it does if it was started while `[node] data = d` on one line was ignored.
 */
struct conf_input {
	const char *value; /* without the quotation marks and spaces around it */
	const char *literal; /* with them */
	bool quoted;
	const char *
	    former; /* if earlier versions ignored this setting: the value that it replaces. Otherwise NULL. */
};
enum err conf_input_set(
    struct conf *c, const struct conf_option *o, const struct conf_input *in, struct buf *why);

/* Returns the value of a flag or variable without the quotation marks and spaces around it. The caller frees it. */
char *conf_input_clean(const char *literal);

/* Is it a list of members, addresses or the like, whose items never have a semicolon? */
bool conf_input_has_items(const struct conf_option *o);

/* For conf_complete(): goes back to the former id and data directory, if only those have the node's data. */
void conf_input_settle_place(struct conf *c, const char *default_id);
/* For conf_complete(): chooses between the clean id and the literal one. */
enum err conf_input_settle_id(struct conf *c, struct buf *why);

/* Does this data directory have the file of a node's identity? If not, errno says why. */
bool conf_input_has_identity(const char *data);
/* Returns the id of the node whose data lies in the directory, which the caller frees. NULL if that is not known. */
char *conf_input_stored_id(const char *data);

#endif
