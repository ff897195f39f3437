#include "tests/sim/login_laws.h"

#include <inttypes.h>
#include <string.h>

#include "tests/sim/dice.h"
#include "tests/sim/universe.h"

#define NUMBER_AT 8 /* in a secret, behind its time */

struct known_key {
	uint64_t holders[NODES_MAX]; /* the last incarnation of each node that has held it */
	uint64_t epoch; /* of its maker's state */
};

struct known_removal {
	uint64_t incarnation, index;
};

static bool has_login_keys(const struct universe *u)
{
	return u->plan.in_order && !u->plan.is_disaster &&
	       (u->plan.seed % 2 == 0 || u->plan.faults[FAULT_REVOKE]);
}

void login_laws_fini(struct login_laws *l)
{
	buf_free(&l->keys);
	buf_free(&l->removals);
}

static uint64_t epoch_of_state(const struct node *n)
{
	return model_at_index(&n->universe->model, replica_view(n->replica).applied)->access->login_epoch;
}

static void make_numbered_secret(void *arg, uint8_t *out, size_t size)
{
	struct login_laws *l = &((struct node *)arg)->universe->logins;
	const struct known_key key = { .epoch = epoch_of_state(arg) };

	memset(out, 0, size);
	wire_store_u64(out + NUMBER_AT, l->keys.size / sizeof(key));
	buf_append(&l->keys, bytes_of(&key, sizeof(key)));
}

void login_laws_configure(struct node *n, struct replica_options *o, struct replica_env *env)
{
	struct login_laws *l = &n->universe->logins;

	if (!has_login_keys(n->universe))
		return;
	if (l->dice.state == 0)
		l->dice.state = n->universe->plan.seed ^ 0x6c6f67696e73;
	if (dice_chance(&l->dice, 200000))
		l->sources[n->number] = random_below(&l->dice, 3);
	o->login_source = l->sources[n->number];
	env->make_secret = make_numbered_secret;
}

static void note_removals(struct universe *u, const struct raft_config *now)
{
	struct login_laws *l = &u->logins;
	const struct raft_config *before = &l->members;
	const struct model_point *entry = model_at_index(&u->model, now->index);
	const bool ends_logins = before->count > 0 && entry != NULL && entry->index == now->index &&
				 model_removal_ends_logins(entry->access, before->level);

	for (size_t i = 0; ends_logins && i < before->count; i++) {
		const struct known_removal removal = { before->members[i], now->index };

		if (!raft_config_has(now, removal.incarnation))
			buf_append(&l->removals, bytes_of(&removal, sizeof(removal)));
	}
	l->members = *now;
	l->members.data = NULL;
}

static struct known_key *find_known_key(struct login_laws *l, const struct ipc_login_key *key)
{
	return (struct known_key *)l->keys.data + wire_load_u64(key->secret + NUMBER_AT);
}

static void judge_present_key(struct node *n, const struct ipc_login_key *present)
{
	struct universe *u = n->universe;
	const struct known_key *key = find_known_key(&u->logins, present);
	const struct known_removal *removals = (const void *)u->logins.removals.data;
	const uint64_t applied = replica_view(n->replica).applied;

	if (key->epoch < epoch_of_state(n) || present->epoch != key->epoch)
		universe_fail(
		    u, "n%d signs logins with a key of the epoch %" PRIu64, n->number + 1, key->epoch);
	for (size_t i = 0; i < u->logins.removals.size / sizeof(*removals); i++)
		for (int other = 0; other < u->plan.nodes && removals[i].index <= applied; other++)
			if (key->holders[other] == removals[i].incarnation)
				universe_fail(u,
				    "n%d signs logins with a key of n%d, which was removed at %" PRIu64,
				    n->number + 1, other + 1, removals[i].index);
}

void login_laws_on_turn(struct node *n)
{
	struct universe *u = n->universe;
	const struct bytes ring = replica_standing(n->replica).login_key;
	const struct ipc_login_key *keys = (const void *)ring.data;

	if (ring.size == 0)
		return;
	if (u->laws.config.index != u->logins.members.index)
		note_removals(u, &u->laws.config);
	for (size_t i = 0; i < ring.size / sizeof(*keys); i++)
		find_known_key(&u->logins, &keys[i])->holders[n->number] = n->incarnation;
	if (laws_member(u, n))
		judge_present_key(n, keys);
}

bool login_laws_are_met(struct universe *u)
{
	struct bytes agreed = { 0 };

	if (!has_login_keys(u) || u->laws.config.level < FEATURE_LEVEL_ROLES)
		return true;
	for (struct node *n = u->nodes; n < u->nodes + u->plan.nodes; n++) {
		if (!laws_member(u, n))
			continue;
		if (!node_up(n) ||
		    (agreed.size > 0 && !bytes_equal(agreed, replica_standing(n->replica).login_key)))
			return false;
		agreed = replica_standing(n->replica).login_key;
	}
	return true;
}
