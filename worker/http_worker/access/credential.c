#include "worker/http_worker/access/credential.h"

#include <string.h>

#include "worker/api/operation.h"
#include "worker/tls/client_names.h"

_Static_assert(DIGEST_BYTES == KV_DIGEST_BYTES && CLIENT_NAMES_BYTES_MAX < CREDENTIAL_BYTES_MAX,
    "both must fit a credential");

static bool shows_login(const struct authorization *a)
{
	return a->payload[0] != '\0';
}

enum login_state credential_check_login(struct http *h, struct exchange *x)
{
	struct authorization *a = &x->authorization;
	const enum login_state state =
	    shows_login(a) ? logins_check(&h->logins, a, clock_wall_ms(), http_now(h)) : LOGIN_UNKNOWN;

	a->logged_in |= state == LOGIN_VALID;
	return state;
}

bool credential_check_flight(struct flight *f)
{
	struct exchange *x = f->call->exchange;

	f->login = credential_check_login(f->call->http, x);
	if (x->authorization.logged_in && f->login_rule != LOGIN_NOW)
		f->login = LOGIN_VALID;
	return f->login != LOGIN_UNKNOWN ||
	       (!shows_login(&x->authorization) && x->authorization.jwts.size == 0);
}

static void put_certificate_names(const struct http *h, struct bytes names, struct buf *out)
{
	for (struct reader r = reader_of(names); r.left > 0;) {
		const struct bytes name = wire_get_bytes(&r);

		if (name.data[0] != 0 || h->worker->conf->etcd_certificate_users)
			wire_put_bytes(out, name);
	}
}

static struct bytes encode_credential(const struct http *h, const struct exchange *x, enum login_state login)
{
	static struct buf room;
	const struct authorization *a = &x->authorization;

	buf_clear(&room);
	if (login != LOGIN_UNKNOWN) {
		const struct login_payload payload = logins_payload_of(a);

		wire_put_u8(&room, login == LOGIN_VALID ? CREDENTIAL_LOGIN : CREDENTIAL_ENDED_LOGIN);
		wire_put_u64(&room, payload.principal);
		wire_put_u64(&room, payload.stamp);
		wire_put_u64(&room, a->login_epoch);
	} else if (a->given) {
		wire_put_u8(&room, CREDENTIAL_TOKEN);
		buf_append(&room, bytes_of(a->digest, sizeof(a->digest)));
	} else if (x->names.size > 0) {
		wire_put_u8(&room, CREDENTIAL_CERTIFICATE);
		put_certificate_names(h, buf_bytes(&x->names), &room);
	}
	return buf_bytes(&room);
}

struct bytes credential_of(const struct http *h, const struct exchange *x)
{
	if (x->bearer != NULL)
		return blob_bytes(x->bearer);
	return encode_credential(h, x, x->authorization.logged_in ? LOGIN_VALID : LOGIN_UNKNOWN);
}

struct bytes credential_of_flight(const struct flight *f)
{
	enum login_state login = f->login == LOGIN_VALID ? LOGIN_VALID : LOGIN_UNKNOWN;

	if (f->drops_token)
		return (struct bytes){ 0 };
	if (f->jwt.credential != NULL)
		return blob_bytes(f->jwt.credential);
	if (f->login_rule == LOGIN_EVER && f->login != LOGIN_UNKNOWN)
		login = LOGIN_ENDED;
	return encode_credential(f->call->http, f->call->exchange, login);
}
