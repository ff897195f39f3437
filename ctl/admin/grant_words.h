#ifndef CTL_ADMIN_GRANT_WORDS_H
#define CTL_ADMIN_GRANT_WORDS_H

#include "ctl/client/doc.h"
#include "ctl/io/grid.h"

/* Grants as people type them: "read,write:app/", "locks,write:app/", "key,read:flag" and "range,read:a..m". */

/* Returns an array. The words end with NULL. The server checks the rights. */
json_t *grant_words_parse(char **words);
/* Adds the grants of a principal or a role. */
void grant_words_add_cell(struct grid *g, const json_t *holder);
/* Appends one grant as an argument, after a blank unless it is the first. */
void grant_words_put(const json_t *grant, struct buf *to);
/* The same for all grants of a principal or a role. */
void grant_words_put_all(const json_t *holder, struct buf *to);
/* Appends the names of its roles with commas, as --roles takes them. */
void grant_words_put_roles(const json_t *principal, struct buf *to);
/* Returns the grant of this principal or role that allows `right` on all that `wanted` covers, or NULL. It borrows. */
const json_t *grant_words_find_cover(const json_t *holder, const json_t *wanted, const char *right);
/* Returns the names of --roles as a new array. NULL without that option. */
json_t *grant_words_roles(void);

#endif
