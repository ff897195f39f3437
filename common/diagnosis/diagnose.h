#ifndef COMMON_DIAGNOSIS_DIAGNOSE_H
#define COMMON_DIAGNOSIS_DIAGNOSE_H

#include "common/diagnosis/evidence.h"
#include "common/diagnosis/findings.h"

/* The rules of the diagnosis, for doctor and for the nodes. Each function adds to the findings. */

/* Applies all rules, and gives the findings their final words. So call it last. */
void diagnose_all(const struct evidence *x, json_t *found);

/* Who reaches whom, quorum and leader: diagnose_links.c. */
void diagnose_links(const struct evidence *x, json_t *found);
/* State, disks, certificates, clocks and processes: diagnose_nodes.c. */
void diagnose_nodes(const struct evidence *x, json_t *found);
/* Zones, and a tie-breaker that leads: diagnose_sites.c. */
void diagnose_sites(const struct evidence *x, json_t *found);
/* Credentials and names that access control leaves open: diagnose_access.c. */
void diagnose_access(const struct evidence *x, json_t *found);
/* What a takeover has left of etcd: diagnose_leftovers.c. */
void diagnose_leftovers(const struct evidence *x, json_t *found);
/* Quotas that are nearly used, the alarm, and [state] quota: diagnose_quotas.c. */
void diagnose_quotas(const struct evidence *x, json_t *found);

/* Does another member have a connection to it, or is its peer port open? */
bool diagnose_is_reached(const struct evidence *x, const struct patient *p);
/* Does a node refuse members for their version? That explains broken links, and the usual advice about versions would be wrong. */
bool diagnose_has_too_old(const struct evidence *x);

#endif
