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

struct expiry_mark {
	uint64_t at_ms;
	size_t tokens; /* that expire at that time or earlier */
};

struct principals {
	struct principal *by_name, *by_number, *by_digest, *by_certificate;
	struct role *roles;
	struct principal anonymous; /* stands in while none of that name is stored */
	RB_HEAD(principal_expiries, principal) by_expiry;
	RB_HEAD(token_expiries, principal) by_token_expiry; /* those of them that have a token */
	struct expiry_period {
		struct expiry_mark from, to;
	} *counted; /* the period that was last asked about */
	LIST_HEAD(, principal) admin_list;
	TAILQ_HEAD(, principal) token_user_list;
	struct reaches *reaches;
	struct issuers issuers;
	uint64_t enforced, revision, settings;
	uint64_t login_epoch, login_floor;
	uint64_t backup_record;
	struct buf hash_secret, first_names; /* their records */
	size_t admins, admins_by_certificate, token_users;
	uint64_t wall_ms; /* as last told */
	uint64_t last_expiry, next_expiry; /* around that time; no token has its expiry between them */
	bool notes_news;
	struct buf news;
};

static int compare_expiries(const struct principal *a, const struct principal *b)
{
	if (a->is.expires_ms != b->is.expires_ms)
		return a->is.expires_ms < b->is.expires_ms ? -1 : 1;
	return bytes_compare(a->is.name, b->is.name);
}

RB_GENERATE_INTERNAL(
    principal_expiries, principal, by_expiry, compare_expiries, __attribute__((unused)) static)
RB_GENERATE_INTERNAL(
    token_expiries, principal, by_token_expiry, compare_expiries, __attribute__((unused)) static)

/* --- news --- */

void topic_put(struct buf *topics, enum access_topic kind, struct bytes data)
{
	wire_put_u32(topics, (uint32_t)(1 + data.size));
	wire_put_u8(topics, (uint8_t)kind);
	buf_append(topics, data);
}

void topic_put_principal(struct buf *topics, uint64_t number)
{
	uint8_t encoded[sizeof(number)];

	wire_store_u64(encoded, number);
	topic_put(topics, TOPIC_PRINCIPAL, bytes_of(encoded, sizeof(encoded)));
}

static void note_topic(struct principals *all, enum access_topic kind, struct bytes data)
{
	if (all->notes_news)
		topic_put(&all->news, kind, data);
}

static void note_principal(struct principals *all, const struct principal *p)
{
	struct buf name = { 0 };

	if (!all->notes_news)
		return;
	topic_put_principal(&all->news, p->is.number);
	if (p->is.certificate.size > 0)
		topic_put(&all->news, TOPIC_CERTIFICATE, p->is.certificate);
	if (principal_is_etcd_user(p)) {
		wire_put_u8(&name, 0);
		buf_append(&name, p->is.name);
		topic_put(&all->news, TOPIC_CERTIFICATE, buf_bytes(&name));
		buf_free(&name);
	}
}

struct buf principals_take_news(struct principals *all)
{
	struct buf news = { 0 };

	if (!all->notes_news || all->news.size > 0)
		topic_put(&all->news, all->notes_news ? TOPIC_STRANGERS : TOPIC_EVERYBODY, bytes_of(NULL, 0));
	all->notes_news = true;
	buf_move(&news, &all->news);
	return news;
}

/* --- changes --- */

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

static bool is_token_user(const struct principal *p)
{
	return p->is.digest.size > 0 && principal_is_user(p);
}

static bool has_expiring_token(const struct principal *p)
{
	return p->is.digest.size > 0 && p->is.expires_ms != 0;
}

/* `change` is 1 or -1. */
static void count_principal(struct principals *all, const struct principal *p, int change)
{
	if (p->is.admin && p->is.certificate.size > 0)
		all->admins_by_certificate += (size_t)change;
	if (is_token_user(p))
		all->token_users += (size_t)change;
	if (has_expiring_token(p) && p->is.expires_ms <= all->counted->from.at_ms)
		all->counted->from.tokens += (size_t)change;
	if (has_expiring_token(p) && p->is.expires_ms <= all->counted->to.at_ms)
		all->counted->to.tokens += (size_t)change;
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
	p->reach = reach_new(all->reaches, &p->is);
	HASH_ADD_KEYPTR(by_name, all->by_name, is.name.data, (unsigned)is.name.size, p);
	HASH_ADD_BYHASHVALUE(
	    by_number, all->by_number, is.number, sizeof(is.number), hash_number(is.number), p);
	if (is.digest.size == KV_DIGEST_BYTES)
		HASH_ADD_KEYPTR(by_digest, all->by_digest, is.digest.data, DIGEST_SEARCH_BYTES, p);
	if (is.certificate.size > 0)
		HASH_ADD_KEYPTR(by_certificate, all->by_certificate, is.certificate.data,
		    (unsigned)is.certificate.size, p);
	if (p->admin)
		LIST_INSERT_HEAD(&all->admin_list, p, in_admins);
	if (is.expires_ms != 0)
		RB_INSERT(principal_expiries, &all->by_expiry, p);
	if (has_expiring_token(p))
		RB_INSERT(token_expiries, &all->by_token_expiry, p);
	if (is_token_user(p))
		TAILQ_INSERT_TAIL(&all->token_user_list, p, in_token_users);
	count_principal(all, p, 1);
	all->admins += p->admin;
	note_expiry(all, is.expires_ms);
	note_principal(all, p);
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
	if (p->admin)
		LIST_REMOVE(p, in_admins);
	if (p->is.expires_ms != 0)
		RB_REMOVE(principal_expiries, &all->by_expiry, p);
	if (has_expiring_token(p))
		RB_REMOVE(token_expiries, &all->by_token_expiry, p);
	if (is_token_user(p))
		TAILQ_REMOVE(&all->token_user_list, p, in_token_users);
	count_principal(all, p, -1);
	soft_assert(all->admins >= p->admin);
	all->admins -= p->admin;
	note_principal(all, p);
	reach_free(p->reach);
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
	reaches_set_role(all->reaches, role->is.name, &role->is);
	return e;
}

static void remove_stored_role(struct principals *all, struct role *role)
{
	HASH_DELETE(hh, all->roles, role);
	reaches_set_role(all->reaches, role->is.name, NULL);
	blob_unref(role->record);
	free(role);
}

static enum err set_stored_role(struct principals *all, struct bytes name, struct bytes record)
{
	struct role *old = find_stored_role(all, name);

	if (old != NULL)
		remove_stored_role(all, old);
	note_topic(all, TOPIC_ROLE, name);
	return record.size == 0 ? ERR_OK : add_stored_role(all, blob_new(record));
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

static uint64_t *find_stored_setting(struct principals *all, struct bytes key)
{
	if (bytes_equal(key, bytes_text(ACCESS_SWITCH_KEY)))
		return &all->enforced;
	if (bytes_equal(key, bytes_text(ACCESS_LOGIN_EPOCH_KEY)))
		return &all->login_epoch;
	if (bytes_equal(key, bytes_text(ACCESS_LOGIN_FLOOR_KEY)))
		return &all->login_floor;
	return bytes_equal(key, bytes_text(ACCESS_SETTINGS_KEY)) ? &all->settings : NULL;
}

enum err principals_set(struct principals *all, struct bytes key, struct bytes record)
{
	struct principal *old = find_stored_principal(all, key);
	uint64_t *setting = find_stored_setting(all, key);

	if (setting != NULL) {
		note_topic(all, TOPIC_EVERYBODY, bytes_of(NULL, 0));
		return set_stored_number(setting, record);
	}
	if (bytes_equal(key, bytes_text(ACCESS_REVISION_KEY))) {
		note_topic(all, TOPIC_REVISION, bytes_of(NULL, 0));
		return set_stored_number(&all->revision, record);
	}
	if (bytes_equal(key, bytes_text(ACCESS_BACKUP_KEY)))
		return set_stored_number(&all->backup_record, record);
	if (bytes_equal(key, bytes_text(ACCESS_HASH_SECRET_KEY)))
		return set_stored_mark(&all->hash_secret, record);
	if (bytes_equal(key, bytes_text(ACCESS_FIRST_NAMES_KEY)))
		return set_stored_mark(&all->first_names, record);
	if (bytes_begins(key, bytes_text(ACCESS_ROLE_PREFIX)))
		return set_stored_role(all, bytes_from(key, 1), record);
	if (bytes_begins(key, bytes_text(ACCESS_ISSUER_PREFIX))) {
		note_topic(all, TOPIC_EVERYBODY, bytes_of(NULL, 0));
		return issuers_set(&all->issuers, bytes_from(key, 1), record);
	}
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
	all->counted = xcalloc(1, sizeof(*all->counted));
	TAILQ_INIT(&all->token_user_list);
	all->reaches = reaches_new();
	all->anonymous.is.name = bytes_text(KV_ANONYMOUS);
	all->anonymous.reach = reach_new(all->reaches, &all->anonymous.is);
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
	/* These records were decoded before. */
	for (const struct role *role = from->roles; role != NULL; role = role->hh.next)
		(void)add_stored_role(all, blob_ref(role->record));
	for (const struct principal *p = from->by_name; p != NULL; p = p->by_name.next)
		(void)add_principal(all, blob_ref(p->record));
	return all;
}

void principals_free(struct principals *all)
{
	if (all == NULL)
		return;
	all->notes_news = false;
	while (all->by_name != NULL)
		remove_principal(all, all->by_name);
	while (all->roles != NULL)
		remove_stored_role(all, all->roles);
	reach_free(all->anonymous.reach);
	reaches_free(all->reaches);
	buf_free(&all->hash_secret);
	buf_free(&all->first_names);
	buf_free(&all->news);
	issuers_fini(&all->issuers);
	soft_assert(all->admins == 0);
	free(all->counted);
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

size_t principals_admins_by_certificate(const struct principals *all)
{
	return all->admins_by_certificate;
}

size_t principals_token_users(const struct principals *all)
{
	return all->token_users;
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

const struct reaches *principals_reaches(const struct principals *all)
{
	return all->reaches;
}

const struct principal *principals_first_admin(const struct principals *all)
{
	return LIST_FIRST(&all->admin_list);
}

const struct principal *principals_first_token_user(const struct principals *all)
{
	return TAILQ_FIRST(&all->token_user_list);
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

	return p == NULL && bytes_equal(name, all->anonymous.is.name) ? &all->anonymous : p;
}

const struct principal *principal_by_number(const struct principals *all, uint64_t number)
{
	const struct principal *p;

	HASH_FIND_BYHASHVALUE(by_number, all->by_number, &number, sizeof(number), hash_number(number), p);
	return p == NULL && number == 0 ? &all->anonymous : p;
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
		p = find_stored_principal(all, bytes_from(name, 1));
		return principal_is_etcd_user(p) ? p : NULL;
	}
	HASH_FIND(by_certificate, all->by_certificate, name.data, (unsigned)name.size, p);
	return p;
}

/* --- time --- */

/* Returns the principal whose expiry is the first after this time, or NULL. */
static struct principal *find_next_expiry(struct principals *all, uint64_t wall_ms)
{
	struct principal wanted = { .is.expires_ms = wall_ms + 1 };

	return wall_ms < UINT64_MAX ? RB_NFIND(principal_expiries, &all->by_expiry, &wanted) : NULL;
}

bool principals_tell_time(struct principals *all, uint64_t wall_ms)
{
	const uint64_t earlier = MIN(all->wall_ms, wall_ms), later = MAX(all->wall_ms, wall_ms);
	struct principal *p;

	all->wall_ms = wall_ms;
	if (all->last_expiry <= wall_ms && wall_ms < all->next_expiry)
		return false;
	for (p = find_next_expiry(all, earlier); p != NULL && p->is.expires_ms <= later;
	    p = RB_NEXT(principal_expiries, &all->by_expiry, p))
		note_principal(all, p);
	p = find_next_expiry(all, wall_ms);
	all->next_expiry = p != NULL ? p->is.expires_ms : UINT64_MAX;
	p = p != NULL ? RB_PREV(principal_expiries, &all->by_expiry, p)
		      : RB_MAX(principal_expiries, &all->by_expiry);
	all->last_expiry = p != NULL ? p->is.expires_ms : 0;
	return true;
}

uint64_t principals_time(const struct principals *all)
{
	return all->wall_ms;
}

bool principals_need_time(const struct principals *all)
{
	return !RB_EMPTY(&all->by_expiry) || all->issuers.count > 0 ||
	       (all->settings & CLUSTER_ETCD_JWTS) != 0;
}

uint64_t principals_time_left(const struct principals *all)
{
	return !RB_EMPTY(&all->by_expiry) && all->next_expiry != UINT64_MAX ? all->next_expiry - all->wall_ms
									    : UINT64_MAX;
}

const struct principal *principals_first_expiring(const struct principals *all, uint64_t from_ms)
{
	struct token_expiries tree = all->by_token_expiry; /* the library takes no constant tree */
	struct principal wanted = { .is.expires_ms = from_ms + 1 };

	return from_ms < UINT64_MAX ? RB_NFIND(token_expiries, &tree, &wanted) : NULL;
}

const struct principal *principal_next_expiring(const struct principal *p)
{
	return RB_NEXT(token_expiries, NULL, (struct principal *)p);
}

static size_t move_expiry_mark(const struct principals *all, struct expiry_mark *mark, uint64_t to_ms)
{
	size_t passed = 0;

	for (const struct principal *p = principals_first_expiring(all, MIN(mark->at_ms, to_ms));
	    p != NULL && p->is.expires_ms <= MAX(mark->at_ms, to_ms); p = principal_next_expiring(p))
		passed++;
	mark->tokens = to_ms > mark->at_ms ? mark->tokens + passed : mark->tokens - passed;
	mark->at_ms = to_ms;
	return mark->tokens;
}

size_t principals_count_expiring(const struct principals *all, uint64_t from_ms, uint64_t to_ms)
{
	return move_expiry_mark(all, &all->counted->to, to_ms) -
	       move_expiry_mark(all, &all->counted->from, from_ms);
}
