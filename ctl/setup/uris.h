#ifndef CTL_SETUP_URIS_H
#define CTL_SETUP_URIS_H

#include "ctl/setup/kit.h"

/*
 * The URIs by which the cluster knows a holder. A client has the *plain* one, which ends in its name. No certificate is ever revoked,
 * so a name that was issued before gets a second, unique URI in front of that. The caller frees all results.
 */

/* Returns the list, with commas, for the next certificate in `folder`. It warns if it gives a client a second URI. */
char *uris_choose(const struct kit *k, const struct holder *h, const char *folder);
/* Returns the URI to link to a client's principal. It is empty if the certificate is missing or damaged. */
char *uris_first(const struct kit *k, const char *name);
/* Is this the plain URI of a certificate in a removed folder, or in another than that of the client `name`? */
bool uris_were_issued(const struct kit *k, const char *name, const char *plain);

#endif
