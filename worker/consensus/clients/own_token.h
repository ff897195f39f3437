#ifndef WORKER_CONSENSUS_CLIENTS_OWN_TOKEN_H
#define WORKER_CONSENSUS_CLIENTS_OWN_TOKEN_H

#include "common/conf/conf.h"

/* Does this credential (enum credential_kind) come from the token in [cluster] token_file? A node without state knows no
 * principals, and recognizes its operator by that. */
bool own_token_is(const struct conf *conf, struct bytes credential);

#endif
