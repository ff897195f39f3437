#define _GNU_SOURCE /* strcasestr */
#include "worker/check/probe.h"

#include <errno.h>
#include <netdb.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "worker/check/sockets.h"
#include "worker/consensus/peers/roster.h"
#include "worker/peer/frame.h"
#include "worker/tls/tls_call.h"

#define ANSWER_BYTES_MOST ((size_t)1 << 20)
#define HEAD_END "\r\n\r\n"
#define CLUSTER_HEADER "\r\nX-Etcd-Cluster-ID:"
#define LENGTH_HEADER "\r\nContent-Length:"
#define TLS_ALERT 0x15
#define SKIP_FLAG "--peer-skip-client-san-verification"

struct probe {
	const struct probe_plan *plan;
	struct probe_result *result;
	struct endpoint endpoint;
	char *address;
	struct tls *tls; /* this node's; or NULL */
	struct address to, from;
};

/* Returns false. */
__attribute__((format(printf, 3, 4))) static bool fail_probe(
    const struct probe *p, enum probe_outcome outcome, const char *format, ...)
{
	va_list ap;

	va_start(ap, format);
	vsnprintf(p->result->why, sizeof(p->result->why), format, ap);
	va_end(ap);
	p->result->outcome = outcome;
	return false;
}

/* --- certificates --- */

/* Asks the rule of a node. The other member is taken to have the same flags as this one. */
static bool is_certificate_welcome(const struct probe *p, struct x509_st *certificate, bool is_dialed)
{
	char from[ADDRESS_TEXT_BYTES];
	const char *dialed = is_dialed ? p->address : NULL;
	const struct peer_evidence e = { dialed, true, certificate,
		address_text(&p->from.storage, p->from.size, from), dialed, false };

	return roster_identify(p->plan->conf, p->plan->members, &(struct peer_hello){ 0 }, &e) !=
	       HELLO_UNNAMED;
}

static bool judge_dialed_certificate(const struct probe *p, struct x509_st *certificate)
{
	return is_certificate_welcome(p, certificate, true) ||
	       fail_probe(p, PROBE_UNFIT, "its certificate does not name %s; issue one that does",
		   p->endpoint.addr.host);
}

/* Both programs resolve the host names of a caller's certificate, and match wildcards with the names of its address. */
static bool may_pass_by_resolver(const struct probe *p, struct x509_st *certificate)
{
	struct buf hosts = { 0 };
	bool may_pass = false;

	tls_call_list_hosts(certificate, &hosts);
	for (struct bytes rest = buf_bytes(&hosts), host; !may_pass && addr_next(&rest, &host);) {
		char *name = bytes_dup_text(host);

		may_pass = sockets_is_name_of(name, &p->from);
		free(name);
	}
	buf_free(&hosts);
	return may_pass;
}

/* For a member that runs Holdfast already. One that runs etcd shows by its answer that it takes the call, and so will Holdfast. */
static bool judge_own_certificate(const struct probe *p)
{
	struct x509_st *own = tls_call_own_certificate(p->tls, true);
	char from[NI_MAXHOST];

	if (p->plan->is_own || is_certificate_welcome(p, own, false) || may_pass_by_resolver(p, own))
		return true;
	return fail_probe(p, PROBE_UNFIT,
	    "connections come from %s, and --peer-cert-file names neither that address nor the host of a "
	    "member; add the address to the certificate, or give all members " SKIP_FLAG,
	    sockets_host_of(&p->from, from));
}

/* --- the call --- */

/* etcd may take five seconds to close a connection, so that is awaited only for a body without a length. */
static bool has_answer_ended(struct buf *answer, bool is_whole)
{
	const char *text = buf_text(answer), *end = strstr(text, HEAD_END);
	const char *length = strcasestr(text, LENGTH_HEADER);

	return end != NULL && (!is_whole || (length != NULL && length < end &&
						strlen(end + strlen(HEAD_END)) >=
						    strtoull(length + strlen(LENGTH_HEADER), NULL, 10)));
}

/* Appends the head of the answer, and with `is_whole` also its body. HTTP/1.0 has no chunks. */
static void request_of_etcd(const struct probe *p, int fd, struct tls_call *tls, const char *path,
    const char *body, bool is_whole, struct buf *answer)
{
	char *request =
	    xasprintf("GET %s HTTP/1.%d\r\nHost: %s\r\nConnection: close\r\nContent-Length: %zu\r\n\r\n%s",
		path, !is_whole, p->address, strlen(body), body);
	char piece[4096];

	/* If that fails, the far end may still have sent its reason. */
	if (tls != NULL)
		tls_call_send(tls, bytes_text(request));
	else
		send(fd, request, strlen(request), MSG_NOSIGNAL);
	while (answer->size < ANSWER_BYTES_MOST && !has_answer_ended(answer, is_whole)) {
		const ssize_t n = tls != NULL ? tls_call_receive(tls, piece, sizeof(piece))
					      : recv(fd, piece, sizeof(piece), 0);

		if (n <= 0)
			break;
		buf_append(answer, bytes_of(piece, (size_t)n));
	}
	free(request);
}

/* Holdfast answers with its magic if a call begins with the wrong one of TLS and plain text. A listener that takes both answers an
 * empty record with an alert. */
static bool is_holdfast_there(const struct probe *p, bool with_tls)
{
	static const char tls_record[FRAME_MAGIC_BYTES] = { 0x16, 3, 1 };
	const int fd = sockets_connect(p->plan->conf, &p->to, NULL);
	char magic[FRAME_MAGIC_BYTES] = { 0 };
	const bool is_there =
	    fd != -1 && send(fd, with_tls ? FRAME_MAGIC : tls_record, FRAME_MAGIC_BYTES, MSG_NOSIGNAL) > 0 &&
	    recv(fd, magic, sizeof(magic), MSG_WAITALL) > 0 &&
	    ((!with_tls && magic[0] == TLS_ALERT) ||
		memcmp(magic, with_tls ? FRAME_MAGIC_TLS : FRAME_MAGIC, sizeof(magic)) == 0);

	if (fd != -1)
		close(fd);
	return is_there;
}

/* `tls` is NULL for a call in plain text. */
static bool judge_answer(const struct probe *p, const char *answer, const struct tls_call *tls)
{
	const bool with_tls = tls != NULL;
	const char *cluster = strcasestr(answer, CLUSTER_HEADER);

	if (answer[0] == '\0' && with_tls && (p->plan->is_own || p->plan->is_dialed_in_plain))
		return true;
	if (answer[0] == '\0' && !(with_tls && tls_call_is_refused(tls)) && is_holdfast_there(p, with_tls))
		return true;
	if (!with_tls && strncmp(answer, FRAME_MAGIC_TLS, FRAME_MAGIC_BYTES) == 0)
		return p->tls != NULL || p->plan->is_dialed_in_plain ||
		       fail_probe(p, PROBE_UNFIT, "it accepts only TLS; give this member --peer-cert-file");
	if (answer[0] == '\0' && with_tls)
		return judge_own_certificate(p) &&
		       fail_probe(p, PROBE_UNFIT,
			   "it closes the connection after the handshake; it must trust the CA of this "
			   "member's certificate, allow its names, and not have it on --peer-crl-file. "
			   "Behind NAT, give it " SKIP_FLAG);
	if (answer[0] == '\0')
		return fail_probe(p, PROBE_SILENT, "it closes the connection without a response");
	if (cluster == NULL)
		return fail_probe(p, PROBE_UNFIT, "that address is not an etcd peer port");
	if (strtoull(cluster + strlen(CLUSTER_HEADER), NULL, 16) != p->plan->cluster_id)
		return fail_probe(p, PROBE_UNFIT, "a member of another cluster answers there");
	if (strcasestr(answer, "\r\nServer:") != NULL || strcasestr(answer, "\r\nVia:") != NULL)
		return fail_probe(p, PROBE_UNFIT,
		    "an HTTP proxy answers there; make it pass plain TCP, because Holdfast's peer protocol "
		    "is not HTTP");
	return true;
}

static bool call_address(struct probe *p)
{
	const bool with_tls = p->endpoint.kind == ENDPOINT_TLS;
	const int fd = sockets_connect(p->plan->conf, &p->to, &p->from);
	char problem[TLS_REASON_BYTES] = "";
	struct buf answer = { 0 };
	struct tls_call *tls = NULL;
	bool is_good = false;

	if (fd == -1)
		return fail_probe(p, PROBE_SILENT, "%s", strerror(errno));
	if (with_tls &&
	    (p->tls == NULL || (tls = tls_call_open(p->tls, fd, &p->endpoint.addr, problem)) == NULL)) {
		is_good = p->plan->is_dialed_in_plain || fail_probe(p, PROBE_UNFIT, "%s", problem);
	} else if (!with_tls || judge_dialed_certificate(p, tls_call_certificate(tls))) {
		request_of_etcd(p, fd, tls, "/members", "", false, &answer);
		is_good = judge_answer(p, buf_text(&answer), tls);
	}
	buf_free(&answer);
	if (tls != NULL)
		tls_call_close(tls);
	close(fd);
	return is_good;
}

/* --- the URL --- */

static bool judge_scheme(const struct probe *p)
{
	if (p->endpoint.kind == ENDPOINT_TLS && p->tls == NULL && !p->plan->is_dialed_in_plain)
		return fail_probe(p, PROBE_UNFIT,
		    "this member would not use TLS; give it --peer-cert-file or --peer-auto-tls");
	if (p->endpoint.kind == ENDPOINT_PLAIN && p->tls != NULL && !conf_follows_peer_schemes(p->plan->conf))
		return fail_probe(p, PROBE_UNFIT,
		    "this member would speak only TLS there; give all members an https:// peer URL");
	return p->endpoint.kind == ENDPOINT_PLAIN || !p->plan->is_own ||
	       judge_dialed_certificate(p, tls_call_own_certificate(p->tls, false));
}

static bool call_addresses(struct probe *p, const struct addresses *found)
{
	bool is_good = false;

	for (size_t i = 0; i < found->count; i++) {
		p->result->is_local |= sockets_is_local(&found->list[i]);
		p->result->is_listened_on |= sockets_is_listened_on(p->plan->conf, &found->list[i]);
	}
	if (p->result->is_listened_on)
		return p->plan->is_own ||
		       fail_probe(p, PROBE_UNFIT, "from here, that address leads to this member itself");
	for (size_t i = 0; i < found->count && !is_good && p->result->outcome == PROBE_SILENT; i++) {
		p->to = found->list[i];
		is_good = call_address(p);
	}
	return is_good;
}

void probe_url(const struct probe_plan *plan, struct probe_result *out)
{
	struct probe p = { .plan = plan, .result = out, .tls = tls_for_peers(plan->conf) };
	struct addresses found;

	fail_probe(&p, PROBE_SILENT, "no response in time");
	if (!endpoint_parse_url(plan->url, &p.endpoint)) {
		fail_probe(&p, PROBE_UNFIT, "Holdfast supports only http:// and https://");
	} else {
		p.address = bytes_dup_text(p.endpoint.bare);
		if (!sockets_resolve(&p.endpoint.addr, &found))
			fail_probe(&p, PROBE_SILENT, "its host does not resolve");
		else if (judge_scheme(&p) && call_addresses(&p, &found))
			out->outcome = PROBE_GOOD;
	}
	free(p.address);
	tls_unref(p.tls);
}

static bool get_from_address(const struct probe *p, const char *path, const char *body, struct buf *out)
{
	const int fd = sockets_connect(p->plan->conf, &p->to, NULL);
	const bool with_tls = p->endpoint.kind == ENDPOINT_TLS;
	char problem[TLS_REASON_BYTES];
	struct tls_call *tls = fd != -1 && with_tls && p->tls != NULL
				   ? tls_call_open(p->tls, fd, &p->endpoint.addr, problem)
				   : NULL;
	struct buf answer = { 0 };
	const char *end;

	if (fd != -1 && with_tls == (tls != NULL))
		request_of_etcd(p, fd, tls, path, body, true, &answer);
	if ((end = strstr(buf_text(&answer), HEAD_END)) != NULL)
		buf_append_text(out, end + strlen(HEAD_END));
	if (tls != NULL)
		tls_call_close(tls);
	if (fd != -1)
		close(fd);
	buf_free(&answer);
	return end != NULL;
}

bool probe_get(const struct probe_plan *plan, const char *path, const char *body, struct buf *out)
{
	struct probe p = { .plan = plan, .tls = tls_for_peers(plan->conf) };
	struct addresses found;
	bool has_answer = false;

	if (endpoint_parse_url(plan->url, &p.endpoint) && sockets_resolve(&p.endpoint.addr, &found)) {
		p.address = bytes_dup_text(p.endpoint.bare);
		for (size_t i = 0; i < found.count && !has_answer; i++) {
			p.to = found.list[i];
			has_answer = get_from_address(&p, path, body, out);
		}
	}
	free(p.address);
	tls_unref(p.tls);
	return has_answer;
}

bool probe_own_listener(const struct conf *c)
{
	struct addresses found;
	struct addr a;
	int fd = -1;

	if (addr_parse(bytes_text(c->peer_listen), &a) && sockets_resolve(&a, &found))
		for (size_t i = 0; i < found.count && fd == -1; i++)
			fd = sockets_connect(c, &found.list[i], NULL);
	return fd != -1 && close(fd) == 0;
}
