#ifndef CTL_SETUP_TEMPLATES_H
#define CTL_SETUP_TEMPLATES_H

#include "ctl/setup/kit.h"

/* The configuration files in a holder's folder. An operator may edit them, so each is written once. Later only its list of nodes changes (node_lists.h). */

/* `founds`: a node founds the cluster with all nodes of the kit. Otherwise it joins them. */
void templates_write(const struct kit *k, const struct holder *h, const char *folder, bool founds);
/* Gives Prometheus's folder the alerts if it has none. */
void templates_add_alerts(const struct holder *h, const char *folder);

#endif
