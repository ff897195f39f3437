#define _GNU_SOURCE
#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "common/conf/etcd_mode.h"
#include "common/net/addr_input.h"
#include "common/conf/conf_input.h"
#include "common/conf/conf_type.h"
#include "common/os/memory.h"
#include "common/os/processors.h"
#include "common/report/etcd_words.h"

/* Fills in options that depend on others or on the machine, and checks that the options fit together. */

#define HTTP_WORKERS_DEFAULT_MAX 8
#define MIB ((uint64_t)1024 * 1024)
#define CACHE_LEAST MIB
#define CACHE_SHARE 16
#define CACHE_DEFAULT_MIN (64 * MIB)
#define CACHE_DEFAULT_MAX (1024 * MIB)
#define BUDGET_LEAST (16 * MIB)
#define SORT_SHARE 4
#define SORT_DEFAULT_MAX (4096 * MIB)

static enum err set_and_free(
    struct conf *c, const char *section, const char *name, char *value, struct buf *why)
{
	enum err e = conf_set(c, section, name, value, why);

	free(value);
	return e;
}

static enum err fill_id(struct conf *c, struct buf *why)
{
	char host[65] = "";
	enum err e = ERR_OK;

	gethostname(host, sizeof(host) - 1);
	if (c->node_id[0] == '\0')
		e = conf_set(c, "node", "id", host, why);
	if (e == ERR_OK)
		conf_input_settle_place(c, host);
	return e;
}

/* systemd may pass several directories, separated by colons. Returns the first, or NULL; the caller frees it. */
static char *directory_in(const char *name)
{
	const char *given = getenv(name);

	return given == NULL || given[0] == '\0' ? NULL : strndup(given, strcspn(given, ":"));
}

static enum err fill_data(struct conf *c, struct buf *why)
{
	if (c->node_data[0] != '\0')
		return ERR_OK;
	return set_and_free(c, "node", "data", conf_data_path(c, c->node_id), why);
}

static enum err fill_run(struct conf *c, struct buf *why)
{
	char *given;

	if (c->node_run[0] != '\0')
		return ERR_OK;
	/* Inside the data directory, its lock also protects the run directory. */
	given = directory_in("RUNTIME_DIRECTORY");
	return set_and_free(c, "node", "run", given != NULL ? given : xasprintf("%s/run", c->node_data), why);
}

/* This node's address in the list of members, or NULL; the caller frees it. */
static char *listed_address(const struct conf *c)
{
	struct bytes list = bytes_text(c->cluster_members), id, address;

	while (addr_next_member(&list, &id, &address))
		if (bytes_equal(id, bytes_text(c->node_id)))
			return bytes_dup_text(address);
	return NULL;
}

/* Finds the first listener of this kind, and with this port unless that is NULL. */
static bool find_listener(
    const struct conf *c, enum endpoint_kind kind, const char *port, struct endpoint *out)
{
	struct bytes list = bytes_text(c->http_listen);

	while (endpoint_next(&list, out))
		if (out->kind == kind && (port == NULL || strcmp(out->addr.port, port) == 0))
			return true;
	return false;
}

/* TLS comes first, so that a redirect does not lead a client from TLS to plain text. */
static bool find_advertised(const struct conf *c, const char *port, struct endpoint *out)
{
	return find_listener(c, ENDPOINT_TLS, port, out) || find_listener(c, ENDPOINT_PLAIN, port, out);
}

static void add_listener_port(char **advertised, const char *port)
{
	char *host = *advertised;
	struct endpoint e;

	if (host[0] == '\0' || endpoint_parse(bytes_text(host), &e))
		return;
	*advertised = xasprintf("%s:%s", host, port);
	free(host);
}

static void fill_advertised_ports(struct conf *c)
{
	struct endpoint e;

	add_listener_port(&c->http_advertise, find_advertised(c, NULL, &e) ? e.addr.port : ADDR_HTTP_PORT);
	endpoint_parse(bytes_text(c->peer_listen), &e);
	add_listener_port(&c->peer_advertise, e.addr.port);
}

/* A machine may have no address yet when the node starts. Its peer address then says which one it will get. */
static char *reachable_http_address(const struct conf *c, const char *listens)
{
	char *found = addr_reachable(listens);
	struct addr http, peer;

	if (strcmp(found, listens) == 0 || !addr_parse(bytes_text(found), &http) ||
	    !addr_is_loopback(&http) || !addr_parse(bytes_text(c->peer_advertise), &peer) ||
	    peer.host[0] == '\0' || addr_is_loopback(&peer))
		return found;
	free(found);
	return xasprintf("%.*s:%s", (int)(strrchr(c->peer_advertise, ':') - c->peer_advertise),
	    c->peer_advertise, http.port);
}

/* Afterwards an address without a scheme is a plain one. A member of etcd needs none, because the others use its peer port. */
static enum err fill_http_advertise(struct conf *c, struct buf *why)
{
	struct endpoint given, listener;
	bool is_given = endpoint_parse(bytes_text(c->http_advertise), &given);
	char *listens, *address;
	enum err e;

	if (is_given && given.has_scheme)
		return ERR_OK;
	if (!(is_given && find_advertised(c, given.addr.port, &listener)) &&
	    !find_advertised(c, NULL, &listener))
		return is_given || etcd_mode_has(c, ETCD_MODE_ONLY_UNIX_SOCKETS)
			   ? ERR_OK
			   : conf_refuse(c, why, "http", "listen",
				 "other nodes cannot reach a Unix socket: add HOST:PORT, or set [http] "
				 "advertise");
	listens = bytes_dup_text(listener.bare);
	address = is_given ? xstrdup(c->http_advertise) : reachable_http_address(c, listens);
	e = set_and_free(c, "http", "advertise",
	    xasprintf("%s%s", listener.kind == ENDPOINT_TLS ? "https://" : "", address), why);
	if (!is_given)
		c->listener_url = xstrdup(c->http_advertise);
	free(address);
	free(listens);
	return e;
}

static enum err fill_addresses(struct conf *c, struct buf *why)
{
	enum err e = ERR_OK;

	if (c->peer_advertise[0] == '\0') {
		char *listed = listed_address(c);

		e = set_and_free(
		    c, "peer", "advertise", listed != NULL ? listed : addr_reachable(c->peer_listen), why);
	}
	return e == ERR_OK ? fill_http_advertise(c, why) : e;
}

static void fill_workers(struct conf *c)
{
	uint64_t cores = processors_count(), listed = 0;

	if (c->http_workers != 0)
		return;
	for (struct bytes list = bytes_text(c->node_cpus), one; addr_next(&list, &one);)
		listed++;
	if (listed > 0 && listed < cores)
		cores = listed;
	c->http_workers = cores < 4 ? 1 : cores / 2;
	if (c->http_workers > HTTP_WORKERS_DEFAULT_MAX)
		c->http_workers = HTTP_WORKERS_DEFAULT_MAX;
}

static uint64_t share_of_memory(void)
{
	return MIN(MAX(memory_bytes() / CACHE_SHARE, CACHE_DEFAULT_MIN), CACHE_DEFAULT_MAX);
}

static void fill_cache(struct conf *c)
{
	if (c->state_cache == 0)
		c->state_cache = share_of_memory();
}

static bool has_default(const struct conf *c, const char *section, const char *name)
{
	const struct conf_type *type;

	return conf_origin(c, conf_find(section, name, &type)) == NULL;
}

/* result_bytes alone once bounded the answers that wait for clients, so whoever has set it means those too. */
static void fill_memory_budget(struct conf *c)
{
	if (c->limits_memory != 0)
		return;
	if (c->limits_sort_memory == 0)
		c->limits_sort_memory = MIN(memory_bytes() / SORT_SHARE, SORT_DEFAULT_MAX);
	c->limits_memory = has_default(c, "limits", "result_bytes")
			       ? share_of_memory()
			       : MAX(4 * c->limits_result_bytes, 2 * BUDGET_LEAST);
}

/* A default yields to a limit that is set. Otherwise a version with larger defaults would refuse a working file. */
static void fit_default_sizes(struct conf *c)
{
	if (has_default(c, "limits", "value"))
		c->limits_value = MAX(c->limits_value, c->etcd_max_request_bytes);
	if (has_default(c, "http", "body_max"))
		c->http_body_max = MAX(c->http_body_max, 2 * c->limits_value);
	if (has_default(c, "http", "body_max") && c->http_body_max > c->limits_request_bytes / 2)
		c->http_body_max = c->limits_request_bytes / 2;
	if (has_default(c, "limits", "value") && c->limits_value > c->http_body_max)
		c->limits_value = c->http_body_max;
}

static bool is_named_twice(struct bytes list, struct bytes wanted)
{
	struct bytes id, address;
	unsigned times = 0;

	while (addr_next_member(&list, &id, &address))
		times += bytes_equal(id, wanted) || bytes_equal(address, wanted);
	return times > 1;
}

static enum err check_members(const struct conf *c, struct buf *why)
{
	struct bytes list = bytes_text(c->cluster_members), whole = list, id, address;
	char *own = listed_address(c);
	bool listed = own != NULL;

	free(own);
	if (whole.size > 0 && !listed)
		return conf_refuse(
		    c, why, "cluster", "members", "this node, %s, is not among them", c->node_id);
	while (addr_next_member(&list, &id, &address))
		if (is_named_twice(whole, id) || is_named_twice(whole, address))
			return conf_refuse(c, why, "cluster", "members", "%.*s=%.*s is listed twice",
			    (int)id.size, id.data, (int)address.size, address.data);
	return ERR_OK;
}

/* If the list has an outdated address of this node, the node would advertise it, and nobody would find the node. A
 * wildcard listener is not checked, because it may be behind a port mapping. */
static enum err check_own_entry(const struct conf *c, struct buf *why)
{
	char *own = listed_address(c);
	struct addr listed, listens;
	enum err e = ERR_OK;

	if (own != NULL && c->peer_advertise[0] == '\0' && addr_parse(bytes_text(own), &listed) &&
	    addr_parse(bytes_text(c->peer_listen), &listens) && listens.host[0] != '\0' &&
	    strcmp(listed.port, listens.port) != 0)
		e = conf_refuse(c, why, "cluster", "members",
		    "this node, %s, is listed at %s and [peer] listen is %s: correct the list, or set [peer] "
		    "advertise to the address at which the others reach it",
		    c->node_id, own, c->peer_listen);
	free(own);
	return e;
}

bool conf_is_node_id(const char *text)
{
	return text[0] != '\0' && text[strcspn(text, " =,;/")] == '\0';
}

/* A member of etcd's kind may have any name, because no list of [cluster] has to spell it. */
static enum err check_node_id(const struct conf *c, struct buf *why)
{
	const char *id = c->node_id;

	if (id[0] != '\0' && c->etcd_peer_urls[0] != '\0')
		return ERR_OK;
	if (strlen(id) > CONF_ID_BYTES_MAX)
		return conf_refuse(
		    c, why, "node", "id", "it must not be longer than %d bytes", CONF_ID_BYTES_MAX);
	if (conf_is_node_id(id))
		return ERR_OK;
	return conf_refuse(c, why, "node", "id",
	    "\"%s\" is not a valid name: it must not be empty or contain spaces or = , ; /", id);
}

static enum err check_advertised(const struct conf *c, struct buf *why)
{
	struct endpoint e;

	/* An address that is not set gets a host later. */
	if (endpoint_parse(bytes_text(c->http_advertise), &e) && e.addr.host[0] == '\0')
		return conf_refuse(c, why, "http", "advertise", "it needs a host that others can reach");
	if (endpoint_parse(bytes_text(c->peer_advertise), &e) && e.addr.host[0] == '\0')
		return conf_refuse(c, why, "peer", "advertise", "it needs a host that others can reach");
	return ERR_OK;
}

/* For example: PORT ([http] listen = :4001) */
static void put_listener(const struct conf *c, const char *section, const char *address, struct buf *to)
{
	const struct conf_type *type;
	const char *origin = conf_origin(c, conf_find(section, "listen", &type));

	if (origin != NULL && origin[0] == '-')
		buf_append_text(
		    to, etcd_words_printf("-%s ([%s] listen = %s)", origin + 1, section, address).text);
	else
		buf_append_text(to, etcd_words_printf("%s ([%s] listen = %s)",
					origin == NULL ? "the default" : origin, section, address)
					.text);
}

/* Would listening on `e` prevent listening on an endpoint of the list? In its own list, an address may stand once with TLS and
 * once without. */
static bool collides(const struct endpoint *e, struct bytes list, bool is_own_list)
{
	struct endpoint other;

	while (endpoint_next(&list, &other))
		if (bytes_equal(e->bare, other.bare)
			? !is_own_list || e->has_tls == other.has_tls
			: e->kind != ENDPOINT_UNIX && addr_overlap(&e->addr, &other.addr))
			return true;
	return false;
}

static enum err check_distinct(const struct conf *c, const char *section, const char *list, struct buf *why)
{
	struct endpoint e;

	for (struct bytes rest = bytes_text(list); endpoint_next(&rest, &e);)
		if (collides(&e, rest, true))
			return conf_refuse(c, why, section, "listen", "two of the listeners use %.*s",
			    (int)e.bare.size, e.bare.data);
	return ERR_OK;
}

struct listen_option {
	const char *section, *list, *users;
};

static enum err check_apart(
    const struct conf *c, const struct listen_option *a, const struct listen_option *b, struct buf *why)
{
	struct endpoint e;

	for (struct bytes rest = bytes_text(b->list); endpoint_next(&rest, &e);) {
		if (!collides(&e, bytes_text(a->list), false))
			continue;
		put_listener(c, a->section, a->list, why);
		buf_append_text(why, " and ");
		put_listener(c, b->section, b->list, why);
		buf_printf(why,
		    " are the same port on this machine: %s and %s need separate ports; change one of them",
		    a->users, b->users);
		return ERR_BAD_REQUEST;
	}
	return ERR_OK;
}

static enum err check_peer_addresses(const struct conf *c, struct buf *why)
{
	struct in6_addr ip;
	struct endpoint e;

	for (struct bytes list = bytes_text(c->etcd_more_peer_listen); endpoint_next(&list, &e);)
		if (e.kind == ENDPOINT_UNIX)
			return conf_refuse(
			    c, why, "etcd", "more_peer_listen", "nodes cannot use a Unix socket");
	if (c->peer_source[0] != '\0' && inet_pton(AF_INET, c->peer_source, &ip) != 1 &&
	    inet_pton(AF_INET6, c->peer_source, &ip) != 1)
		return conf_refuse(c, why, "peer", "source", "it must be an IP address, without a port");
	return ERR_OK;
}

static enum err check_listeners(const struct conf *c, struct buf *why)
{
	const struct listen_option http = { "http", c->http_listen, "HTTP clients" },
				   consul = { "consul", c->consul_listen, "Consul's clients" },
				   metrics = { "metrics", c->metrics_listen, "metrics" },
				   peer = { "peer", c->peer_listen, "the other nodes" };
	enum err e;

	if ((e = check_peer_addresses(c, why)) != ERR_OK ||
	    (e = check_distinct(c, "http", c->http_listen, why)) != ERR_OK ||
	    (e = check_distinct(c, "consul", c->consul_listen, why)) != ERR_OK ||
	    (e = check_apart(c, &http, &peer, why)) != ERR_OK ||
	    (e = check_apart(c, &http, &consul, why)) != ERR_OK ||
	    (e = check_apart(c, &consul, &peer, why)) != ERR_OK ||
	    (e = check_distinct(c, "metrics", c->metrics_listen, why)) != ERR_OK ||
	    (e = check_apart(c, &http, &metrics, why)) != ERR_OK ||
	    (e = check_apart(c, &consul, &metrics, why)) != ERR_OK ||
	    (e = check_apart(c, &metrics, &peer, why)) != ERR_OK)
		return e;
	if (endpoint_count(c->http_listen, false) + endpoint_count(c->consul_listen, false) +
		endpoint_count(c->metrics_listen, false) >
	    CONF_LISTENERS_MAX)
		return conf_refuse(c, why, c->consul_listen[0] != '\0' ? "consul" : "metrics", "listen",
		    "together with [http] listen it may have at most %d addresses", CONF_LISTENERS_MAX);
	return ERR_OK;
}

static enum err check_relations(const struct conf *c, struct buf *why)
{
	if (c->raft_election.ns < span_times(c->raft_heartbeat, 3).ns)
		return conf_refuse(
		    c, why, "raft", "election", "it must be at least three times [raft] heartbeat");
	if (c->cluster_join[0] != '\0' && c->cluster_new_cluster)
		return conf_refuse(c, why, "cluster", "join", "it can't be combined with new_cluster");
	if (c->etcd_peer_urls[0] != '\0' && (c->cluster_join[0] != '\0' || c->cluster_members[0] != '\0'))
		return conf_refuse(
		    c, why, "etcd", "peer_urls", "it can't be combined with [cluster] members or join");
	if (c->etcd_peer_urls[0] != '\0' && c->access_first_admin[0] != '\0')
		return conf_refuse(c, why, "access", "first_admin",
		    "it can't be used in a cluster formed with etcd's flags");
	if (c->access_first_admin[0] != '\0' &&
	    c->access_first_admin[strspn(c->access_first_admin, ", ")] == '\0')
		return conf_refuse(c, why, "access", "first_admin", "it names no admin");
	if (c->limits_value > c->http_body_max)
		return conf_refuse(c, why, "limits", "value", "it must not exceed [http] body_max");
	if (c->limits_request_bytes < 2 * c->http_body_max)
		return conf_refuse(
		    c, why, "limits", "request_bytes", "it must be at least twice [http] body_max");
	if (c->audit_journal && c->audit_file[0] != '\0')
		return conf_refuse(c, why, "audit", "journal", "it can't be combined with [audit] file");
	if (c->audit_required && !c->audit_journal && c->audit_file[0] == '\0')
		return conf_refuse(c, why, "audit", "required", "it needs [audit] file or journal");
	if (c->backup_directory[0] != '\0' && c->backup_directory[0] != '/')
		return conf_refuse(c, why, "backup", "directory", "it must be an absolute path");
	if (c->limits_memory < BUDGET_LEAST)
		return conf_refuse(c, why, "limits", "memory",
		    "it must be 0 or at least 16MiB, which is %zu bytes, but it is %zu bytes",
		    (size_t)BUDGET_LEAST, (size_t)c->limits_memory);
	if (c->state_cache < CACHE_LEAST)
		return conf_refuse(c, why, "state", "cache",
		    "it must be 0 or at least 1MiB, which is %zu bytes, but it is %zu bytes",
		    (size_t)CACHE_LEAST, (size_t)c->state_cache);
	return ERR_OK;
}

static bool is_file_set(const struct conf_file *f)
{
	return f->path[0] != '\0';
}

/* An option that would have no effect is a mistake too: the operator would believe in a protection that is not there. */
static enum err check_tls_options(const struct conf *c, struct buf *why)
{
	const bool listens =
		       endpoint_count(c->http_listen, true) + endpoint_count(c->metrics_listen, true) > 0,
		   consul = endpoint_count(c->consul_listen, true) > 0,
		   asks = c->http_tls_clients != CLIENTS_NO;
	const bool http = is_file_set(&c->http_tls_certificate), http_key = is_file_set(&c->http_tls_key);
	const bool client_ca = is_file_set(&c->http_tls_client_ca);
	const bool allows = c->http_tls_allowed_cn[0] != '\0' || c->http_tls_allowed_hostname[0] != '\0';
	const bool peer = is_file_set(&c->peer_tls_certificate), peer_key = is_file_set(&c->peer_tls_key);
	const bool peer_ca = is_file_set(&c->peer_tls_ca), names = c->peer_tls_names[0] != '\0';
	const bool peer_client = is_file_set(&c->peer_tls_client_certificate);
	const bool peer_policy = c->peer_tls_crl[0] != '\0' || c->peer_tls_allowed_cn[0] != '\0' ||
				 c->peer_tls_allowed_hostname[0] != '\0';
	const bool cluster = is_file_set(&c->cluster_tls_certificate),
		   cluster_key = is_file_set(&c->cluster_tls_key);
	const struct {
		const char *section, *name;
		bool wrong;
		const char *why;
	} rules[] = {
		{ "http", "listen", listens && !(http && http_key),
		    "tls:// needs [http] tls_certificate and tls_key" },
		{ "consul", "listen", consul && !(http && http_key),
		    "tls:// needs [http] tls_certificate and tls_key" },
		{ "http", "listen", !listens && !consul && (http || http_key || asks),
		    "TLS options are set, but no address begins with tls://" },
		{ "http", "tls_clients", asks && !client_ca, "it needs [http] tls_client_ca" },
		{ "http", "tls_client_ca", client_ca && !asks,
		    "it needs [http] tls_clients = ask or require" },
		{ "http", "tls_self_signed", c->http_tls_self_signed && !(http && http_key),
		    "it needs the names of two files in [http] tls_certificate and tls_key" },
		{ "http", "tls_crl", c->http_tls_crl[0] != '\0' && !asks,
		    "it needs [http] tls_clients = ask or require" },
		{ "http", "tls_clients", allows && c->http_tls_clients != CLIENTS_REQUIRE,
		    "it must be require, because [http] tls_allowed_cn or tls_allowed_hostname is set" },
		{ "peer", "secret_file", is_file_set(&c->peer_secret_file) && peer,
		    "it can't be combined with [peer] tls_certificate" },
		{ "peer", "tls_certificate", peer && !(peer_key && (peer_ca || c->peer_tls_by_address)),
		    "it needs [peer] tls_key and tls_ca" },
		{ "peer", "tls_certificate",
		    !peer && (peer_key || peer_ca || names || peer_client || peer_policy ||
				 c->peer_tls_anonymous_callers),
		    "it is missing, and the other tls_ options of [peer] need it" },
		{ "peer", "tls_client_certificate", peer_client != is_file_set(&c->peer_tls_client_key),
		    "set it together with [peer] tls_client_key" },
		{ "peer", "tls_anonymous_callers", c->peer_tls_anonymous_callers && (peer_ca || peer_policy),
		    "it can't be combined with options that check the certificates of connecting peers" },
		{ "peer", "tls_self_signed", c->peer_tls_self_signed && !c->peer_tls_anonymous_callers,
		    "it provides no authentication, so it needs [peer] tls_anonymous_callers" },
		{ "peer", "protect", c->peer_protect != PROTECT_AUTO && !conf_has_peer_tls(c),
		    "it needs [peer] secret_file or tls_certificate" },
		{ "cluster", "join",
		    c->cluster_join[0] != '\0' && c->cluster_members[0] == '\0' && peer && !names &&
			!c->peer_tls_by_address,
		    "a node that joins does not know the members' names yet: set [peer] tls_names" },
		{ "cluster", "tls_certificate", cluster != cluster_key,
		    "set it together with [cluster] tls_key" },
	};

	for (size_t i = 0; i < countof(rules); i++)
		if (rules[i].wrong)
			return conf_refuse(
			    c, why, rules[i].section, rules[i].name, "%s", etcd_words_of(rules[i].why).text);
	return ERR_OK;
}

static bool is_peer_port_local(const struct conf *c)
{
	struct endpoint e;
	struct addr a;

	for (struct bytes list = bytes_text(c->etcd_more_peer_listen); endpoint_next(&list, &e);)
		if (!addr_is_loopback(&e.addr))
			return false;
	return addr_parse(bytes_text(c->peer_listen), &a) && addr_is_loopback(&a);
}

const char *conf_exposure(const struct conf *c)
{
	if (c->peer_protect == PROTECT_OFFER)
		return "the peer port is not protected yet: [peer] protect is offer, which does not stop an "
		       "active attacker; set it to require once all nodes use TLS";
	if (is_peer_port_local(c))
		return NULL;
	if (conf_is_peer_listen_plain(c) ||
	    (conf_follows_peer_schemes(c) && strstr(c->etcd_peer_urls, "http://") != NULL))
		return "the peer port is not protected yet: it has an http:// URL, which does not stop an "
		       "active attacker; give all members only https:// peer URLs";
	if (c->peer_tls_anonymous_callers)
		return "the peer port is not protected: it is encrypted, but anyone who can reach it can "
		       "read and change all data; give all members certificates from a CA, and name that CA "
		       "in [peer] tls_ca";
	if (is_file_set(&c->peer_tls_certificate) && !is_file_set(&c->peer_tls_ca) &&
	    c->peer_tls_allowed_cn[0] == '\0' && c->peer_tls_allowed_hostname[0] == '\0')
		return "the peer port is not protected: it accepts certificates from any CA that the system "
		       "trusts; name the members' own CA in [peer] tls_ca";
	if (conf_has_peer_tls(c))
		return NULL;
	return "the peer port is not protected: anyone who can reach it can read and change all data, and "
	       "remove members; set [peer] secret_file";
}

enum err conf_complete(struct conf *c, struct buf *why)
{
	enum err e;

	fill_advertised_ports(c);
	if ((e = fill_id(c, why)) != ERR_OK || (e = conf_input_settle_id(c, why)) != ERR_OK ||
	    (e = check_node_id(c, why)) != ERR_OK)
		return e;
	if ((e = fill_data(c, why)) != ERR_OK || (e = fill_run(c, why)) != ERR_OK)
		return e;
	if ((e = check_members(c, why)) != ERR_OK || (e = check_own_entry(c, why)) != ERR_OK ||
	    (e = check_advertised(c, why)) != ERR_OK || (e = fill_addresses(c, why)) != ERR_OK)
		return e;
	fill_workers(c);
	fill_cache(c);
	fill_memory_budget(c);
	fit_default_sizes(c);
	if ((e = check_listeners(c, why)) != ERR_OK || (e = check_tls_options(c, why)) != ERR_OK)
		return e;
	return check_relations(c, why);
}
