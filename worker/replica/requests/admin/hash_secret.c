#include "worker/replica/requests/admin/hash_secret.h"

#include "common/random.h"
#include "worker/kv/access/principals.h"
#include "worker/replica/requests/attempt.h"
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

bool hash_secret_is_missing(const struct replica *r)
{
	return principals_enforced(r->principals) != 0 && principals_hash_secret(r->principals).size == 0;
}

static bool is_secret_due(const struct replica *r)
{
	const struct hash_secret *h = r->hash_secret;

	if (!hash_secret_is_missing(r))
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
