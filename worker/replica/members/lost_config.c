#include "worker/replica/members/lost_config.h"

void lost_config_ask(struct replica *r, uint64_t candidate)
{
	struct raft_pos base;

	if (!raft_lacks_config(r->raft, &base))
		return;
	wire_put_u8(&r->frame, PEER_CONFIG_ASK);
	peer_config_ask_put(&r->frame, &(struct peer_config_ask){ base.term, base.index });
	send_frame(r, candidate);
}

void on_config_ask(struct replica *r, uint64_t from, const struct peer_config_ask *m)
{
	const struct raft_config *c =
	    takes_part(r) ? raft_config_at(r->raft, (struct raft_pos){ m->term, m->base }) : NULL;

	if (c == NULL)
		return;
	wire_put_u8(&r->frame, PEER_CONFIG_TELL);
	peer_config_tell_put(&r->frame, &(struct peer_config_tell){ m->base, c->index, blob_bytes(c->data) });
	send_frame(r, from);
}

void on_config_tell(struct replica *r, uint64_t from, const struct peer_config_tell *m)
{
	struct blob *data;

	(void)from;
	if (!takes_part(r) || raft_members_of(m->data).level > r->o.level_most)
		return;
	data = blob_new(m->data);
	raft_learn_config(r->raft, m->base, m->index, data);
	blob_unref(data);
}
