#ifndef CTL_IO_BOOKMARK_H
#define CTL_IO_BOOKMARK_H

#include "ctl/client/doc.h"

/*
 * The file of --resume: how far an import, an export or a watch has come, and in which cluster (cluster.h). Without that
 * option these functions touch no file.
 */

/* NULL if there is none. Ends the process if it lacks the member `kind`. The caller owns the result. */
json_t *bookmark_load(const char *kind);
/* Takes the document. */
void bookmark_save(json_t *mark);
void bookmark_remove(void);

#endif
