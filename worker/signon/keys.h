#ifndef WORKER_SIGNON_KEYS_H
#define WORKER_SIGNON_KEYS_H

#include <jansson.h>

#include "worker/signon/signon.h"

/* Public keys, as lists of signon_key, and the signatures that they verify. Any thread may call these functions. */

#define KEYS_MAX 100 /* of one issuer */

enum key_type { KEY_RSA, KEY_P256, KEY_P384, KEY_P521, KEY_ED25519 };

/* Only asymmetric ones exist. NULL: there is none of that name. Static memory. */
const struct algorithm *algorithm_find(struct bytes name);

/* Appends the keys of a JWKS (RFC 7517) that can verify signatures, and counts them. Returns NULL, or what is wrong with the set
 * as a static phrase. */
const char *keys_from_set(const json_t *set, struct buf *out, size_t *count);
/* Appends the public key in a PEM text, or that of its certificate, bound to this algorithm. False: it has none that fits. */
bool keys_from_pem(struct bytes pem, struct bytes algorithm, struct buf *out);
/* Has this clean PEM text certificates, and nothing else? */
bool keys_are_certificates(struct bytes pem);

bool key_fits(const struct signon_key *k, const struct algorithm *a);
/* The key must fit the algorithm. */
bool key_verifies(
    const struct signon_key *k, const struct algorithm *a, struct bytes message, struct bytes signature);

#endif
