#ifndef CTL_SETUP_SHARED_H
#define CTL_SETUP_SHARED_H

#include "ctl/setup/conf_text.h"
#include "ctl/setup/kit.h"

/*
 * The options and files for all nodes of a kit lie in KIT_SHARED, and each node's folder has a copy (docs/decisions/0110). An option that
 * a node sets itself stays. A standby gets no target, and the key of the backup instead. A failure ends the process.
 */

/* Returns the shared options, or the comment with which their file begins. */
struct conf_text shared_read_options(const struct kit *k);
void shared_write_file(const struct kit *k, const char *name, struct bytes content);

/* Refuses whatever would stop shared_copy() for one of the existing folders. It writes nothing. */
void shared_check(const struct kit *k);
/* The first call warns if the kit lacks the key of an encrypted backup. */
void shared_copy(const struct kit *k, const struct holder *node, const char *folder);

#endif
