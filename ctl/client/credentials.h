#ifndef CTL_CLIENT_CREDENTIALS_H
#define CTL_CLIENT_CREDENTIALS_H

#include "common/buf.h"
#include "ctl/cli/options.h"

/*
 * The access token and the files for TLS. Regular files are read again while the command runs, so they can be rotated.
 * While a file is missing or unusable, its last good content stays in use. Results are valid until the next call.
 */

#define TOKEN_BYTES_MOST 16384

/* NULL if there is none. Ends the process if the first reading fails. */
const char *credentials_token(void);
/* Rises whenever the token changes. */
unsigned credentials_token_edition(void);
/* Does the token come from a file that is read again? */
bool credentials_token_rotates(void);

/* The file of an option such as --tls-ca or --tls-key, as clean PEM. Empty if there is none, or if it is unusable. */
struct bytes credentials_pem(enum option_id id);

#endif
