#ifndef WORKER_SIGNON_SIGNON_H
#define WORKER_SIGNON_SIGNON_H

#include "worker/kv/format/format.h"

/*
 * A verified JWT names a principal (docs/decisions/0112). This folder has all that handles what a client or an issuer has sent:
 *
 *   jwt.c          takes a token apart
 *   keys.c         reads public keys, and checks signatures
 *   verdict.c      judges a token by the issuers' rules, or by etcd's
 *   issuer_json.c  checks an issuer as an admin sends it, and issuer_url.c its URLs
 *   fetch.c        gets an issuer's keys
 *   keyring.c      in the consensus worker, keeps those of all issuers current
 *
 * Only the last two do I/O. worker/http_worker/access/bearers.h brings tokens and verdicts together.
 */

#define WIRE_TABLE "worker/signon/signon.def"
#define WIRE_PREFIX signon
#include "common/wire_declare.h"

/* These take the next one off a list. The results borrow from it. False: the list has ended. */
bool signon_next_signer(struct reader *list, struct signon_signer *signer, struct kv_issuer *issuer);
bool signon_next_key(struct reader *list, struct signon_key *key);
/* False: there is none of that name. */
bool signon_find_report(struct bytes reports, struct bytes name, struct signon_report *out);

#endif
