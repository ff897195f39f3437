#ifndef WORKER_SIGNON_VERDICT_H
#define WORKER_SIGNON_VERDICT_H

#include "worker/signon/signon.h"

enum verdict_kind {
	JWT_REFUSED,
	JWT_EXPIRED,
	JWT_TOO_LONG, /* to be judged at all */
	JWT_UNWANTED, /* its issuer has signed it, but it names no principal, or not yet */
	JWT_NEEDS_KEYS, /* no known key of its issuer has signed it, but a new one may have */
	JWT_ACCEPTED,
};

/* Begin with zeroed memory. */
struct verdict {
	enum verdict_kind kind;
	struct bytes
	    issuer; /* the name of the one that has judged, if any; borrowed from the signers, like the next */
	struct bytes principal; /* JWT_ACCEPTED by an issuer: its name, */
	size_t rule; /* and the place of the rule, from 1 */
	struct blob *credential; /* JWT_ACCEPTED: a CREDENTIAL_JWT */
	struct buf why; /* otherwise: a sentence for admins, which quotes nothing from the token */
};

/* Judges a token by a list of signon_signer, at this Unix time. Any thread may call it. */
void verdict_reach(struct verdict *v, struct bytes signers, struct bytes token, uint64_t wall_ms);
void verdict_fini(struct verdict *v);

enum verdict_standing {
	VERDICT_HOLDS,
	VERDICT_OUTDATED, /* the issuer has changed, so the token must be judged again */
	VERDICT_VOID, /* the issuer or the key is gone */
};

/* What has become of a verdict that earlier signers have given? Its expiry is not looked at. */
enum verdict_standing verdict_review(struct bytes signers, struct bytes credential);

#endif
