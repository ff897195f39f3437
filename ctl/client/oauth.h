#ifndef CTL_CLIENT_OAUTH_H
#define CTL_CLIENT_OAUTH_H

#include "common/clock.h"
#include "common/text/json_doc.h"

/* Requests to an issuer (RFC 6749). They share nothing with those to the cluster: no token, certificate, CA or connection. */

/* Is it HTTPS, or HTTP on loopback? */
bool oauth_url_is_safe(const char *url);

/*
 * Posts the client_id of a sign-in (sign_in.h) and the `fields`, which are names and values up to a NULL. Waits for `limit`
 * at most, and follows no redirect. Returns the issuer's JSON, which the caller owns, or NULL if there is none.
 * *why is replaced, and is empty only after a success.
 */
json_t *oauth_post(
    const json_t *sign_in, const char *url, const char *const fields[], struct span limit, struct buf *why);

#endif
