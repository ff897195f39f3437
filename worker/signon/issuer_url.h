#ifndef WORKER_SIGNON_ISSUER_URL_H
#define WORKER_SIGNON_ISSUER_URL_H

#include "common/buf.h"

#define ISSUER_URL_BYTES_MAX 2048

/* The URLs of issuers. Only such as no two parsers read differently are taken. */
enum url_safety {
	URL_UNSAFE, /* malformed, or in plain text to another machine */
	URL_LOOPBACK, /* http or https */
	URL_HTTPS,
};

enum url_safety issuer_url_judge(struct bytes url);
/* Returns the scheme, host and port of a URL that is not unsafe. They have no blank, quote, comma or semicolon. Borrows. */
struct bytes issuer_url_origin(struct bytes url);

#endif
