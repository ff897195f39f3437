#include "worker/replica/requests/admin/hash_digest.h"

#include "common/report/status.h"
#include "worker/kv/access/permit.h"
#include "worker/tls/digest.h"

static bool reads_all_keys(const struct replica *r, struct kv_caller caller)
{
	/* No key is empty, and etcd's grant of all keys begins at the least one. */
	const struct range all = { .from = bytes_of("", 1) };
	struct buf needs = { 0 }; /* stays empty */
	struct permit p;

	return permit_for(r->principals, caller, &needs, &p) == ERR_OK &&
	       permit_reads_all(&p, REALM_KEYS, all);
}

/* Without a secret the digest is 0. */
static void replace_by_digest(struct bytes secret, uint64_t *high, uint64_t *low)
{
	uint8_t digest[DIGEST_BYTES] = { 0 };
	uint8_t hash[2 * sizeof(uint64_t)];

	wire_store_u64(hash, *high);
	wire_store_u64(hash + sizeof(uint64_t), *low);
	if (secret.size > 0)
		digest_sign(secret, bytes_of(hash, sizeof(hash)), digest);
	*high = wire_load_u64(digest);
	*low = wire_load_u64(digest + sizeof(uint64_t));
}

struct bytes hash_digest_guard(
    const struct replica *r, bool can_judge, struct kv_caller caller, struct bytes status, struct buf *keyed)
{
	const struct bytes secret = principals_hash_secret(r->principals);
	const bool is_guarded = r->meta.level >= FEATURE_LEVEL_HASH_SECRET && !reads_all_keys(r, caller);
	/* A new member hears the agreed hash before it knows whether access control is on. */
	const bool is_unsure = !can_judge;
	struct reader reader = reader_of(status);
	struct status_node s;

	if (!is_guarded && !is_unsure)
		return status;
	if (keyed->size == 0) {
		status_node_get(&reader, &s);
		if (is_guarded)
			replace_by_digest(secret, &s.hash_high, &s.hash_low);
		replace_by_digest(secret, &s.agreed_high, &s.agreed_low);
		status_node_put(keyed, &s);
	}
	return buf_bytes(keyed);
}
