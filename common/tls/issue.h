#ifndef COMMON_TLS_ISSUE_H
#define COMMON_TLS_ISSUE_H

#include <time.h>

#include "common/buf.h"

/* Makes keys and certificates, for holdfastctl init and for ports that were given none. All of them are texts in PEM format. */

#define TLS_DAY_S ((time_t)24 * 60 * 60)

enum tls_purpose {
	PURPOSE_CA, /* signs certificates, but no further CA */
	PURPOSE_NODE, /* a server that is also a client */
	PURPOSE_CLIENT,
};

struct tls_order {
	enum tls_purpose purpose;
	const char *organization;
	const char *common_name; /* may be NULL */
	const char *uris, *hosts; /* lists with commas, or NULL; hosts are DNS names and IP addresses */
	time_t from, until;
	struct bytes key;
	struct bytes issuer, issuer_key; /* both empty: it signs itself */
};

/* Each replaces the content of its buffer. */
void tls_make_key(struct buf *key);
/* False if a key cannot be read or cannot sign, or if the issuer's key belongs to another certificate. */
bool tls_issue(const struct tls_order *o, struct buf *certificate);

/* Has one of these CAs signed the certificate? Dates do not count. */
bool tls_is_signed_by(struct bytes certificate, struct bytes authorities);
bool tls_is_key_of(struct bytes key, struct bytes certificate);
/* Appends the certificate's URIs as a list for an order. It leaves out those with a comma, a blank or a control character. */
void tls_put_uris(struct bytes certificate, struct buf *to);

#endif
