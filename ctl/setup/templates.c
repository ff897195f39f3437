#include "ctl/setup/templates.h"

#include "common/text/ini_file.h"
#include "ctl/setup/backup_plan.h"
#include "ctl/setup/node_lists.h"

#define NODE_PAIR "tls_certificate = $CONF_DIR/node.crt\ntls_key = $CONF_DIR/node.key\n"

/* clang-format off */
#define NODE_TEMPLATE \
	"# A node of Holdfast; see holdfast.conf(5). $CONF_DIR is the folder of this file.\n" \
	"# holdfastctl install replaces the installed copy, so put a machine's own options into conf.d/NAME.conf.\n" \
	"\n" \
	"[node]\n" \
	"id = %.*s\n" \
	"%s" \
	"\n" \
	"[http]\n" \
	"listen = tls://%s\n" \
	"advertise = https://%s\n" \
	"dialects = etcd\n" \
	NODE_PAIR \
	"tls_clients = ask\n" \
	"tls_client_ca = $CONF_DIR/all-ca.crt\n" \
	"\n" \
	"[peer]\n" \
	"listen = %s\n" \
	"advertise = %s\n" \
	NODE_PAIR \
	"# This CA signs only nodes, so any of its certificates may connect.\n" \
	"tls_ca = $CONF_DIR/ca.crt\n" \
	"tls_names = *\n" \
	"\n" \
	"[access]\n" \
	"first_admin = " KIT_NODE_URI ", " KIT_ADMIN_URI "\n" \
	"\n" \
	"[cluster]\n" \
	NODE_PAIR \
	"tls_ca = $CONF_DIR/ca.crt\n" \
	LIST_MARK "join =\n"

#define CLIENT_TEMPLATE \
	"# For holdfastctl --config, or HOLDFAST_CONFIG. $CONF_DIR is the folder of this file.\n" \
	"tls_ca = $CONF_DIR/ca.crt\n" \
	"tls_certificate = $CONF_DIR/%s\n" \
	"tls_key = $CONF_DIR/%s\n" \
	LIST_MARK "endpoints =\n"

static const char prometheus_template[] =
	"# Prometheus finds the four files beside its own configuration file, and must be able to read them.\n"
	"rule_files: [\"alerts*.yml\"]\n"
	"scrape_configs:\n"
	"  - job_name: holdfast\n"
	"    scrape_interval: 15s\n"
	"    scheme: https\n"
	"    tls_config:\n"
	"      ca_file: ca.crt\n"
	"      cert_file: client.crt\n"
	"      key_file: client.key\n"
	"    static_configs:\n"
	"      " LIST_MARK "      - targets:\n";
/* clang-format on */

static const uint8_t alerts[] = {
#embed "etc/monitoring/alerts.yml"
};

/* The list grows with the cluster. Otherwise the first nodes could found a second cluster while a later one has the data. */
static void put_founding_members(const struct kit *k, struct buf *to)
{
	buf_append_text(to,
	    "# These nodes found a cluster only if all of them run, and none has one.\n" LIST_MARK
	    "members =\n");
	if (k->node_count > 1)
		buf_append_text(to, "bootstrap = yes\n");
}

/* A name may resolve to 127.0.1.1 on its own machine, and an address may be that of a NAT. So a node listens on all addresses,
 * unless it shares this machine with the others. */
static void put_node_conf(const struct holder *h, struct buf *to)
{
	const char *listens = addr_is_loopback(&h->peer) ? h->name : "";
	SCOPED_BUF site = { 0 };

	if (h->zone != NULL) {
		buf_append_text(&site, "zone = ");
		ini_file_put_value(&site, h->zone);
		buf_append_text(&site, "\n");
	}
	if (h->priority != NULL)
		buf_printf(&site, "\n[raft]\npriority = %s\n", h->priority);
	buf_printf(to, NODE_TEMPLATE, CONF_ID_BYTES_MAX, h->name, buf_text(&site),
	    hosts_add_port(listens, h->http.port).text, hosts_add_port(h->name, h->http.port).text,
	    hosts_add_port(listens, h->peer.port).text, hosts_add_port(h->name, h->peer.port).text);
}

static void put_followed_target(const struct kit *k, struct buf *to)
{
	SCOPED_TEXT target = backup_plan_target(k);

	buf_append_text(to,
	    "\n[backup]\n# After a promotion, remove this line, and run: holdfastctl init DIR\nfollow = ");
	ini_file_put_value(to, target);
	buf_append_text(to, "\n");
}

void templates_write(const struct kit *k, const struct holder *h, const char *folder, bool founds)
{
	SCOPED_BUF text = { 0 };

	if (h->is_node) {
		put_node_conf(h, &text);
		if (founds)
			put_founding_members(k, &text);
		if (h->is_standby)
			put_followed_target(k, &text);
		files_write(folder, KIT_NODE_CONF, buf_bytes(&text));
		buf_clear(&text);
	}
	if (strcmp(h->name, KIT_PROMETHEUS) == 0)
		files_write(folder, PROMETHEUS_CONF, bytes_text(prometheus_template));
	buf_printf(&text, CLIENT_TEMPLATE, holder_pair(h)->certificate, holder_pair(h)->key);
	files_write(folder, KIT_CLIENT_CONF, buf_bytes(&text));
}

void templates_add_alerts(const struct holder *h, const char *folder)
{
	if (strcmp(h->name, KIT_PROMETHEUS) == 0 && !files_exist(folder, "alerts.yml"))
		files_write(folder, "alerts.yml", bytes_of(alerts, sizeof(alerts)));
}
