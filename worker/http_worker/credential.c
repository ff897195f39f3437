#include "worker/http_worker/credential.h"

#include <string.h>

#include "worker/api/operation.h"
#include "worker/tls/client_names.h"

_Static_assert(DIGEST_BYTES == KV_DIGEST_BYTES && CLIENT_NAMES_BYTES_MAX < CREDENTIAL_BYTES_MAX,
    "both must fit a credential");

struct bytes credential_of(const struct exchange *x)
{
	static uint8_t room[CREDENTIAL_BYTES_MAX];
	const struct authorization *a = &x->authorization;
	struct bytes data = a->given ? bytes_of(a->digest, sizeof(a->digest)) : buf_bytes(&x->names);

	if (data.size == 0)
		return data;
	room[0] = a->given ? CREDENTIAL_TOKEN : CREDENTIAL_CERTIFICATE;
	memcpy(room + 1, data.data, data.size);
	return bytes_of(room, 1 + data.size);
}
