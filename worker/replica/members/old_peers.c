#include "worker/replica/members/old_peers.h"

#include <stdlib.h>

#include "common/report/log.h"

/* Members dial each other every second, so one that is silent for this long has stopped. */
#define SILENCE span_ms(10000)
#define MEMBER_RUNS "member %s runs %s, "

struct old_peer {
	char *id; /* NULL: the place is free */
	char *build;
	struct instant heard;
};

struct old_peers {
	struct old_peer list[RAFT_MEMBERS_MAX];
};

void old_peers_init(struct replica *r)
{
	r->old_peers = xcalloc(1, sizeof(*r->old_peers));
}

static void free_old_peer(struct old_peer *p)
{
	free(p->id);
	free(p->build);
	*p = (struct old_peer){ 0 };
}

void old_peers_fini(struct replica *r)
{
	for (size_t i = 0; i < RAFT_MEMBERS_MAX; i++)
		free_old_peer(&r->old_peers->list[i]);
}

static bool is_old_peer_named(const struct old_peer *p, struct bytes id)
{
	return p->id != NULL && bytes_equal(bytes_text(p->id), id);
}

static bool is_old_peer_running(const struct replica *r, const struct old_peer *p)
{
	return p->id != NULL && !instant_passed(instant_add(p->heard, SILENCE), r->now);
}

/* Returns its place, or else the one that was used least recently. */
static struct old_peer *place_old_peer(struct replica *r, struct bytes id)
{
	struct old_peer *all = r->old_peers->list, *oldest = all;

	for (struct old_peer *p = all; p < all + RAFT_MEMBERS_MAX; p++)
		if (is_old_peer_named(p, id))
			return p;
		else if (p->heard.ns < oldest->heard.ns)
			oldest = p;
	return oldest;
}

void old_peers_note(struct replica *r, const struct peer_hello *hello)
{
	struct old_peer *p = place_old_peer(r, hello->id);

	/* A node that was removed long ago may still call, and is no problem of this cluster. */
	if (r->raft != NULL && !raft_config_has(raft_config(r->raft), hello->incarnation))
		return;
	if (!is_old_peer_named(p, hello->id) || !is_old_peer_running(r, p)) {
		free_old_peer(p);
		p->id = bytes_dup_text(hello->id);
		p->build = bytes_dup_text(hello->build);
		log_errorx(MEMBER_RUNS "and " PEER_TOO_OLD, p->id, p->build);
	}
	p->heard = r->now;
}

void old_peers_forget(struct replica *r, struct bytes id)
{
	struct old_peer *p = place_old_peer(r, id);

	if (is_old_peer_named(p, id))
		free_old_peer(p);
}

bool old_peers_exist(const struct replica *r)
{
	for (size_t i = 0; i < RAFT_MEMBERS_MAX; i++)
		if (is_old_peer_running(r, &r->old_peers->list[i]))
			return true;
	return false;
}

void old_peers_describe(const struct replica *r, struct buf *out)
{
	const struct old_peer *all = r->old_peers->list;

	for (const struct old_peer *p = all; p < all + RAFT_MEMBERS_MAX; p++)
		if (is_old_peer_running(r, p))
			buf_printf(out, MEMBER_RUNS, p->id, p->build);
	if (old_peers_exist(r))
		buf_append_text(out, "and " PEER_TOO_OLD);
}
