#ifndef CTL_CLIENT_ENDPOINTS_H
#define CTL_CLIENT_ENDPOINTS_H

#include "common/mem.h"

/* The nodes of --endpoints, as http://HOST:PORT, https://HOST:PORT or unix:PATH. A wrong list ends the process. */

#define ENDPOINTS_MOST 32

size_t endpoints_count(void);
/* Adds the nodes of --primary, or replaces the others by them. */
void endpoints_take_primary(bool keeps_others);
/* Counts round and round. Static memory. */
const char *endpoints_at(size_t n);
/* May this address get the token? Not in plain text, if the user has named only HTTPS endpoints and Unix sockets. */
bool endpoints_trust(const char *url);

#endif
