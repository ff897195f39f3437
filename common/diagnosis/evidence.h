#ifndef COMMON_DIAGNOSIS_EVIDENCE_H
#define COMMON_DIAGNOSIS_EVIDENCE_H

#include "common/diagnosis/findings.h"
#include "common/report/status_json.h"
#include "common/text/quantity.h"

/*
 * The facts that the rules of diagnose.h judge. Doctor collects them over HTTP, and a node from itself and from the other members
 * (docs/decisions/0105). Unknown numbers are NAN, and unknown documents and texts NULL. All pointers are borrowed.
 */

#define PATIENTS_MOST 64
#define NAMED_PRINCIPALS_MAX 10
#define ROLL_NAME_BYTES_MAX 256

/* What came of trying an address. Only doctor tries any. */
enum trial { TRIAL_NONE, TRIAL_WORKS, TRIAL_FAILS };

struct patient {
	const char *name;
	const json_t *member; /* its row in the view; NULL: it is no member */
	const json_t *status, *config; /* as from /v1/status and /v1/config */
	const char *metrics;
	enum finding silence; /* without a status: the finding that explains it, and its text */
	const char *silence_text;
	enum trial peer_port;
	const char *peer_problem; /* why that has failed */
	enum trial listed_name; /* does the certificate at its listed HTTP address cover that? */
	bool is_etcd; /* the program etcd has started it */
	bool audit_stuck; /* it cannot write its audit log */
	double clock_s; /* how far it is ahead of this machine */
	double clock_error_s;
	double sync_s; /* the mean time of a sync: lately, or else since its start */
	double unsynced_s; /* for so long a write has waited for its sync; 0: its disk does not hang */
};

#define EXPIRY_NOTICE_MS (UINT64_C(7) * 24 * 60 * 60 * 1000)

/* What the rules need to know of all principals, of which there may be very many. Begin with zeroed memory. */
struct roll {
	size_t spare_tokens;
	char spare_names[NAMED_PRINCIPALS_MAX][ROLL_NAME_BYTES_MAX + 1];
	bool has_root, has_admin_by_certificate;
	uint64_t now_ms; /* the caller sets it first; by default no token is about to expire */
	size_t expiring_tokens;
	struct expiring_token {
		char name[ROLL_NAME_BYTES_MAX + 1];
		uint64_t at_ms;
	} expiring[NAMED_PRINCIPALS_MAX]; /* the earliest ones, in order */
};

struct roll_entry {
	struct bytes name, certificate;
	bool is_admin, has_role_root;
	bool is_user; /* of etcd, or with a password */
	bool has_token;
	uint64_t expires_ms; /* of that token; 0: it has none, or that never expires */
};

struct evidence {
	struct patient patients[PATIENTS_MOST];
	size_t count;
	const json_t *view; /* the status that counts for the cluster */
	bool is_from_outside; /* this machine is none of the patients */
	const json_t *quotas; /* as from /v1/quotas */
	size_t unlisted_quotas; /* that are nearly used, but left out there */
	/* Empty quotas: their `prefix`, a `similar` one with or without a first slash, and its `keys`. */
	const json_t *missed;
	const struct roll *roll;
	bool has_loose_rights; /* the setting strict_rights is known to be off */
	bool takes_passwords; /* the same for refuse_passwords */
};

void roll_add(struct roll *roll, const struct roll_entry *p);

/* The beginnings of the names of all metrics that rules read; NULL ends them. Nodes send each other only these. */
extern const char *const evidence_metrics[];
/* The same question for an option. */
bool evidence_needs_option(struct bytes section, struct bytes name);

/* Where the others look for it; "": unknown. */
const char *patient_peer(const struct patient *p);
/* Does it belong to another cluster than the view? */
bool patient_is_foreign(const struct evidence *x, const struct patient *p);
/* How long ago its last scrub ended, by its own clock. NAN if none has since its start. */
double patient_scrub_age_s(const struct patient *p);
/* The value of one of its options; NULL if it is not known. */
const char *patient_option(const struct patient *p, const char *section, const char *name);
bool patient_has_option(const struct patient *p, const char *section, const char *name, const char *value);

/* The syncs of a node's log since its start. */
struct syncs {
	double count, seconds;
};
struct syncs syncs_of(const char *metrics);
/* The mean time of those since `before`. If they are fewer than `least`, it is that of all. */
double syncs_mean_s(struct syncs now, struct syncs before, int least);

#endif
