#ifndef CTL_ADMIN_PLACEMENTS_H
#define CTL_ADMIN_PLACEMENTS_H

#include "common/text/json_doc.h"
#include "ctl/io/grid.h"

/* The priorities and zones of members, in tables and remarks. `answer` is a status or a list of members. */

/* Does any member have a zone, or another priority than the default? Only then do tables get these columns, which scripts may not expect. */
bool placements_are_used(const json_t *answer);
#define PLACEMENT_HEADINGS " PRIORITY ZONE"
/* `node` is a member or a status, or NULL. */
void placements_add_cells(struct grid *g, const json_t *node);
/* Remarks on it if a voter will take the leadership from this one. It asks for the members, and is silent if that fails. */
void placements_foresee_takeover(const char *leader_id);

#endif
