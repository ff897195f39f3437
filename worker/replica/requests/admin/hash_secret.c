#include "worker/replica/requests/admin/hash_secret.h"

#include "common/random.h"
#include "worker/kv/access/principals.h"
#include "worker/replica/requests/writes/own_entry.h"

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

bool hash_secret_is_missing(const struct replica *r)
{
	return principals_enforced(r->principals) != 0 && principals_hash_secret(r->principals).size == 0;
}

void hash_secret_turn(struct replica *r)
{
	struct hash_secret *h = r->hash_secret;
	uint8_t secret[SECRET_BYTES];
	const struct kv_step step = { .kind = STEP_SET_HASH_SECRET, .value = { secret, sizeof(secret) } };

	if (!hash_secret_is_missing(r) || !instant_passed(h->propose_at, r->now) ||
	    !own_entry_is_possible(r, h->proposed, FEATURE_LEVEL_HASH_SECRET))
		return;
	random_secret_bytes(secret, sizeof(secret));
	own_entry_propose(r, &step, 0, &h->proposed);
	h->propose_at = instant_add(r->now, span_ms(PAUSE_MS));
}
