#ifndef CTL_ADMIN_GRANT_WORDS_H
#define CTL_ADMIN_GRANT_WORDS_H

#include "ctl/client/doc.h"
#include "ctl/io/grid.h"

/* Grants as people type them: "read,write:app/", "locks,write:app/", "key,read:flag" and "range,read:a..m". */

/* Returns an array. The words end with NULL. The server checks the rights. */
json_t *grant_words_parse(char **words);
/* Adds the grants of a principal or a role. */
void grant_words_add_cell(struct grid *g, const json_t *holder);

#endif
