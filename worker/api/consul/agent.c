#include <stdlib.h>

#include "common/addr.h"
#include "worker/api/consul/consul.h"
#include "worker/api/consul/json.h"
#include "worker/api/consul/query.h"
#include "worker/api/consul/reply.h"

/* What clients of the keys ask about the agent and the cluster. */

/* The version whose behaviour this dialect has. */
#define CONSUL_VERSION "1.7.3"

enum err consul_parse_status(const struct request *q, struct bytes rest, struct operation *op)
{
	struct consul_query query;
	enum err e = consul_take_query(q, op, &query);

	(void)rest;
	if (e != ERR_OK || (e = consul_take_read(op, &query)) != ERR_OK)
		return e;
	op->kind = REQUEST_STATUS;
	op->note.list = blob_new(bytes_text(op->datacenter));
	return consul_check_datacenter(op, &query);
}

void consul_render_leader(const struct answer *a, struct response *out)
{
	struct bytes address = bytes_text("");
	struct status_member m;

	for (struct reader r = reader_of(a->status.members); r.left > 0 && status_member_get(&r, &m);)
		if (m.incarnation == a->status.leader && a->status.leader != 0)
			address = m.peer;
	consul_put_string(&out->own, address);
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
