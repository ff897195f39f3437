#include "worker/kv/access/identify.h"

static bool has_token_expired_at(const struct principal *p, uint64_t wall_ms)
{
	return p != NULL && p->is.expires_ms != 0 && p->is.expires_ms <= wall_ms;
}

static bool has_expired_token(const struct principals *all, const struct principal *p)
{
	return has_token_expired_at(p, principals_time(all));
}

bool principals_know_expired(const struct principals *all, struct bytes credential)
{
	struct reader r = reader_of(credential);
	struct kv_bearer bearer;
	struct kv_person person;

	if (kv_credential_bearer(credential, &bearer, &person))
		return bearer.expires_ms <= principals_time(all);
	return wire_get_u8(&r) == CREDENTIAL_TOKEN &&
	       has_expired_token(all, principal_by_digest(all, wire_get_raw(&r, r.left)));
}

static const struct principal *find_logged_in(const struct principals *all, struct reader *login)
{
	const struct principal *p = principal_by_number(all, wire_get_u64(login));

	return p != NULL && p->is.password.size > 0 && p->stamp == wire_get_u64(login) &&
		       (principals_settings(all) & CLUSTER_REFUSE_PASSWORDS) == 0
		   ? p
		   : NULL;
}

static uint64_t read_login_epoch(struct reader login)
{
	wire_get_raw(&login, 2 * sizeof(uint64_t));
	return wire_get_u64(&login);
}

static bool is_outdated_login(const struct principals *all, struct bytes credential)
{
	struct reader r = reader_of(credential);
	const uint8_t kind = wire_get_u8(&r);
	const uint64_t epoch = read_login_epoch(r);

	return (kind == CREDENTIAL_LOGIN && epoch < principals_login_epoch(all)) ||
	       (kind == CREDENTIAL_ENDED_LOGIN && epoch < principals_login_floor(all));
}

bool principals_accept_person(const struct principals *all, const struct kv_person *person)
{
	const struct issuer *issuer = issuers_find(principals_issuers(all), person->issuer);

	if (person->issuer.size > 0)
		return issuer != NULL && issuer->is.stamp == person->stamp;
	return (principals_settings(all) & CLUSTER_ETCD_JWTS) != 0 &&
	       person->stamp >= principals_revision(all);
}

static const struct principal *find_bearer(const struct principals *all, struct bytes credential)
{
	const struct principal *user;
	struct kv_bearer bearer;
	struct kv_person person;

	if (!kv_credential_bearer(credential, &bearer, &person) ||
	    bearer.expires_ms <= principals_time(all) || !principals_accept_person(all, &person))
		return NULL;
	if (person.issuer.size > 0)
		return bearer.principal != 0 ? principal_by_number(all, bearer.principal) : NULL;
	user = principal_by_name(all, person.name);
	return principal_is_etcd_user(user) ? user : NULL;
}

bool principals_identify(const struct principals *all, struct bytes credential, struct kv_caller *out)
{
	struct reader r = reader_of(credential);
	uint8_t kind = wire_get_u8(&r);
	const struct principal *p = NULL;

	if (kind == CREDENTIAL_TOKEN)
		p = principal_by_digest(all, wire_get_raw(&r, r.left));
	if (kind == CREDENTIAL_LOGIN)
		p = find_logged_in(all, &r);
	if (kind == CREDENTIAL_ENDED_LOGIN)
		p = principal_by_number(all, wire_get_u64(&r));
	if (kind == CREDENTIAL_JWT)
		p = find_bearer(all, credential);
	while (kind == CREDENTIAL_CERTIFICATE && p == NULL && r.left > 0 && !r.bad)
		p = principal_by_certificate(all, wire_get_bytes(&r));
	if (is_outdated_login(all, credential) || (kind == CREDENTIAL_TOKEN && has_expired_token(all, p)))
		p = NULL;
	if (p != NULL)
		*out = (struct kv_caller){ p->is.number, p->is.generation };
	else
		*out = kind == CREDENTIAL_NODE ? CALLER_NODE : (struct kv_caller){ 0 };
	return p != NULL || (kind != CREDENTIAL_TOKEN && kind != CREDENTIAL_LOGIN &&
				kind != CREDENTIAL_ENDED_LOGIN && kind != CREDENTIAL_JWT);
}

void principals_put_topics(const struct principals *all, struct bytes credential, struct buf *topics)
{
	struct reader r = reader_of(credential);
	struct kv_caller caller;
	struct kv_bearer bearer;
	struct kv_person person;

	if (!principals_identify(all, credential, &caller)) {
		topic_put(topics, TOPIC_STRANGERS, bytes_of(NULL, 0));
		return;
	}
	topic_put_principal(topics, caller.principal);
	if (kv_credential_bearer(credential, &bearer, &person) && person.issuer.size == 0)
		topic_put(topics, TOPIC_REVISION, bytes_of(NULL, 0));
	if (wire_get_u8(&r) != CREDENTIAL_CERTIFICATE)
		return;
	/* The first known name counts, so only those before it can take its place. */
	while (r.left > 0 && !r.bad) {
		const struct bytes name = wire_get_bytes(&r);

		if (principal_by_certificate(all, name) != NULL)
			return;
		topic_put(topics, TOPIC_CERTIFICATE, name);
	}
}

/* --- sign-ons --- */

void sign_on_put(struct buf *to, struct bytes credential)
{
	struct reader r = reader_of(credential);
	const uint8_t kind = wire_get_u8(&r);
	struct kv_bearer bearer;
	struct kv_person person;

	if (kind == CREDENTIAL_TOKEN) {
		wire_put_u8(to, kind);
	} else if (kind == CREDENTIAL_LOGIN) {
		wire_put_u8(to, kind);
		wire_put_u64(to, read_login_epoch(r));
	} else if (kv_credential_bearer(credential, &bearer, &person)) {
		wire_put_u8(to, kind);
		wire_put_u64(to, bearer.expires_ms);
		kv_person_put(to, &(struct kv_person){ .issuer = person.issuer, .stamp = person.stamp });
	}
}

bool sign_on_has_ended(
    const struct principals *all, struct bytes sign_on, struct kv_caller caller, uint64_t wall_ms)
{
	struct reader r = reader_of(sign_on);
	const uint8_t kind = wire_get_u8(&r);
	const uint64_t number = wire_get_u64(&r);
	struct kv_person person;

	if (principals_enforced(all) == 0)
		return false;
	if (kind == CREDENTIAL_TOKEN)
		return has_token_expired_at(principal_by_number(all, caller.principal), wall_ms);
	if (kind == CREDENTIAL_LOGIN)
		return number < principals_login_epoch(all) ||
		       (principals_settings(all) & CLUSTER_REFUSE_PASSWORDS) != 0;
	return kind == CREDENTIAL_JWT &&
	       (number <= wall_ms || !kv_person_get(&r, &person) || !principals_accept_person(all, &person));
}
