#include "worker/kv/access/principals.h"

#include <stdlib.h>
#include <sys/param.h>

#include "common/soft_assert.h"
#include "worker/kv/hash.h"
#include "worker/kv/record.h"

/* The first half of a digest finds the principal. The time of that search tells nothing about the second half. */
#define DIGEST_SEARCH_BYTES (KV_DIGEST_BYTES / 2)

struct role {
	struct kv_principal is; /* first; borrows from `record` */
	struct blob *record;
	UT_hash_handle hh;
};

/* Principals with the same roles and grants share these. */
struct merged_grants {
	struct buf key; /* the roles as wire bytes, and then the own grants */
	size_t holders;
	uint64_t written; /* of the role that has changed last */
	struct buf grants;
	struct coverage reads[2], writes[2], either[2];
	UT_hash_handle hh;
};

struct principals {
	struct principal *by_name, *by_number, *by_digest, *by_certificate;
	struct role *roles;
	struct merged_grants *merged;
	struct issuers issuers;
	uint64_t enforced, revision, settings;
	uint64_t login_epoch, login_floor;
	uint64_t backup_record;
	struct buf hash_secret, first_names; /* their records */
	size_t admins, expiring;
	uint64_t wall_ms; /* as last told */
	uint64_t last_expiry, next_expiry; /* around that time; no token has its expiry between them */
};

static const struct coverage nothing[2];
static const struct principal anonymous = { .is.name = { (const uint8_t *)KV_ANONYMOUS,
						sizeof(KV_ANONYMOUS) - 1 },
	.reads = nothing,
	.writes = nothing,
	.either = nothing };

/* --- changes --- */

static void merge_grants(const struct principals *all, struct merged_grants *m)
{
	struct reader key = reader_of(buf_bytes(&m->key)), roles = reader_of(wire_get_bytes(&key));

	m->written = 0;
	buf_append(&m->grants, wire_get_raw(&key, key.left));
	while (roles.left > 0 && !roles.bad) {
		const struct kv_principal *role = role_by_name(all, wire_get_bytes(&roles));

		if (role != NULL) {
			buf_append(&m->grants, role->grants);
			m->written = MAX(m->written, role->written);
		}
	}
	for (enum kv_realm realm = REALM_KEYS; realm <= REALM_LOCKS; realm++) {
		/* Whoever asks for a lock learns who holds it. */
		const unsigned reading = realm == REALM_LOCKS ? RIGHT_READ | RIGHT_WRITE : RIGHT_READ;

		m->reads[realm] = coverage_of(buf_bytes(&m->grants), realm, reading);
		m->writes[realm] = coverage_of(buf_bytes(&m->grants), realm, RIGHT_WRITE);
		m->either[realm] = coverage_of(buf_bytes(&m->grants), realm, RIGHT_READ | RIGHT_WRITE);
	}
}

static void clear_merged_grants(struct merged_grants *m)
{
	for (int realm = REALM_KEYS; realm <= REALM_LOCKS; realm++) {
		coverage_free(&m->reads[realm]);
		coverage_free(&m->writes[realm]);
		coverage_free(&m->either[realm]);
	}
	buf_free(&m->grants);
}

static void hold_merged_grants(struct principals *all, struct principal *p)
{
	struct merged_grants *m;
	struct buf key = { 0 };

	wire_put_bytes(&key, p->is.roles);
	buf_append(&key, p->is.grants);
	HASH_FIND(hh, all->merged, key.data, (unsigned)key.size, m);
	if (m == NULL) {
		m = xcalloc(1, sizeof(*m));
		m->key = key;
		merge_grants(all, m);
		HASH_ADD_KEYPTR(hh, all->merged, key.data, (unsigned)key.size, m);
	} else {
		buf_free(&key);
	}
	m->holders++;
	p->merged = m;
	p->reads = m->reads;
	p->writes = m->writes;
	p->either = m->either;
	p->written = MAX(p->is.written, m->written);
}

static void release_merged_grants(struct principals *all, struct merged_grants *m)
{
	if (--m->holders > 0)
		return;
	HASH_DELETE(hh, all->merged, m);
	clear_merged_grants(m);
	buf_free(&m->key);
	free(m);
}

/* Each write looks its caller up several times, and uthash's own function would cost most of that. */
static unsigned hash_number(uint64_t number)
{
	return (unsigned)((number * UINT64_C(0x9e3779b97f4a7c15)) >> 32U);
}

static void note_expiry(struct principals *all, uint64_t expires_ms)
{
	if (expires_ms <= all->wall_ms)
		all->last_expiry = MAX(all->last_expiry, expires_ms);
	else
		all->next_expiry = MIN(all->next_expiry, expires_ms);
}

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
	p->admin = is.admin || kv_roles_have(is.roles, bytes_text(KV_ROOT));
	p->stamp = hash_bytes(is.password).low + is.generation;
	hold_merged_grants(all, p);
	HASH_ADD_KEYPTR(by_name, all->by_name, is.name.data, (unsigned)is.name.size, p);
	HASH_ADD_BYHASHVALUE(
	    by_number, all->by_number, is.number, sizeof(is.number), hash_number(is.number), p);
	if (is.digest.size == KV_DIGEST_BYTES)
		HASH_ADD_KEYPTR(by_digest, all->by_digest, is.digest.data, DIGEST_SEARCH_BYTES, p);
	if (is.certificate.size > 0)
		HASH_ADD_KEYPTR(by_certificate, all->by_certificate, is.certificate.data,
		    (unsigned)is.certificate.size, p);
	all->admins += p->admin;
	all->expiring += is.expires_ms != 0;
	note_expiry(all, is.expires_ms);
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
	soft_assert(all->admins >= p->admin);
	all->admins -= p->admin;
	all->expiring -= p->is.expires_ms != 0;
	release_merged_grants(all, p->merged);
	blob_unref(p->record);
	free(p);
}

static struct principal *find_stored_principal(const struct principals *all, struct bytes name)
{
	struct principal *p;

	HASH_FIND(by_name, all->by_name, name.data, (unsigned)name.size, p);
	return p;
}

static struct role *find_stored_role(const struct principals *all, struct bytes name)
{
	struct role *role;

	HASH_FIND(hh, all->roles, name.data, (unsigned)name.size, role);
	return role;
}

/* Takes the record. */
static enum err add_stored_role(struct principals *all, struct blob *record)
{
	struct role *role = xcalloc(1, sizeof(*role));
	enum err e = principal_record_get(blob_bytes(record), &role->is);

	role->record = record;
	HASH_ADD_KEYPTR(hh, all->roles, role->is.name.data, (unsigned)role->is.name.size, role);
	return e;
}

static void remove_stored_role(struct principals *all, struct role *role)
{
	HASH_DELETE(hh, all->roles, role);
	blob_unref(role->record);
	free(role);
}

static enum err set_stored_role(struct principals *all, struct bytes name, struct bytes record)
{
	struct role *old = find_stored_role(all, name);
	enum err e;

	if (old != NULL)
		remove_stored_role(all, old);
	e = record.size == 0 ? ERR_OK : add_stored_role(all, blob_new(record));
	for (struct merged_grants *m = all->merged; m != NULL; m = m->hh.next) {
		struct reader key = reader_of(buf_bytes(&m->key));

		if (kv_roles_have(wire_get_bytes(&key), name)) {
			clear_merged_grants(m);
			merge_grants(all, m);
		}
	}
	for (struct principal *p = all->by_name; p != NULL; p = p->by_name.next)
		p->written = MAX(p->is.written, p->merged->written);
	return e;
}

static enum err set_stored_number(uint64_t *number, struct bytes record)
{
	struct number_record decoded = { 0 };
	enum err e = record.size == 0 ? ERR_OK : number_record_get(record, &decoded);

	*number = decoded.value;
	return e;
}

static enum err set_stored_mark(struct buf *mark, struct bytes record)
{
	struct mark_record decoded;

	buf_clear(mark);
	buf_append(mark, record);
	return record.size == 0 ? ERR_OK : mark_record_get(record, &decoded);
}

enum err principals_set(struct principals *all, struct bytes key, struct bytes record)
{
	struct principal *old = find_stored_principal(all, key);

	if (bytes_equal(key, bytes_text(ACCESS_SWITCH_KEY)))
		return set_stored_number(&all->enforced, record);
	if (bytes_equal(key, bytes_text(ACCESS_REVISION_KEY)))
		return set_stored_number(&all->revision, record);
	if (bytes_equal(key, bytes_text(ACCESS_LOGIN_EPOCH_KEY)))
		return set_stored_number(&all->login_epoch, record);
	if (bytes_equal(key, bytes_text(ACCESS_LOGIN_FLOOR_KEY)))
		return set_stored_number(&all->login_floor, record);
	if (bytes_equal(key, bytes_text(ACCESS_SETTINGS_KEY)))
		return set_stored_number(&all->settings, record);
	if (bytes_equal(key, bytes_text(ACCESS_BACKUP_KEY)))
		return set_stored_number(&all->backup_record, record);
	if (bytes_equal(key, bytes_text(ACCESS_HASH_SECRET_KEY)))
		return set_stored_mark(&all->hash_secret, record);
	if (bytes_equal(key, bytes_text(ACCESS_FIRST_NAMES_KEY)))
		return set_stored_mark(&all->first_names, record);
	if (bytes_begins(key, bytes_text(ACCESS_ROLE_PREFIX)))
		return set_stored_role(all, bytes_of(key.data + 1, key.size - 1), record);
	if (bytes_begins(key, bytes_text(ACCESS_ISSUER_PREFIX)))
		return issuers_set(&all->issuers, bytes_of(key.data + 1, key.size - 1), record);
	if (old != NULL)
		remove_principal(all, old);
	return record.size == 0 ? ERR_OK : add_principal(all, blob_new(record));
}

enum err principals_take_rows(struct principals *all, struct bytes rows)
{
	enum err first = ERR_OK;

	for (struct reader reader = reader_of(rows); reader.left > 0;) {
		const struct bytes key = wire_get_bytes(&reader);
		const enum err e = principals_set(all, key, wire_get_bytes(&reader));

		if (first == ERR_OK)
			first = e;
	}
	return first;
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
	struct principals *all = xcalloc(1, sizeof(*all));

	all->next_expiry = UINT64_MAX;
	return all;
}

struct principals *principals_copy(const struct principals *from)
{
	struct principals *all = principals_new();

	all->enforced = from->enforced;
	all->revision = from->revision;
	all->settings = from->settings;
	all->backup_record = from->backup_record;
	all->login_epoch = from->login_epoch;
	all->login_floor = from->login_floor;
	buf_append(&all->hash_secret, buf_bytes(&from->hash_secret));
	buf_append(&all->first_names, buf_bytes(&from->first_names));
	issuers_copy(&all->issuers, &from->issuers);
	for (const struct role *role = from->roles; role != NULL; role = role->hh.next)
		add_stored_role(all, blob_ref(role->record));
	for (const struct principal *p = from->by_name; p != NULL; p = p->by_name.next)
		add_principal(all, blob_ref(p->record));
	return all;
}

void principals_free(struct principals *all)
{
	while (all != NULL && all->by_name != NULL)
		remove_principal(all, all->by_name);
	while (all != NULL && all->roles != NULL)
		remove_stored_role(all, all->roles);
	if (all != NULL) {
		buf_free(&all->hash_secret);
		buf_free(&all->first_names);
		issuers_fini(&all->issuers);
	}
	soft_assert(all == NULL || (all->merged == NULL && all->admins == 0));
	free(all);
}

/* --- questions --- */

uint64_t principals_enforced(const struct principals *all)
{
	return all->enforced;
}

uint64_t principals_login_epoch(const struct principals *all)
{
	return all->login_epoch;
}

uint64_t principals_login_floor(const struct principals *all)
{
	return all->login_floor;
}

uint64_t principals_settings(const struct principals *all)
{
	return all->settings;
}

enum backup_record principals_backup_record(const struct principals *all)
{
	return all->backup_record < BACKUP_CONTINUOUS ? (enum backup_record)all->backup_record
						      : BACKUP_CONTINUOUS;
}

size_t principals_count(const struct principals *all)
{
	return HASH_CNT(by_name, all->by_name);
}

size_t principals_admins(const struct principals *all)
{
	return all->admins;
}

size_t principals_roles(const struct principals *all)
{
	return HASH_COUNT(all->roles);
}

uint64_t principals_revision(const struct principals *all)
{
	return all->revision != 0 ? all->revision : 1;
}

/* While access control was off, anybody could take a backup with the earlier secret. */
struct bytes principals_hash_secret(const struct principals *all)
{
	struct mark_record secret;

	if (mark_record_get(buf_bytes(&all->hash_secret), &secret) != ERR_OK || secret.index != all->enforced)
		return (struct bytes){ NULL, 0 };
	return secret.text;
}

struct bytes principals_first_names(const struct principals *all)
{
	struct mark_record names;

	return mark_record_get(buf_bytes(&all->first_names), &names) == ERR_OK ? names.text
									       : bytes_of(NULL, 0);
}

const struct issuers *principals_issuers(const struct principals *all)
{
	return &all->issuers;
}

struct bytes principal_all_grants(const struct principal *p)
{
	return p->merged != NULL ? buf_bytes(&p->merged->grants) : p->is.grants;
}

const struct principal *principals_first(const struct principals *all)
{
	return all->by_name;
}

const struct kv_principal *role_next(const struct principals *all, const struct kv_principal *before)
{
	return before != NULL ? ((const struct role *)before)->hh.next : (const void *)all->roles;
}

const struct kv_principal *role_by_name(const struct principals *all, struct bytes name)
{
	const struct role *role = find_stored_role(all, name);

	return role != NULL ? &role->is : NULL;
}

const struct principal *principal_by_name(const struct principals *all, struct bytes name)
{
	const struct principal *p = find_stored_principal(all, name);

	return p == NULL && bytes_equal(name, anonymous.is.name) ? &anonymous : p;
}

const struct principal *principal_by_number(const struct principals *all, uint64_t number)
{
	const struct principal *p;

	HASH_FIND_BYHASHVALUE(by_number, all->by_number, &number, sizeof(number), hash_number(number), p);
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

	if (name.size > 0 && name.data[0] == 0) {
		p = find_stored_principal(all, bytes_of(name.data + 1, name.size - 1));
		return principal_is_etcd_user(p) ? p : NULL;
	}
	HASH_FIND(by_certificate, all->by_certificate, name.data, (unsigned)name.size, p);
	return p;
}

/* --- time --- */

bool principals_tell_time(struct principals *all, uint64_t wall_ms)
{
	all->wall_ms = wall_ms;
	if (all->last_expiry <= wall_ms && wall_ms < all->next_expiry)
		return false;
	all->last_expiry = 0;
	all->next_expiry = UINT64_MAX;
	for (const struct principal *p = all->by_name; p != NULL; p = p->by_name.next)
		note_expiry(all, p->is.expires_ms);
	return true;
}

uint64_t principals_time(const struct principals *all)
{
	return all->wall_ms;
}

bool principals_need_time(const struct principals *all)
{
	return all->expiring > 0 || all->issuers.count > 0 || (all->settings & CLUSTER_ETCD_JWTS) != 0;
}

uint64_t principals_time_left(const struct principals *all)
{
	return all->expiring > 0 && all->next_expiry != UINT64_MAX ? all->next_expiry - all->wall_ms
								   : UINT64_MAX;
}
