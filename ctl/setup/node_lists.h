#ifndef CTL_SETUP_NODE_LISTS_H
#define CTL_SETUP_NODE_LISTS_H

#include "ctl/setup/kit.h"

#define PROMETHEUS_CONF "prometheus.yml"
/* The list below this comment is ours, however it is formatted. An operator who removes the comment keeps the list. */
#define LIST_MARK_TEXT "holdfastctl cert keeps the next line up to date."
#define LIST_MARK "# " LIST_MARK_TEXT "\n"

/* Rewrites the marked lists of nodes in the files of a folder. Tells of files that it cannot keep up to date. */
void node_lists_update(const struct kit *k, const struct holder *h, const char *folder);

#endif
