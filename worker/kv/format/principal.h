#ifndef WORKER_KV_FORMAT_PRINCIPAL_H
#define WORKER_KV_FORMAT_PRINCIPAL_H

#include "common/wire.h"

/* Principals, roles and grants, as operations, results and the state have them. The codecs are like those of kv.def. They are
 * written by hand, because some fields travel only from FEATURE_LEVEL_ROLES on. */

/* From this feature level on, etcd's edits can take away the rights that /v1 has given, and a principal can lose its token. */
#define FEATURE_LEVEL_REVOCATIONS 13

enum kv_realm { REALM_KEYS = 0, REALM_LOCKS = 1 };
enum kv_right : uint8_t { RIGHT_READ = 1 << 0, RIGHT_WRITE = 1 << 1 };

struct kv_grant {
	uint8_t realm; /* enum kv_realm */
	uint8_t rights; /* enum kv_right, one or both */
	struct bytes prefix;
	/* Then `prefix` is the first key, and `end` is as etcd's range_end: empty for that key alone, one zero for no end. */
	bool has_end;
	struct bytes end;
};
void kv_grant_put(struct buf *b, const struct kv_grant *m);
bool kv_grant_get(struct reader *r, struct kv_grant *m);
/* Returns the same grant with an end, which may borrow from `room`. */
struct kv_grant kv_grant_with_end(struct kv_grant g, struct buf *room);

static inline bool kv_end_is_open(struct bytes end)
{
	return end.size == 1 && end.data[0] == 0;
}

enum kv_trait : uint8_t {
	TRAIT_ETCD_USER = 1 << 0, /* it gets etcd's verdicts (docs/decisions/0078) */
	TRAIT_NO_PASSWORD = 1 << 1, /* etcd's option of that name: STEP_SET_PASSWORD gives it none */
	TRAIT_HAS_PASSWORD = 1 << 2, /* in results, in place of the hash */
	/* In results. They have neither for a principal of /v1 whose token is the usual one, without a password beside it. */
	TRAIT_HAS_TOKEN = 1 << 3,
	TRAIT_LACKS_TOKEN = 1 << 4,
	/* The next two from FEATURE_LEVEL_TOKEN_EXPIRY on. */
	TRAIT_EXPIRES = 1 << 5, /* it has `expires_ms` */
	TRAIT_NO_TOKEN = 1 << 6, /* it was made without one, and gets one only on request */
};

/* A role has only `name`, `written` and `grants`. */
struct kv_principal {
	struct bytes name;
	uint64_t number; /* the index of the entry that made it */
	uint64_t generation; /* rises with a new token, password or certificate name, and an earlier expiry */
	uint64_t written; /* the index of its last change */
	uint8_t admin;
	struct bytes digest; /* the SHA-256 of its token; empty in results, or if it has none */
	struct bytes certificate; /* a name in its client certificate; empty: none */
	struct bytes grants;
	uint8_t traits; /* enum kv_trait */
	struct bytes roles; /* their names in order, each as wire bytes */
	struct bytes password; /* its hash; empty: none */
	/* From this Unix time on its token does not count, nor does one that replaces it. In a step, 0 removes the expiry. */
	uint64_t expires_ms;
};
void kv_principal_put(struct buf *b, const struct kv_principal *m);
bool kv_principal_get(struct reader *r, struct kv_principal *m);
/* Has it one of the fields from `traits` on? */
bool kv_principal_is_extended(const struct kv_principal *m);

/* etcd's clients see the anonymous principal only while it has grants. */
static inline bool kv_principal_is_user(const struct kv_principal *m)
{
	return m->number != 0 || m->grants.size > 0;
}

/* In etcd only roles have grants, and only the role root makes an admin. So etcd's clients see a principal's own grants as its
 * *own role*. The name of that is this prefix, the principal's name, and as many "+" as tell it from the stored roles. */
#define KV_OWN_ROLE_PREFIX "holdfast:"
static inline bool kv_principal_has_own_role(const struct kv_principal *m)
{
	return m->admin == 0 && m->grants.size > 0;
}

bool kv_roles_have(struct bytes roles, struct bytes name);
/* Appends the roles with this one in its place, or without it. */
void kv_roles_change(struct bytes roles, struct bytes name, bool has, struct buf *out);

/* A name has letters, digits and ". _ - @", and begins with a letter or a digit. */
bool kv_name_is_valid(struct bytes name);
/* That of a role, or of one of etcd's users, has no control characters, and begins with neither a blank nor "!". */
bool kv_user_name_is_valid(struct bytes name);
/* Is it a hash of bcrypt, with a cost that a login can pay? */
bool kv_password_hash_is_valid(struct bytes hash);

#endif
