#include <openssl/err.h>
#include <sysexits.h>

#include "common/tls/context.h"

/* Failed calls of OpenSSL. */

const char *tls_reason(void)
{
	const char *text = ERR_reason_error_string(ERR_peek_error());

	return text != NULL ? text : "unknown error";
}

void tls_must(long result)
{
	if (result != 1)
		fatalx(EX_SOFTWARE, "cannot set up OpenSSL: %s", tls_reason());
}
