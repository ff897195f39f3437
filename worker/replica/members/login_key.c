#include "worker/replica/members/login_key.h"

#include <string.h>

#include "worker/replica/base/nodes.h"

void login_key_init(struct replica *r)
{
	(void)r;
}

void login_key_fini(struct replica *r)
{
	explicit_bzero(&r->o.login_key, sizeof(r->o.login_key));
}

struct bytes login_key_list(const struct replica *r)
{
	return bytes_of(r->o.login_key.bytes, sizeof(r->o.login_key.bytes));
}

static bool shares_login_key(const struct replica *r, const struct node *n)
{
	return n->level >= FEATURE_LEVEL_ROLES && takes_part(r) &&
	       raft_config_has(raft_config(r->raft), n->incarnation);
}

void login_key_spread(struct replica *r)
{
	struct node *n;

	for (size_t i = 0; r->o.login_key.is_set && (n = node_next(r, &i)) != NULL;) {
		if (n->has_login_key || !n->reachable || !shares_login_key(r, n))
			continue;
		n->has_login_key = true;
		wire_put_u8(&r->frame, PEER_LOGIN_KEY);
		peer_login_key_put(&r->frame, &(struct peer_login_key){ login_key_list(r) });
		send_frame(r, n->incarnation);
	}
}

void on_login_key(struct replica *r, uint64_t from, const struct peer_login_key *m)
{
	const int order = bytes_compare(m->key, login_key_list(r));
	struct node *n = node_find(r, from);

	if (n == NULL || !shares_login_key(r, n) || m->key.size != login_key_list(r).size || order == 0)
		return;
	/* The sender may have dropped this node's key, before it knew it as a member. */
	n->has_login_key = false;
	if (order > 0)
		return;
	memcpy(r->o.login_key.bytes, m->key.data, m->key.size);
	for (size_t i = 0; (n = node_next(r, &i)) != NULL;)
		n->has_login_key = false;
}
