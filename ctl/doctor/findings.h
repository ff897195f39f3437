#ifndef CTL_DOCTOR_FINDINGS_H
#define CTL_DOCTOR_FINDINGS_H

#include "ctl/client/doc.h"

/* The findings of doctor: a JSON array of objects with code, severity, node, text and remedy, in the order of finding.def. */

/* Until etcd_advice_give(), each has a member of this name too: its text and remedy for a node in etcd mode. */
#define FINDING_IN_ETCD_WORDS "etcd"

enum finding {
#define FINDING(NAME, ...) FINDING_##NAME,
#include "ctl/doctor/finding.def"
#undef FINDING
};

/* `node` is NULL for the whole cluster. */
void findings_add(json_t *all, enum finding kind, const char *node, const char *format, ...)
    __attribute__((format(printf, 4, 5)));
/* Is it more than a warning? */
/* The same for a remedy that names the peer address of the node. */
void findings_add_at(json_t *all, enum finding kind, const char *node, const char *peer, const char *text);
bool finding_is_problem(const json_t *finding);

#endif
