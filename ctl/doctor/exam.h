#ifndef CTL_DOCTOR_EXAM_H
#define CTL_DOCTOR_EXAM_H

#include "ctl/client/census.h"

/* The facts that doctor collects about a cluster. Unknown numbers are NAN, and missing trips NULL. */

struct patient {
	const struct site *site;
	const char *peer; /* where the others look for it; "": unknown */
	struct trip *knock; /* at that address */
	struct trip *listed; /* to its listed https:// address, if it has answered at another */
	struct trip *metrics;
	json_t *config;
	bool audit_stuck; /* it cannot write its audit log */
	double clock_s; /* how far it is ahead of this machine */
	double clock_error_s;
	double sync_s; /* the mean time of a sync: during the exam, or else since its start */
	bool sync_hangs; /* it has finished none for the exam's writes */
};

struct exam {
	struct census census;
	struct patient patients[SITES_MOST]; /* in the order of the sites */
	struct trip *configs[SITES_MOST], *metrics[SITES_MOST];
	json_t *quotas; /* GET /v1/quotas; NULL: no node has answered that */
	/* Empty quotas: their `prefix`, a `similar` one (slash_hint.h), and its `keys`. NULL: not checked. */
	json_t *missed;
	json_t *principals; /* all of GET /v1/access; NULL: no node has answered that */
	json_t *settings; /* GET /v1/settings, while access control is on; likewise */
	bool admin_by_certificate; /* some admin may be known by a certificate */
	double write_s; /* the fastest write */
	int write_status; /* an exit status */
	char *write_problem; /* NULL: none has failed */
};

/* With `writes`, it makes the disks work. */
struct exam *exam_take(bool writes);
void exam_free(struct exam *x);

/* How long ago its last scrub ended, by its own clock. NAN if none has since its start. */
double patient_scrub_age_s(const struct patient *p);
/* The value of one of its options; NULL if it is not known. */
const char *patient_option(const struct patient *p, const char *section, const char *name);
bool patient_has_option(const struct patient *p, const char *section, const char *name, const char *value);

#endif
