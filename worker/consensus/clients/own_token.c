#include "worker/consensus/clients/own_token.h"

#include "worker/consensus/http_client.h"
#include "worker/kv/kv.h"
#include "worker/tls/digest.h"

bool own_token_is(const struct conf *conf, struct bytes credential)
{
	struct http_client_keys keys = http_client_keys_of(conf);
	uint8_t own[1 + DIGEST_BYTES] = { CREDENTIAL_TOKEN };
	bool has_token = keys.token[0] != '\0';

	digest_compute(bytes_text(keys.token), own + 1);
	http_client_keys_free(&keys);
	return has_token && bytes_equal(credential, bytes_of(own, sizeof(own)));
}
