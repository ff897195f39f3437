#ifndef WORKER_SIGNON_ISSUER_JSON_H
#define WORKER_SIGNON_ISSUER_JSON_H

#include <jansson.h>

#include "worker/signon/signon.h"

/* An issuer as the native API has it. */

/* The members that issuer_from_json() reads. */
#define ISSUER_MEMBERS "issuer, audience, rules, name_claim, keys_url, keys, ca, client_id, scopes"

/* Appends the value of a STEP_PUT_ISSUER. If the object is wrong, appends a sentence to *why that begins with the member's name. */
bool issuer_from_json(json_t *object, struct buf *out, struct buf *why);
/* The caller owns the results. */
json_t *issuer_to_json(const struct kv_issuer *is);
json_t *issuer_list_scopes(const struct kv_issuer *is);

#endif
