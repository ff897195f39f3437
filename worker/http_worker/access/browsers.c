#include "worker/http_worker/access/browsers.h"

#include "common/conf/etcd_mode.h"
#include "common/net/addr.h"
#include "worker/http/message/origin.h"
#include "worker/http_worker/role.h"

void browsers_share(const struct conf *conf, const struct request *q, struct buf *head)
{
	const struct bytes *origin = origin_trusted(q, conf->http_origins);

	if (origin == NULL)
		return;
	buf_append_text(head, "Access-Control-Allow-Origin: ");
	buf_append(head, *origin);
	buf_append_text(head, "\r\nAccess-Control-Expose-Headers: *\r\n");
}

bool browsers_preflight(const struct conf *conf, const struct request *q, struct response *out)
{
	if (q->method != METHOD_OTHER || request_header(q, "access-control-request-method") == NULL ||
	    origin_trusted(q, conf->http_origins) == NULL)
		return false;
	response_clear(out);
	out->status = 200;
	response_header(out, "Access-Control-Allow-Methods", "GET, HEAD, PUT, POST, DELETE");
	response_header(out, "Access-Control-Allow-Headers", "Authorization, *");
	response_header(out, "Access-Control-Max-Age", "600");
	return true;
}

bool browsers_refuse_host(const struct conf *conf, const struct exchange *x, const struct match *m,
    const struct request *q, struct response *out)
{
	if (x->tls || m->dialect == x->service->grpc || x->service == &http_services[LISTENER_METRICS] ||
	    origin_is_host_listed(q, conf->http_hosts))
		return false;
	response_clear(out);
	out->status = 421;
	response_header(out, "Content-Type", "text/plain; charset=utf-8");
	buf_printf(&out->own,
	    "this node does not answer to the name in the Host header; use TLS, or add the name to %s\n",
	    etcd_mode_has(conf, ETCD_MODE_HOST_WHITELIST_NAME) ? "--host-whitelist" : "[http] hosts");
	response_own_body(out);
	return true;
}

static bool listens_on_loopback(const char *listeners)
{
	struct endpoint e;

	for (struct bytes list = bytes_text(listeners); endpoint_next(&list, &e);)
		if (e.kind == ENDPOINT_PLAIN && addr_is_loopback(&e.addr))
			return true;
	return false;
}

/* Other listeners have names that this node cannot know. With TLS the browser checks the name. No page can send a header
 * that begins with "Sec-" (Fetch Standard, "forbidden request-header"). */
static bool may_be_rebound(const struct conf *conf, const struct exchange *x, const struct request *q)
{
	struct bytes name = origin_public_host(q);
	/* A socket of systemd for Consul's clients may be in no option. */
	bool is_own = x->service == &http_services[LISTENER_CONSUL] && *conf->consul_listen != '\0';

	/* With a list of names, no other name gets this far. */
	return name.size > 0 && strchr(conf->http_hosts, '*') != NULL &&
	       request_header(q, "sec-holdfast-client") == NULL &&
	       !origin_has_host(conf->http_advertise, name) && !origin_has_host(conf->http_origins, name) &&
	       listens_on_loopback(is_own ? conf->consul_listen : conf->http_listen) &&
	       exchange_is_plain_loopback(x);
}

static inline bool says_prefetch(const struct request *q, const char *name)
{
	const struct bytes *purpose = request_header(q, name);

	return purpose != NULL && bytes_begins(*purpose, bytes_text("prefetch"));
}

/* A browser makes such a request by itself, for a page that nobody has opened yet. A page's policy does not stop them all. */
static bool is_prefetch(const struct request *q)
{
	return says_prefetch(q, "sec-purpose") || says_prefetch(q, "purpose") || says_prefetch(q, "x-moz");
}

enum err browsers_check(
    const struct conf *conf, const struct exchange *x, const struct request *q, struct operation *op)
{
	/* Some dialects write by GET, and a renewal is a POST that counts as a read. */
	if (!op->note.write && (q->method == METHOD_GET || q->method == METHOD_HEAD))
		return ERR_OK;
	if (is_prefetch(q))
		return operation_refuse(op, ERR_CROSS_SITE, "a prefetch may change nothing");
	op->note.foreign_host = may_be_rebound(conf, x, q);
	return origin_is_foreign(q, conf->http_origins) ? ERR_CROSS_SITE : ERR_OK;
}
