#ifndef CTL_CLIENT_SIGN_IN_H
#define CTL_CLIENT_SIGN_IN_H

#include "common/clock.h"
#include "common/text/json_doc.h"

/*
 * The sign-in that login has stored, and where its token may go. It is a JSON object:
 *
 *	endpoints, ca, cluster			what it is bound to
 *	token, renew_at				the time is in milliseconds of the wall clock
 *	client_id, token_endpoint, issuer_ca, refresh_token	if an issuer renews it
 *
 * A command uses it only if all its endpoints are among the bound ones, and it trusts the same CA. Those prove who gets the
 * token. The cluster's id is public and proves nothing, but it tells when an address such as a tunnel leads elsewhere today.
 */

/* --- for requests --- */

/*
 * NULL if there is none. Valid until the next call. A token that is due or was refused gives way to a newer one in the file, or is
 * renewed in the background. The call waits up to --timeout for that if the token has expired or was refused. Otherwise only the
 * first call waits, for a moment.
 */
const char *sign_in_token(void);
/* Rises whenever the token changes. */
unsigned sign_in_edition(void);
bool sign_in_is_renewable(void);
/* May the node at this address get the token, once it has shown the right id? */
bool sign_in_covers(const char *url);
/* Has it shown that within the last moment? */
bool sign_in_has_checked(const char *url);
/* Notes the id that a node gave to a request of that time. Returns whether it may get the token. */
bool sign_in_check(const char *url, const char *cluster, struct instant asked);
/* The connection to that address has ended, and another cluster may answer the next one. */
void sign_in_forget_check(const char *url);
/* Covers a member's address too, if the node that names it has passed the check. `url` may be NULL. */
void sign_in_extend(const char *witness, const char *url);
/* A token that is refused is renewed, but its successor only after it has worked. */
void sign_in_note_answer(unsigned edition, bool refused);
/* What to do about a refusal; NULL if no sign-in has to do with it. */
const char *sign_in_advice(void);

/* --- for login and logout --- */

/* Takes the token and the refresh token from an issuer's answer. False if it has no usable ID token. */
bool sign_in_take_tokens(json_t *sign_in, const json_t *answer);
/* Binds it to this command's cluster and uses it from now on, without renewal. Shares it. NULL means to use none. */
void sign_in_try(json_t *sign_in);
/* Removes the stored sign-ins that have an endpoint of this command, and counts them. Stores `successor` unless it is NULL. */
size_t sign_in_replace(json_t *successor);

#endif
