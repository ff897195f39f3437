#include "worker/replica/members/login_key.h"

#include <endian.h>
#include <string.h>
#include <sys/param.h>

#include "common/report/log.h"
#include "worker/kv/access/principals.h"
#include "worker/replica/base/nodes.h"
#include "worker/replica/members/login_file.h"
#include "worker/replica/requests/gate.h"

struct login_keys {
	/* None is beyond the epoch of the state, so only its members get them. Those of the file may be, until the gate has caught up. */
	struct login_ring ring;
	struct login_file file;
	struct login_ring ahead; /* of a member that has applied more than this node */
	uint64_t ahead_from;
	uint64_t started_ms; /* Unix time of this run */
};

void login_key_init(struct replica *r)
{
	r->login_keys = xcalloc(1, sizeof(*r->login_keys));
	if (r->env.make_secret != NULL)
		r->login_keys->started_ms = r->env.wall_clock(r->env.arg);
}

void login_key_load(struct replica *r)
{
	struct login_keys *k = r->login_keys;

	if (r->env.make_secret == NULL)
		return;
	login_file_read(r, &k->file);
	k->ring = k->file.saved;
	if (k->ring.count > 0)
		gate_doubt_logins(r);
}

struct instant login_key_deadline(const struct replica *r)
{
	return login_file_deadline(r, &r->login_keys->file);
}

void login_key_fini(struct replica *r)
{
	explicit_bzero(r->login_keys, sizeof(*r->login_keys));
}

struct bytes login_key_list(const struct replica *r)
{
	return login_ring_bytes(&r->login_keys->ring);
}

static bool shares_login_keys(const struct replica *r, const struct node *n)
{
	return n != NULL && takes_part(r) && raft_config_has(raft_config(r->raft), n->incarnation);
}

/* --- this node's ring --- */

static void take_login_keys(struct replica *r, const struct login_ring *from)
{
	struct node *n;

	if (!login_ring_merge(&r->login_keys->ring, from, principals_login_epoch(r->principals)))
		return;
	for (size_t i = 0; (n = node_next(r, &i)) != NULL;)
		n->has_login_key = false;
}

static void make_login_key(struct replica *r, uint64_t epoch, uint64_t turn)
{
	const uint64_t made_ms = htobe64(MAX(r->env.wall_clock(r->env.arg), r->login_keys->started_ms));
	struct login_ring made = { 1, { { .epoch = epoch, .turn = turn, .source = r->o.login_source } } };

	r->env.make_secret(r->env.arg, made.keys[0].secret, sizeof(made.keys[0].secret));
	memcpy(made.keys[0].secret, &made_ms, sizeof(made_ms));
	take_login_keys(r, &made);
}

/* A key that was made during this run is good whatever its source. So members with different files do not outbid each other. */
static bool is_from_other_key_file(const struct replica *r, const struct ipc_login_key *key)
{
	uint64_t made_ms;

	memcpy(&made_ms, key->secret, sizeof(made_ms));
	return r->meta.level >= FEATURE_LEVEL_LOGIN_EPOCHS && key->source != r->o.login_source &&
	       be64toh(made_ms) < r->login_keys->started_ms;
}

/* A first key file replaces none, so no login need end. */
static void adopt_login_key(struct replica *r, struct ipc_login_key key)
{
	key.turn++;
	key.source = r->o.login_source;
	take_login_keys(r, &(struct login_ring){ 1, { key } });
}

static void renew_login_key(struct replica *r)
{
	const uint64_t epoch = principals_login_epoch(r->principals);
	struct login_keys *k = r->login_keys;
	const struct ipc_login_key *present = &k->ring.keys[0];

	/* The state was set back, and its file was not. */
	if (present->epoch > epoch && !gate_doubts_logins(r))
		k->ring = (struct login_ring){ 0 };
	/* The entry that began the epoch may have removed the sender. */
	if (present->epoch < epoch && shares_login_keys(r, node_find(r, k->ahead_from)))
		take_login_keys(r, &k->ahead);
	if (k->ring.count == 0 || present->epoch < epoch) {
		make_login_key(r, epoch, 0);
	} else if (is_from_other_key_file(r, present) && present->source == 0) {
		adopt_login_key(r, *present);
	} else if (is_from_other_key_file(r, present)) {
		log_info("revoking all logins, because their key was created with a different [access] "
			 "login_key_file");
		make_login_key(r, present->epoch, present->turn + 1);
	}
}

/* --- between members --- */

static bool send_login_keys(struct replica *r, uint64_t to)
{
	struct buf encoded = { 0 };

	login_ring_put(&encoded, &r->login_keys->ring);
	wire_put_u8(&r->frame, PEER_LOGIN_KEY);
	peer_login_key_put(&r->frame, &(struct peer_login_key){ .ring = buf_bytes(&encoded) });
	buf_free(&encoded);
	return send_frame(r, to);
}

/* A stored key may have been revoked while this node was down. A member that lags too would take it without any doubt. */
static bool is_owed_login_keys(const struct replica *r, const struct node *n)
{
	return !n->has_login_key && n->reachable && shares_login_keys(r, n) && !gate_doubts_logins(r);
}

bool login_key_is_owed(const struct replica *r)
{
	const struct node *n;

	for (size_t i = 0; r->env.make_secret != NULL && (n = node_next(r, &i)) != NULL;)
		if (is_owed_login_keys(r, n))
			return true;
	return false;
}

void login_key_turn(struct replica *r)
{
	struct node *n;

	if (r->env.make_secret == NULL)
		return;
	renew_login_key(r);
	login_file_turn(r, &r->login_keys->file, &r->login_keys->ring);
	for (size_t i = 0; (n = node_next(r, &i)) != NULL;)
		if (is_owed_login_keys(r, n))
			n->has_login_key = send_login_keys(r, n->incarnation);
}

void on_login_key(struct replica *r, uint64_t from, const struct peer_login_key *m)
{
	struct login_keys *k = r->login_keys;
	struct node *n = node_find(r, from);
	struct login_ring told;

	if (r->env.make_secret == NULL || !shares_login_keys(r, n) || !login_ring_get(m->ring, &told))
		return;
	take_login_keys(r, &told);
	renew_login_key(r);
	if (told.keys[0].epoch > principals_login_epoch(r->principals)) {
		k->ahead = told;
		k->ahead_from = from;
	} else if (!bytes_equal(login_ring_bytes(&told), login_key_list(r))) {
		/* The sender may have dropped this node's keys, before it knew it as a member. */
		n->has_login_key = false;
	}
}
