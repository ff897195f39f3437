#include "worker/replica/requests/admin/hash_secret.h"

#include <openssl/hmac.h>
#include <stdlib.h>
#include <sysexits.h>

#include "common/random.h"
#include "common/report/log.h"
#include "common/report/status.h"
#include "worker/kv/access/permit.h"
#include "worker/replica/requests/attempt.h"
#include "worker/replica/requests/gate.h"
#include "worker/replica/requests/writes/proposal.h"

#define SECRET_BYTES 32
/* The least time between two proposals. */
#define PAUSE_MS 100

struct hash_secret {
	struct raft_pos proposed;
	struct instant propose_at;
};

void hash_secret_init(struct replica *r)
{
	r->hash_secret = xcalloc(1, sizeof(*r->hash_secret));
}

void hash_secret_fini(struct replica *r)
{
	free(r->hash_secret);
}

/* --- on the leader --- */

static bool is_secret_due(const struct replica *r)
{
	const struct hash_secret *h = r->hash_secret;

	if (principals_enforced(r->principals) == 0 || principals_hash_secret(r->principals).size > 0)
		return false;
	if (r->meta.level < FEATURE_LEVEL_HASH_SECRET || !takes_part(r) || !leads(r) ||
	    r->quarantined != NULL || r->disputed != 0 || !instant_passed(h->propose_at, r->now))
		return false;
	/* The state must show what earlier leaders and the last entry have done. */
	return r->meta.applied_term == raft_view(r->raft).term &&
	       (h->proposed.term < r->meta.applied_term || h->proposed.index <= r->meta.applied_index);
}

void hash_secret_turn(struct replica *r)
{
	uint8_t secret[SECRET_BYTES];
	struct buf steps = { 0 };
	struct buf txn = { 0 };
	struct blob *command;
	struct raft_pos pos;

	if (!is_secret_due(r))
		return;
	random_secret_bytes(secret, sizeof(secret));
	kv_step_put(&steps,
	    &(struct kv_step){ .kind = STEP_SET_HASH_SECRET, .value = bytes_of(secret, sizeof(secret)) });
	kv_txn_put(&txn, &(struct kv_txn){ .steps = buf_bytes(&steps) });
	command = attempt_own_command(r, buf_bytes(&txn), 0);
	if (propose_command(r, blob_bytes(command), &pos) == ERR_OK)
		r->hash_secret->proposed = pos;
	r->hash_secret->propose_at = instant_add(r->now, span_ms(PAUSE_MS));
	blob_unref(command);
	buf_free(&txn);
	buf_free(&steps);
}

/* --- on every node --- */

static bool reads_all_keys(const struct replica *r, struct kv_caller caller)
{
	/* No key is empty, and etcd's grant of all keys begins at the least one. */
	const struct range all = { .from = bytes_of("", 1) };
	struct buf needs = { 0 }; /* stays empty */
	struct permit p;

	return permit_for(r->principals, caller, &needs, &p) == ERR_OK &&
	       (p.limited == NULL || coverage_has_all(&p.limited->reads[REALM_KEYS], all));
}

/* Without a secret the digest is 0. */
static void replace_by_digest(struct bytes secret, uint64_t *high, uint64_t *low)
{
	uint8_t digest[EVP_MAX_MD_SIZE] = { 0 };
	uint8_t hash[2 * sizeof(uint64_t)];

	wire_store_u64(hash, *high);
	wire_store_u64(hash + sizeof(uint64_t), *low);
	if (secret.size > 0 &&
	    HMAC(EVP_sha256(), secret.data, (int)secret.size, hash, sizeof(hash), digest, NULL) == NULL)
		fatalx(EX_OSERR, "OpenSSL cannot compute an HMAC");
	*high = wire_load_u64(digest);
	*low = wire_load_u64(digest + sizeof(uint64_t));
}

struct bytes hash_secret_guard(
    const struct replica *r, struct kv_caller caller, struct bytes status, struct buf *keyed)
{
	const struct bytes secret = principals_hash_secret(r->principals);
	const bool is_guarded = r->meta.level >= FEATURE_LEVEL_HASH_SECRET && !reads_all_keys(r, caller);
	/* A new member hears the agreed hash before it knows whether access control is on. */
	const bool is_unsure = !gate_can_judge(r);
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
