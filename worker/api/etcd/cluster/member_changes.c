#include <stdlib.h>

#include "common/ipc/member.h"
#include "common/net/addr.h"
#include "worker/api/etcd/cluster/members.h"
#include "worker/api/etcd/served.h"

/* MemberAdd, MemberUpdate, MemberPromote and MemberRemove. The leader judges them (worker/replica/members/listed_changes.h). */

static enum grpc_code ask_for_change(struct unary_call *c, const struct member_change *change)
{
	if (change->member_id == 0)
		return etcd_fail(&c->op->why, ETCD_NO_MEMBER);
	c->op->kind = REQUEST_CHANGE;
	member_change_put(&c->op->txn, change);
	c->asks = true;
	return GRPC_OK;
}

static enum grpc_code ask_with_urls(
    struct unary_call *c, struct member_change change, const ProtobufCBinaryData *urls, size_t count)
{
	struct buf joined = { 0 };
	bool valid = count > 0;
	enum grpc_code code;

	for (size_t i = 0; valid && i < count; i++) {
		struct bytes url = bytes_of(urls[i].data, urls[i].len);
		struct endpoint e = { 0 };

		buf_append_text(&joined, i > 0 ? "," : "");
		buf_append(&joined, url);
		valid = joined.size <= MEMBER_URLS_BYTES_MAX && endpoint_parse_url(url, &e);
		if (i == 0)
			change.peer = e.bare;
	}
	change.peer_urls = buf_bytes(&joined);
	code = valid ? ask_for_change(c, &change) : etcd_fail(&c->op->why, ETCD_BAD_URLS);
	buf_free(&joined);
	return code;
}

/* --- MemberAdd: the id is chosen here, so that a second leader recognizes the request --- */

static enum grpc_code parse_etcd_member_add(struct unary_call *c, const void *request)
{
	const Etcd__MemberAddRequest *q = request;
	uint64_t *id = xmalloc(sizeof(*id));

	*id = c->op->random >> 1 | 1;
	c->state = id;
	c->free_state = free;
	return ask_with_urls(c,
	    (struct member_change){ .kind = MEMBER_RESERVE, .learner = q->is_learner != 0, .member_id = *id },
	    q->peer_urls, q->n_peer_urls);
}

static enum grpc_code render_etcd_member_add(struct unary_call *c, const struct answer *a)
{
	if (a->error != ERR_OK)
		return etcd_fail_with(&c->op->why, GRPC_FAILED_PRECONDITION, "%.*s", (int)a->text.size,
		    (const char *)a->text.data);
	members_put_added(c, &a->status, *(const uint64_t *)c->state);
	return GRPC_OK;
}

const struct unary etcd_member_add = { &etcd__member_add_request__descriptor, parse_etcd_member_add,
	render_etcd_member_add, { ERR_TOO_LARGE } };

/* --- MemberUpdate and MemberPromote --- */

static enum grpc_code parse_etcd_member_update(struct unary_call *c, const void *request)
{
	const Etcd__MemberUpdateRequest *q = request;

	return ask_with_urls(c, (struct member_change){ .kind = MEMBER_UPDATE, .member_id = q->id },
	    q->peer_urls, q->n_peer_urls);
}

static enum grpc_code parse_etcd_member_promote(struct unary_call *c, const void *request)
{
	const Etcd__MemberPromoteRequest *q = request;

	return ask_for_change(c, &(struct member_change){ .kind = MEMBER_PROMOTE, .member_id = q->id });
}

static enum grpc_code render_changed_members(struct unary_call *c, const struct answer *a)
{
	if (a->error != ERR_OK)
		return etcd_fail(&c->op->why, ETCD_NO_MEMBER);
	members_put_list(c, &a->status);
	return GRPC_OK;
}

const struct unary etcd_member_update = { &etcd__member_update_request__descriptor, parse_etcd_member_update,
	render_changed_members, { ERR_NOT_FOUND } };
const struct unary etcd_member_promote = { &etcd__member_promote_request__descriptor,
	parse_etcd_member_promote, render_changed_members, { ERR_NOT_FOUND } };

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
	members_ask_to_catch_up(c);
	return GRPC_OK;
}

static enum grpc_code ask_for_removal(struct unary_call *c, const struct status_node *s, uint64_t id)
{
	struct bytes name = { 0 };
	struct status_listing m;

	for (struct reader r = reader_of(s->listings); r.left > 0 && status_listing_get(&r, &m);)
		if (m.member_id == id)
			name = m.id;
	/* A change names its member by name, so it would also remove another member of that name. */
	for (struct reader r = reader_of(s->listings); r.left > 0 && status_listing_get(&r, &m);)
		if (m.member_id != id && bytes_equal(m.id, name))
			return etcd_fail_with(&c->op->why, GRPC_FAILED_PRECONDITION,
			    "%.*s is being replaced by a node with the same name; wait until that is a "
			    "voter, or "
			    "remove both with holdfastctl remove",
			    (int)name.size, (const char *)name.data);
	if (name.size == 0)
		return etcd_fail(&c->op->why, ETCD_NO_MEMBER);
	return ask_for_change(
	    c, &(struct member_change){ .kind = MEMBER_REMOVE, .id = name, .member_id = id });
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
		members_put_list(c, &a->status);
	}
	return GRPC_OK;
}

const struct unary etcd_member_remove = { &etcd__member_remove_request__descriptor, parse_etcd_member_remove,
	render_etcd_member_remove, { ERR_NOT_FOUND, ERR_CONFLICT } };
