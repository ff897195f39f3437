#include <stdlib.h>

#include "common/net/addr.h"
#include "worker/api/etcd/served.h"

/* MemberList, MemberRemove and MoveLeader. The id of a member is its incarnation, and its name is what Holdfast calls its id. */

/* An empty read lets this node catch up with a leader that a majority confirms. */
static void ask_to_catch_up(struct unary_call *c)
{
	c->op->kind = REQUEST_READ;
	operation_begin_steps(c->op);
	operation_end(c->op);
}

/* --- MemberList --- */

/* The address by which the client has reached this node. */
struct reached {
	struct addr addr;
	bool tls;
	char *url; /* NULL: the address is not known */
};

struct member_listing {
	struct reached reached;
	bool catches_up; /* the status follows after a read */
};

static void free_member_listing(void *state)
{
	struct member_listing *listing = state;

	free(listing->reached.url);
	free(listing);
}

/* Some clients send anything as their authority. */
static bool is_plain_address(struct bytes text, struct addr *out)
{
	for (size_t i = 0; i < text.size; i++) {
		uint8_t c = text.data[i], lower = c | 0x20;

		if ((lower < 'a' || lower > 'z') && (c < '0' || c > '9') &&
		    (c == 0 || strchr(".-_:[]", c) == NULL))
			return false;
	}
	return addr_parse(text, out) && out->host[0] != '\0';
}

static enum grpc_code parse_etcd_member_list(struct unary_call *c, const void *request)
{
	struct member_listing *listing = xmalloc(sizeof(*listing));

	*listing = (struct member_listing){ .reached.tls = c->tls,
		.catches_up = ((const Etcd__MemberListRequest *)request)->linearizable };
	c->state = listing;
	c->free_state = free_member_listing;
	if (is_plain_address(c->authority, &listing->reached.addr))
		listing->reached.url = xasprintf("%s://%.*s", c->tls ? "https" : "http",
		    (int)c->authority.size, (const char *)c->authority.data);
	if (listing->catches_up)
		ask_to_catch_up(c);
	else
		c->op->kind = REQUEST_STATUS;
	return GRPC_OK;
}

/* Clients move to the URLs of the list, and keep their settings for TLS. */
static bool is_of_no_use(struct bytes advertised, const struct reached *r)
{
	struct endpoint e;

	return !endpoint_parse(advertised, &e) || e.kind != (r->tls ? ENDPOINT_TLS : ENDPOINT_PLAIN) ||
	       (addr_is_loopback(&e.addr) && !addr_is_loopback(&r->addr));
}

/* The peers do not speak HTTP, but clients refuse a URL of another scheme. */
static void put_etcd_member(struct buf *out, const struct status_member *m, struct bytes url)
{
	Etcd__MemberListResponse part = ETCD__MEMBER_LIST_RESPONSE__INIT;
	Etcd__Member member = ETCD__MEMBER__INIT, *list = &member;
	char *peer = xasprintf("http://%.*s", (int)m->peer.size, (const char *)m->peer.data);
	ProtobufCBinaryData peer_url = proto_data(bytes_text(peer)), client_url = proto_data(url);

	member.id = m->incarnation;
	member.name = proto_data(m->id);
	member.n_peer_urls = m->peer.size > 0;
	member.peer_urls = &peer_url;
	member.n_client_urls = url.size > 0;
	member.client_urls = &client_url;
	member.is_learner = !m->voter;
	part.n_members = 1;
	part.members = &list;
	proto_pack(out, &part.base);
	free(peer);
}

static void put_etcd_members(struct unary_call *c, const struct answer *a, const struct reached *reached)
{
	struct status_member m;

	unary_put_header(c, 0);
	for (struct reader r = reader_of(a->status.members); r.left > 0 && status_member_get(&r, &m);) {
		bool replaced = m.incarnation == a->status.incarnation && reached != NULL &&
				is_of_no_use(m.http, reached);

		put_etcd_member(c->out, &m, replaced ? bytes_text(reached->url) : m.http);
	}
}

static enum grpc_code render_etcd_member_list(struct unary_call *c, const struct answer *a)
{
	struct member_listing *listing = c->state;

	if (listing->catches_up) {
		listing->catches_up = false;
		c->op->kind = REQUEST_STATUS;
		c->asks = true;
		return GRPC_OK;
	}
	/* Clients replace their endpoints with the list, so it must be neither empty nor frozen. */
	if (a->status.members.size == 0 || a->status.role == ROLE_REMOVED)
		return etcd_fail_with(&c->op->why, GRPC_UNAVAILABLE,
		    "this node is no member of a cluster, so it does not know the members; ask a member");
	put_etcd_members(c, a, listing->reached.url != NULL ? &listing->reached : NULL);
	return GRPC_OK;
}

const struct unary etcd_member_list = { &etcd__member_list_request__descriptor, parse_etcd_member_list,
	render_etcd_member_list, { ERR_OK } };

/* --- MemberRemove: the status gives the name of the member, and the change follows --- */

struct member_removal {
	uint64_t id;
	enum request_kind asked;
};

/* The node catches up first: in an old status, the name could belong to a member that has been replaced. */
static enum grpc_code parse_etcd_member_remove(struct unary_call *c, const void *request)
{
	struct member_removal *removal = xmalloc(sizeof(*removal));

	*removal = (struct member_removal){ ((const Etcd__MemberRemoveRequest *)request)->id, REQUEST_READ };
	c->state = removal;
	c->free_state = free;
	ask_to_catch_up(c);
	return GRPC_OK;
}

static enum grpc_code ask_for_removal(struct unary_call *c, const struct status_node *s, uint64_t id)
{
	struct bytes name = { 0 };
	struct status_member m;

	for (struct reader r = reader_of(s->members); r.left > 0 && status_member_get(&r, &m);)
		if (m.incarnation == id)
			name = m.id;
	/* A change names its member by name, so it would also remove another member of that name. */
	for (struct reader r = reader_of(s->members); r.left > 0 && status_member_get(&r, &m);)
		if (m.incarnation != id && bytes_equal(m.id, name))
			return etcd_fail_with(&c->op->why, GRPC_FAILED_PRECONDITION,
			    "%.*s is being replaced by a node with the same name; wait until that is a "
			    "voter, or "
			    "remove both with holdfastctl remove",
			    (int)name.size, (const char *)name.data);
	if (operation_remove_member(c->op, name) != ERR_OK)
		return etcd_fail(&c->op->why, ETCD_NO_MEMBER);
	c->asks = true;
	return GRPC_OK;
}

static enum grpc_code render_etcd_member_remove(struct unary_call *c, const struct answer *a)
{
	struct member_removal *removal = c->state;

	if (a->error != ERR_OK)
		return etcd_fail(
		    &c->op->why, a->error == ERR_NOT_FOUND ? ETCD_NO_MEMBER : ETCD_TOO_FEW_MEMBERS);
	if (removal->asked == REQUEST_READ) {
		removal->asked = c->op->kind = REQUEST_STATUS;
		c->asks = true;
	} else if (removal->asked == REQUEST_STATUS) {
		removal->asked = REQUEST_CHANGE;
		return ask_for_removal(c, &a->status, removal->id);
	} else {
		put_etcd_members(c, a, NULL);
	}
	return GRPC_OK;
}

const struct unary etcd_member_remove = { &etcd__member_remove_request__descriptor, parse_etcd_member_remove,
	render_etcd_member_remove, { ERR_NOT_FOUND, ERR_CONFLICT } };

/* --- MoveLeader: the status gives the name of the target, and the transfer follows --- */

struct leader_move {
	uint64_t target;
	bool has_status;
};

static enum grpc_code parse_etcd_move_leader(struct unary_call *c, const void *request)
{
	const Etcd__MoveLeaderRequest *q = request;
	struct leader_move *move = xmalloc(sizeof(*move));

	*move = (struct leader_move){ .target = q->target_id };
	c->state = move;
	c->free_state = free;
	c->op->kind = REQUEST_STATUS;
	return GRPC_OK;
}

static enum grpc_code ask_for_transfer(struct unary_call *c, const struct status_node *s, uint64_t target)
{
	struct status_member m;

	if (s->leader != s->incarnation)
		return etcd_fail(&c->op->why, ETCD_NOT_LEADER);
	for (struct reader r = reader_of(s->members); r.left > 0 && status_member_get(&r, &m);)
		if (m.incarnation == target && m.voter) {
			c->asks = true;
			c->op->kind = REQUEST_TRANSFER;
			buf_append(&c->op->txn, m.id);
			return GRPC_OK;
		}
	return etcd_fail(&c->op->why, ETCD_BAD_TRANSFEREE);
}

static enum grpc_code render_etcd_move_leader(struct unary_call *c, const struct answer *a)
{
	struct leader_move *move = c->state;

	if (a->error != ERR_OK)
		return etcd_fail(&c->op->why, ETCD_BAD_TRANSFEREE);
	if (!move->has_status) {
		move->has_status = true;
		return ask_for_transfer(c, &a->status, move->target);
	}
	unary_put_header(c, a->revision);
	return GRPC_OK;
}

const struct unary etcd_move_leader = { &etcd__move_leader_request__descriptor, parse_etcd_move_leader,
	render_etcd_move_leader, { ERR_CONFLICT, ERR_NOT_FOUND } };
