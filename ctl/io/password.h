#ifndef CTL_IO_PASSWORD_H
#define CTL_IO_PASSWORD_H

#include "common/text/json_doc.h"

/* Passwords, as JSON strings that the caller owns. A failure ends the process. */

/* The first line of --password-file; NULL without that option. */
json_t *password_of_option(void);
/* Asks on the terminal, without echo. */
json_t *password_ask(void);

#endif
