#ifndef CTL_ADMIN_DEVICE_FLOW_H
#define CTL_ADMIN_DEVICE_FLOW_H

#include "common/text/json_doc.h"

/* Lets the user sign in with a browser (RFC 8628), at an issuer of GET /v1/sign-in. Adds the tokens to the sign-in, or ends the
 * process. */
void device_flow_run(const json_t *issuer, json_t *sign_in);

#endif
