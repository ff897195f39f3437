#ifndef CTL_DOCTOR_DIAGNOSE_H
#define CTL_DOCTOR_DIAGNOSE_H

#include "ctl/doctor/exam.h"
#include "ctl/doctor/findings.h"

/* The rules of doctor. Each function adds to the findings. */

/* Who reaches whom, quorum and leader: diagnose_links.c. */
void diagnose_links(const struct exam *x, json_t *found);
/* State, disks, certificates, clocks and processes: diagnose_nodes.c. */
void diagnose_nodes(const struct exam *x, json_t *found);
/* Credentials and names that access control leaves open: diagnose_access.c. */
void diagnose_access(const struct exam *x, json_t *found);
/* What a takeover has left of etcd: diagnose_leftovers.c. */
void diagnose_leftovers(const struct exam *x, json_t *found);
/* Quotas that are nearly used, the alarm, and [state] quota: diagnose_quotas.c. */
void diagnose_quotas(const struct exam *x, json_t *found);
/* The systemd units of this machine: diagnose_units.c. */
void diagnose_units(const struct exam *x, json_t *found);

#endif
