#include "worker/replica/members/login_ring.h"

#include <string.h>

static bool is_later_key(const struct ipc_login_key *a, const struct ipc_login_key *b)
{
	return a->epoch != b->epoch ? a->epoch > b->epoch : a->turn > b->turn;
}

/* A program without epochs passes a key on without its source. */
static bool wins_over_key(const struct ipc_login_key *a, const struct ipc_login_key *b)
{
	const int order = memcmp(a->secret, b->secret, sizeof(a->secret));

	return order != 0 ? order < 0 : a->source < b->source;
}

static bool add_to_ring(struct login_ring *ring, const struct ipc_login_key *key)
{
	size_t at = 0;

	while (at < ring->count && is_later_key(&ring->keys[at], key))
		at++;
	if (at == IPC_LOGIN_KEYS_MAX)
		return false;
	if (at == ring->count || is_later_key(key, &ring->keys[at])) {
		ring->count += ring->count < IPC_LOGIN_KEYS_MAX;
		memmove(ring->keys + at + 1, ring->keys + at, (ring->count - at - 1) * sizeof(*key));
	} else if (!wins_over_key(key, &ring->keys[at])) {
		return false;
	}
	ring->keys[at] = *key;
	return true;
}

bool login_ring_merge(struct login_ring *ring, const struct login_ring *from, uint64_t epoch)
{
	bool changed = false;

	if (from->keys[0].epoch > epoch)
		return false;
	for (size_t i = 0; i < from->count; i++)
		changed |= add_to_ring(ring, &from->keys[i]);
	return changed;
}

struct bytes login_ring_bytes(const struct login_ring *ring)
{
	return bytes_of(ring->keys, ring->count * sizeof(ring->keys[0]));
}

void login_ring_put(struct buf *out, const struct login_ring *ring)
{
	for (const struct ipc_login_key *k = ring->keys; k < ring->keys + ring->count; k++) {
		wire_put_u64(out, k->epoch);
		wire_put_u64(out, k->turn);
		wire_put_u64(out, k->source);
		buf_append(out, bytes_of(k->secret, sizeof(k->secret)));
	}
}

bool login_ring_get(struct bytes encoded, struct login_ring *out)
{
	*out = (struct login_ring){ 0 };
	for (struct reader r = reader_of(encoded); r.left > 0;) {
		struct ipc_login_key key;
		struct bytes secret;

		key.epoch = wire_get_u64(&r);
		key.turn = wire_get_u64(&r);
		key.source = wire_get_u64(&r);
		secret = wire_get_raw(&r, sizeof(key.secret));
		if (r.bad || key.turn == UINT64_MAX)
			return false;
		memcpy(key.secret, secret.data, secret.size);
		add_to_ring(out, &key);
	}
	return out->count > 0;
}
