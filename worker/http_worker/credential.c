#include "worker/http_worker/credential.h"

#include <string.h>

#include "worker/api/operation.h"
#include "worker/tls/client_names.h"

_Static_assert(DIGEST_BYTES == KV_DIGEST_BYTES && CLIENT_NAMES_BYTES_MAX < CREDENTIAL_BYTES_MAX,
    "both must fit a credential");

bool credential_check_login(struct http *h, struct exchange *x)
{
	if (x->authorization.claim[0] == '\0')
		return true;
	logins_check(&h->logins, &x->authorization, clock_wall_ms(), http_now(h));
	return x->authorization.logged_in;
}

static void put_certificate_names(const struct http *h, struct bytes names, struct buf *out)
{
	for (struct reader r = reader_of(names); r.left > 0;) {
		const struct bytes name = wire_get_bytes(&r);

		if (name.data[0] != 0 || h->worker->conf->etcd_certificate_users)
			wire_put_bytes(out, name);
	}
}

struct bytes credential_of(const struct http *h, const struct exchange *x)
{
	static struct buf room;
	const struct authorization *a = &x->authorization;

	buf_clear(&room);
	if (a->logged_in) {
		const struct login_claim claim = logins_claim_of(a);

		wire_put_u8(&room, CREDENTIAL_LOGIN);
		wire_put_u64(&room, claim.principal);
		wire_put_u64(&room, claim.stamp);
	} else if (a->given) {
		wire_put_u8(&room, CREDENTIAL_TOKEN);
		buf_append(&room, bytes_of(a->digest, sizeof(a->digest)));
	} else if (x->names.size > 0) {
		wire_put_u8(&room, CREDENTIAL_CERTIFICATE);
		put_certificate_names(h, buf_bytes(&x->names), &room);
	}
	return buf_bytes(&room);
}
