#include <inttypes.h>
#include <stdlib.h>

#include "common/net/addr.h"
#include "worker/api/consul/consul.h"
#include "worker/api/consul/decode.h"
#include "worker/api/consul/json.h"
#include "worker/api/consul/query.h"
#include "worker/api/consul/reply.h"

/* What clients of the keys ask about the agent and the cluster. */

/* The version whose behaviour this dialect has. */
#define CONSUL_VERSION "1.7.3"

enum err consul_parse_status(const struct request *q, struct bytes rest, struct operation *op)
{
	struct consul_query query;
	enum err e = consul_parse_query(q, op, &query);

	(void)rest;
	if (e != ERR_OK || (e = consul_parse_read_options(op, &query)) != ERR_OK)
		return e;
	op->kind = REQUEST_STATUS;
	op->note.list = blob_new(bytes_text(op->datacenter));
	return consul_check_datacenter(op, &query);
}

/* Returns empty bytes if there is no leader. The address is borrowed from the status. */
static struct bytes find_leaders_peer_address(const struct status_node *s)
{
	struct status_member m;

	for (struct reader r = reader_of(s->members); r.left > 0 && status_member_get(&r, &m);)
		if (m.incarnation == s->leader && s->leader != 0)
			return m.peer;
	return bytes_text("");
}

void consul_render_leader(const struct answer *a, struct response *out)
{
	consul_put_string(&out->own, find_leaders_peer_address(&a->status));
	consul_reply(a->note, 200, out);
}

void consul_render_peers(const struct answer *a, struct response *out)
{
	struct status_member m;

	buf_append_text(&out->own, "[");
	for (struct reader r = reader_of(a->status.members); r.left > 0 && status_member_get(&r, &m);) {
		if (m.voter == 0)
			continue;
		buf_append_text(&out->own, out->own.size > 1 ? "," : "");
		consul_put_string(&out->own, m.peer);
	}
	buf_append_text(&out->own, "]");
	consul_reply(a->note, 200, out);
}

static void put_own_member(struct buf *to, const struct status_node *s)
{
	struct addr peer;

	if (!addr_parse(s->peer, &peer))
		peer = (struct addr){ .port = "0" };
	buf_append_text(to, "{\"Name\":");
	consul_put_string(to, s->id);
	buf_append_text(to, ",\"Addr\":");
	consul_put_string(to, bytes_text(peer.host));
	buf_printf(to, ",\"Port\":%lu,\"Tags\":{},\"Status\":1}", strtoul(peer.port, NULL, 10));
}

/* All values are strings in Consul. */
static void put_agent_stats(struct buf *to, const struct status_node *s)
{
	const char *state = s->role == ROLE_LEADER      ? "Leader"
			    : s->role == ROLE_CANDIDATE ? "Candidate"
							: "Follower";

	buf_printf(to, "{\"consul\":{\"known_datacenters\":\"1\",\"leader\":\"%s\",\"leader_addr\":",
	    s->role == ROLE_LEADER ? "true" : "false");
	consul_put_string(to, find_leaders_peer_address(s));
	buf_printf(to,
	    ",\"server\":\"true\"},\"raft\":{\"applied_index\":\"%" PRIu64 "\",\"commit_index\":\"%" PRIu64
	    "\",\"last_log_index\":\"%" PRIu64 "\",\"state\":\"%s\",\"term\":\"%" PRIu64 "\"}}",
	    s->applied, s->commit, s->last, state, s->term);
}

void consul_render_self(const struct answer *a, struct response *out)
{
	const struct status_node *s = &a->status;
	struct buf *to = &out->own;

	buf_append_text(to, "{\"Config\":{\"Datacenter\":");
	consul_put_string(to, blob_bytes(a->note->list));
	buf_append_text(to, ",\"NodeName\":");
	consul_put_string(to, s->id);
	buf_printf(to, ",\"NodeID\":\"00000000-0000-0000-%04x-%012llx\"", (unsigned)(s->incarnation >> 48),
	    (unsigned long long)(s->incarnation & 0xffffffffffff));
	buf_append_text(
	    to, ",\"Revision\":\"\",\"Server\":true,\"Version\":\"" CONSUL_VERSION "\"},\"Member\":");
	put_own_member(to, s);
	buf_append_text(to, ",\"Stats\":");
	put_agent_stats(to, s);
	buf_append_text(to, ",\"Meta\":{\"holdfast-version\":");
	consul_put_string(to, bytes_text(a->about->version));
	buf_append_text(to, "}}");
	consul_reply(a->note, 200, out);
}

void consul_render_datacenters(const struct answer *a, struct response *out)
{
	buf_append_text(&out->own, "[");
	consul_put_string(&out->own, blob_bytes(a->note->list));
	buf_append_text(&out->own, "]");
	consul_reply(a->note, 200, out);
}

/* A health check asks once. A client that waits for changes wants service discovery, and must learn that there is none. */
enum err consul_parse_services(const struct request *q, struct bytes rest, struct operation *op)
{
	const enum err e = consul_parse_status(q, rest, op);

	if (e != ERR_OK || op->note.wait_index == 0)
		return e;
	return consul_refuse(
	    op, 501, "This is Holdfast, and not a Consul agent: it has no services to wait for.");
}

void consul_render_services(const struct answer *a, struct response *out)
{
	buf_append_text(&out->own, "{\"consul\":[]}");
	consul_read_headers(a, 1, out);
	consul_reply(a->note, 200, out);
}

/* --- PUT /v1/catalog/register --- */

static enum err check_registration(struct decoder *d, json_t *object)
{
	struct bytes node = { NULL, 0 }, datacenter = { NULL, 0 };

	decode_container(d, object, false, NULL, "structs.RegisterRequest");
	decode_string(d, object, "Node", &node);
	decode_string(d, object, "Datacenter", &datacenter);
	decode_tenant(d, object);
	if (d->error != ERR_OK)
		return d->error;
	if (json_object_size(decode_member(object, "Service")) > 0 ||
	    json_object_size(decode_member(object, "Check")) > 0 ||
	    json_array_size(decode_member(object, "Checks")) > 0)
		return consul_refuse(d->op, 501,
		    "Holdfast is a store for keys and has no catalog, so a registration cannot have a "
		    "service or a check");
	if (node.size == 0)
		return consul_refuse(d->op, 500, "Must provide node");
	return consul_check_datacenter(d->op, &(struct consul_query){ .values[CONSUL_DC] = datacenter });
}

/* Clients register a node so that their sessions may name it. Here a session may name any node, so nothing is stored. */
enum err consul_parse_register(const struct request *q, struct bytes rest, struct operation *op)
{
	struct decoder d = { .op = op, .failed = "Request decode failed", .fields = "RegisterRequest" };
	json_t *document;
	enum err e;

	if ((e = consul_parse_status(q, rest, op)) != ERR_OK ||
	    (e = consul_check_size(op, q->body.size, "kv_max_value_size")) != ERR_OK)
		return e;
	document = decode_body(&d, q->body);
	e = check_registration(&d, document);
	json_decref(document);
	return e;
}

void consul_render_register(const struct answer *a, struct response *out)
{
	consul_reply_bool(a->note, true, out);
}
