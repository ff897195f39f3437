#include "worker/kv/access/principals.h"

#include <stdlib.h>

#include "worker/kv/record.h"

/* The first half of a digest finds the principal. The time of that search tells nothing about the second half. */
#define DIGEST_SEARCH_BYTES (KV_DIGEST_BYTES / 2)

struct principals {
	struct principal *by_name, *by_number, *by_digest, *by_certificate;
	uint64_t enforced;
	size_t admins;
};

static const struct principal anonymous = { .is.name = {
						(const uint8_t *)KV_ANONYMOUS, sizeof(KV_ANONYMOUS) - 1 } };

/* --- changes --- */

/* Takes the record. */
static enum err add_principal(struct principals *all, struct blob *record)
{
	struct kv_principal is;
	struct principal *p;
	enum err e = principal_record_get(blob_bytes(record), &is);

	if (e != ERR_OK) {
		blob_unref(record);
		return e;
	}
	p = xcalloc(1, sizeof(*p));
	p->is = is;
	p->record = record;
	p->reads[REALM_KEYS] = coverage_of(is.grants, REALM_KEYS, RIGHT_READ);
	p->writes[REALM_KEYS] = coverage_of(is.grants, REALM_KEYS, RIGHT_WRITE);
	/* Whoever asks for a lock learns who holds it. */
	p->reads[REALM_LOCKS] = coverage_of(is.grants, REALM_LOCKS, RIGHT_READ | RIGHT_WRITE);
	p->writes[REALM_LOCKS] = coverage_of(is.grants, REALM_LOCKS, RIGHT_WRITE);
	HASH_ADD_KEYPTR(by_name, all->by_name, is.name.data, (unsigned)is.name.size, p);
	HASH_ADD(by_number, all->by_number, is.number, sizeof(is.number), p);
	if (is.digest.size == KV_DIGEST_BYTES)
		HASH_ADD_KEYPTR(by_digest, all->by_digest, is.digest.data, DIGEST_SEARCH_BYTES, p);
	if (is.certificate.size > 0)
		HASH_ADD_KEYPTR(by_certificate, all->by_certificate, is.certificate.data,
		    (unsigned)is.certificate.size, p);
	all->admins += is.admin;
	return ERR_OK;
}

static void remove_principal(struct principals *all, struct principal *p)
{
	HASH_DELETE(by_name, all->by_name, p);
	HASH_DELETE(by_number, all->by_number, p);
	if (p->is.digest.size == KV_DIGEST_BYTES)
		HASH_DELETE(by_digest, all->by_digest, p);
	if (p->is.certificate.size > 0)
		HASH_DELETE(by_certificate, all->by_certificate, p);
	all->admins -= p->is.admin;
	for (int realm = REALM_KEYS; realm <= REALM_LOCKS; realm++) {
		coverage_free(&p->reads[realm]);
		coverage_free(&p->writes[realm]);
	}
	blob_unref(p->record);
	free(p);
}

static struct principal *find_stored_principal(const struct principals *all, struct bytes name)
{
	struct principal *p;

	HASH_FIND(by_name, all->by_name, name.data, (unsigned)name.size, p);
	return p;
}

enum err principals_set(struct principals *all, struct bytes key, struct bytes record)
{
	struct principal *old = find_stored_principal(all, key);

	if (bytes_equal(key, bytes_text(ACCESS_SWITCH_KEY))) {
		struct number_record since = { 0 };
		enum err e = record.size == 0 ? ERR_OK : number_record_get(record, &since);

		all->enforced = since.value;
		return e;
	}
	if (old != NULL)
		remove_principal(all, old);
	return record.size == 0 ? ERR_OK : add_principal(all, blob_new(record));
}

struct principals_loading {
	struct principals *all;
	enum err e;
};

static bool on_access_record(void *arg, struct bytes key, struct bytes record)
{
	struct principals_loading *l = arg;

	return (l->e = principals_set(l->all, key, record)) == ERR_OK;
}

enum err principals_load(struct principals *all, struct table *t)
{
	struct principals_loading l = { all, ERR_OK };
	enum err e = table_scan(t, TABLE_ACCESS, (struct bytes){ NULL, 0 }, on_access_record, &l);

	return e != ERR_OK ? e : l.e;
}

struct principals *principals_new(void)
{
	return xcalloc(1, sizeof(struct principals));
}

struct principals *principals_copy(const struct principals *from)
{
	struct principals *all = principals_new();

	all->enforced = from->enforced;
	for (const struct principal *p = from->by_name; p != NULL; p = p->by_name.next)
		add_principal(all, blob_ref(p->record));
	return all;
}

void principals_free(struct principals *all)
{
	while (all != NULL && all->by_name != NULL)
		remove_principal(all, all->by_name);
	free(all);
}

/* --- questions --- */

uint64_t principals_enforced(const struct principals *all)
{
	return all->enforced;
}

size_t principals_count(const struct principals *all)
{
	return HASH_CNT(by_name, all->by_name);
}

size_t principals_admins(const struct principals *all)
{
	return all->admins;
}

const struct principal *principal_by_name(const struct principals *all, struct bytes name)
{
	const struct principal *p = find_stored_principal(all, name);

	return p == NULL && bytes_equal(name, anonymous.is.name) ? &anonymous : p;
}

const struct principal *principal_by_number(const struct principals *all, uint64_t number)
{
	const struct principal *p;

	HASH_FIND(by_number, all->by_number, &number, sizeof(number), p);
	return p == NULL && number == 0 ? &anonymous : p;
}

const struct principal *principal_by_digest(const struct principals *all, struct bytes digest)
{
	const struct principal *p = NULL;
	uint64_t difference = 0;

	if (digest.size == KV_DIGEST_BYTES)
		HASH_FIND(by_digest, all->by_digest, digest.data, DIGEST_SEARCH_BYTES, p);
	for (size_t i = 0; p != NULL && i < KV_DIGEST_BYTES; i += sizeof(difference))
		difference |= wire_load_u64(digest.data + i) ^ wire_load_u64(p->is.digest.data + i);
	return difference == 0 ? p : NULL;
}

const struct principal *principal_by_certificate(const struct principals *all, struct bytes name)
{
	const struct principal *p;

	HASH_FIND(by_certificate, all->by_certificate, name.data, (unsigned)name.size, p);
	return p;
}

bool principals_identify(const struct principals *all, struct bytes credential, struct kv_caller *out)
{
	struct reader r = reader_of(credential);
	uint8_t kind = wire_get_u8(&r);
	const struct principal *p = NULL;

	if (kind == CREDENTIAL_TOKEN)
		p = principal_by_digest(all, wire_get_raw(&r, r.left));
	while (kind == CREDENTIAL_CERTIFICATE && p == NULL && r.left > 0 && !r.bad)
		p = principal_by_certificate(all, wire_get_bytes(&r));
	if (p != NULL)
		*out = (struct kv_caller){ p->is.number, p->is.generation };
	else
		*out = kind == CREDENTIAL_NODE ? CALLER_NODE : (struct kv_caller){ 0 };
	return p != NULL || kind != CREDENTIAL_TOKEN;
}
