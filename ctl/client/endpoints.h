#ifndef CTL_CLIENT_ENDPOINTS_H
#define CTL_CLIENT_ENDPOINTS_H

#include "common/mem.h"

/*
 * The nodes of --endpoints, as http://HOST:PORT, https://HOST:PORT or unix:PATH. A wrong list ends the process. If the only one says that
 * it is a standby, those of --primary take its place.
 */

#define ENDPOINTS_MOST 32

/* Makes such a standby stay beside the primary's nodes. Call it before the others. */
void endpoints_keep_standby(void);
size_t endpoints_count(void);
/* Counts round and round. Static memory. */
const char *endpoints_at(size_t n);
/* May this address get the token? Not in plain text, if the user has named only HTTPS endpoints and Unix sockets. */
bool endpoints_trust(const char *url);

#endif
