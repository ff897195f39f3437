#ifndef TESTS_SIM_USERS_H
#define TESTS_SIM_USERS_H

#include "common/ipc/ipc.h"
#include "tests/sim/dice.h"

/*
 * Clients under access control. The first user is the admin: it switches access control on and off, and makes, changes and
 * deletes principals. The others show those principals' tokens and certificates, also revoked ones, and write, read, add up and
 * watch a few keys of their own. access_laws.h judges the answers. All other clients of the universe show the admin's token.
 *
 * With FAULT_REVOKE the principals also have passwords, and the users log in. The admin sets new passwords and the same ones again,
 * revokes all logins or one token, and makes tokens that expire.
 *
 * The admin also makes, changes and deletes an issuer, and the users show the credentials of its JWTs.
 *
 * With access control, locks run only under the admin's token, and etcd's roles not at all. Unit and system tests cover those.
 */
struct universe;
struct node;

#define USERS 4
#define USER_CLIENT 6000

struct user {
	uint64_t id; /* of its request, and of its timer */
	struct node *node; /* NULL: no request is under way */
	enum request_kind kind;
	enum read_level level;
	struct buf credential;
	struct buf txn; /* of a watch: a list of its prefix */
	struct bytes prefix; /* of a watch */
	unsigned level_needed; /* the feature level of its request */
	uint64_t renews; /* the id of a lease; 0: none */
	uint64_t once; /* its idempotency token; 0: none */
	bool streams;
	struct instant sent;
	size_t sent_point; /* the last one of the model at that time */
	uint64_t node_applied; /* the index that its node had applied then */
};

struct users {
	struct random dice;
	struct random quota_dice; /* for the alarm and for usage */
	struct random lease_dice;
	struct random login_dice; /* for FAULT_REVOKE */
	struct random rights_dice; /* for single grants, and for the expiry of tokens */
	struct random expiry_dice; /* for one that is brought forward */
	struct random issuer_dice;
	bool has_leases; /* they also grant and renew some */
	struct user list[USERS];
	uint64_t ids;
	struct buf applied_at; /* a struct instant for each point of the model */
};

void users_start(struct universe *u);
void users_fini(struct universe *u);
void users_on_answer(struct universe *u, const struct ipc_answer *a);
/* Static memory; empty in a universe without access control. */
struct bytes users_admin_credential(const struct universe *u);
/* Appends the operation that makes the admin. */
void users_put_admin(struct universe *u, struct buf *txn);
/* Until the admin exists its token counts as anonymous, so idempotency tokens and waiters would change their owner. */
bool users_await_admin(const struct universe *u);

#endif
