#include "worker/api/etcd/cluster/members.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/ipc/member.h"
#include "common/net/addr.h"
#include "worker/api/etcd/served.h"

/* MemberList and MoveLeader. The name of a member is what Holdfast calls its id. */

void members_ask_to_catch_up(struct unary_call *c)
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
	c->op->as_node = c->node->open_members;
	if (listing->catches_up)
		members_ask_to_catch_up(c);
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

/* No list of valid URLs has more. */
#define URLS_MAX (MEMBER_URLS_BYTES_MAX / sizeof("http://h:1"))

/* A Member with the memory that it points to, apart from the status. */
struct member_message {
	Etcd__Member member;
	ProtobufCBinaryData peer_urls[URLS_MAX], client_urls[URLS_MAX];
	char peer_url[MEMBER_URLS_BYTES_MAX];
};

static size_t split_urls(struct bytes urls, ProtobufCBinaryData out[static URLS_MAX])
{
	size_t count = 0;

	for (struct bytes url; count < URLS_MAX && member_urls_next(&urls, &url);)
		out[count++] = proto_data(url);
	return count;
}

static Etcd__Member *make_etcd_member(struct member_message *out, struct status_listing m)
{
	Etcd__Member *member = &out->member;

	/* The peers do not speak HTTP, but clients refuse a URL of another scheme. */
	if (m.peer_urls.size == 0 && m.peer.size > 0) {
		snprintf(out->peer_url, sizeof(out->peer_url), "http://%.*s", (int)m.peer.size,
		    (const char *)m.peer.data);
		m.peer_urls = bytes_text(out->peer_url);
	}
	etcd__member__init(member);
	member->id = m.member_id;
	if (!m.nameless)
		member->name = proto_data(m.id);
	member->n_peer_urls = split_urls(m.peer_urls, out->peer_urls);
	member->peer_urls = out->peer_urls;
	member->n_client_urls = split_urls(m.client_urls.size > 0 ? m.client_urls : m.http, out->client_urls);
	member->client_urls = out->client_urls;
	member->is_learner = m.learner;
	return member;
}

static void put_etcd_members(struct unary_call *c, const struct status_node *s, const struct reached *reached)
{
	Etcd__MemberListResponse part = ETCD__MEMBER_LIST_RESPONSE__INIT;
	struct member_message message;
	struct status_listing m;
	Etcd__Member *member;

	unary_put_header(c, 0);
	part.n_members = 1;
	part.members = &member;
	for (struct reader r = reader_of(s->listings); r.left > 0 && status_listing_get(&r, &m);) {
		if (m.member_id == s->member_id && reached != NULL && is_of_no_use(m.http, reached))
			m.http = bytes_text(reached->url);
		member = make_etcd_member(&message, m);
		proto_pack(c->out, &part.base);
	}
}

void members_put_list(struct unary_call *c, const struct status_node *s)
{
	put_etcd_members(c, s, NULL);
}

void members_put_added(struct unary_call *c, const struct status_node *s, uint64_t member_id)
{
	Etcd__MemberAddResponse part = ETCD__MEMBER_ADD_RESPONSE__INIT;
	struct member_message message;
	struct status_listing m;
	Etcd__Member *member;

	unary_put_header(c, 0);
	/* It comes before the list, because the gateway may encode in parts, and then needs a field's items in a row. */
	for (struct reader r = reader_of(s->listings); r.left > 0 && status_listing_get(&r, &m);)
		if (m.member_id == member_id) {
			part.member = make_etcd_member(&message, m);
			proto_pack(c->out, &part.base);
		}
	part.member = NULL;
	part.n_members = 1;
	part.members = &member;
	for (struct reader r = reader_of(s->listings); r.left > 0 && status_listing_get(&r, &m);) {
		member = make_etcd_member(&message, m);
		proto_pack(c->out, &part.base);
	}
}

/* A node that is just being added knows only older members. kubeadm would conclude that it is no learner any more. */
static bool lists_itself(const struct status_node *s)
{
	struct status_listing m;

	for (struct reader r = reader_of(s->listings); r.left > 0 && status_listing_get(&r, &m);)
		if (m.member_id == s->member_id)
			return true;
	return false;
}

static enum grpc_code render_etcd_member_list(struct unary_call *c, const struct answer *a)
{
	struct member_listing *listing = c->state;

	if (listing->catches_up) {
		listing->catches_up = false;
		c->op->as_node = c->node->open_members;
		c->op->kind = REQUEST_STATUS;
		c->asks = true;
		return GRPC_OK;
	}
	/* Clients replace their endpoints with the list, so it must be neither empty nor frozen. */
	if (!lists_itself(&a->status) || a->status.role == ROLE_REMOVED)
		return etcd_fail_with(&c->op->why, GRPC_UNAVAILABLE,
		    "this node is no member of a cluster, so it does not know the members; ask a member");
	put_etcd_members(c, &a->status, listing->reached.url != NULL ? &listing->reached : NULL);
	return GRPC_OK;
}

const struct unary etcd_member_list = { &etcd__member_list_request__descriptor, parse_etcd_member_list,
	render_etcd_member_list, { ERR_OK } };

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
	struct status_listing m;

	if (s->leader != s->incarnation)
		return etcd_fail(&c->op->why, ETCD_NOT_LEADER);
	for (struct reader r = reader_of(s->listings); r.left > 0 && status_listing_get(&r, &m);)
		if (m.member_id == target && !m.learner) {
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
