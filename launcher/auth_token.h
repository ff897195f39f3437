#ifndef LAUNCHER_AUTH_TOKEN_H
#define LAUNCHER_AUTH_TOKEN_H

#include "launcher/settings.h"

/* What --auth-token says, such as jwt,priv-key=FILE,sign-method=RS256,ttl=10m. */
struct auth_token {
	uint64_t lifetime_ms; /* 0: the tokens are simple ones, which end when they are idle */
	char *key_file; /* owned; or NULL */
	char *public_key_file; /* owned; NULL: there is none that could verify a token */
	struct bytes method; /* that goes with it; borrowed from the flag */
	bool only_verifies; /* it has no private key, so etcd would take no password */
};

/* Exits if the ttl is no duration. */
struct auth_token auth_token_of(const struct settings *s);

#endif
