/* The commands that make and remove folders: init, and cert node, client and remove. Each checks all its arguments before it writes. */
#include <inttypes.h>
#include <strings.h>

#include "common/net/addr_input.h"
#include "ctl/cli/options.h"
#include "ctl/command.h"
#include "ctl/io/output.h"
#include "ctl/setup/backup_plan.h"
#include "ctl/setup/folders.h"
#include "ctl/setup/shared.h"
#include "ctl/setup/sites.h"
#include "ctl/setup/uris.h"
#include "worker/kv/format/format.h"

#define HTTPS_PORT "8443"
/* The service has no capability, so it cannot listen below this. */
#define PORT_LEAST 1024

static void choose_port(enum option_id id, const char *otherwise, struct addr *a)
{
	if (!option_given(id))
		snprintf(a->port, sizeof(a->port), "%s", otherwise);
	else if (option_number(id) >= PORT_LEAST && option_number(id) <= UINT16_MAX)
		snprintf(a->port, sizeof(a->port), "%" PRIu16, (uint16_t)option_number(id));
	else
		quit(EXIT_USAGE, "--%s must be from %d to %d", option_rows[id].name, PORT_LEAST, UINT16_MAX);
}

static bool is_reserved_name(const char *name, const char *const *list)
{
	while (*list != NULL && strcasecmp(*list, name) != 0)
		list++;
	return *list != NULL;
}

/* Returns one of the kit's nodes, or NULL. */
static const struct holder *compare_with_nodes(const struct kit *k, const struct addr *host)
{
	const struct holder *node = NULL;

	for (size_t i = 0; i < k->count; i++) {
		if (!k->holders[i].is_node)
			continue;
		node = &k->holders[i];
		if (strcmp(node->name, host->host) == 0)
			quit(EXIT_USAGE,
			    "%s is named twice; for several nodes on one machine, use 127.0.0.1, 127.0.0.2 "
			    "and so on",
			    host->host);
		if (strncmp(node->name, host->host, CONF_ID_BYTES_MAX) == 0)
			quit(EXIT_USAGE,
			    "%s and %s must differ in their first %d characters, which become the nodes' ids",
			    node->name, host->host, CONF_ID_BYTES_MAX);
		if (addr_is_loopback(&node->peer) != addr_is_loopback(host))
			quit(EXIT_USAGE,
			    "%s and %s cannot form a cluster, because other machines cannot reach a loopback "
			    "address",
			    node->name, host->host);
	}
	return node;
}

static const struct holder *plan_node(struct kit *k, struct addr peer)
{
	const struct holder *other = compare_with_nodes(k, &peer);
	struct addr http = peer;

	if (is_reserved_name(
		peer.host, (const char *[]){ CA_FOLDER, KIT_ADMIN, KIT_PROMETHEUS, KIT_SHARED, NULL }))
		quit(EXIT_USAGE,
		    "the name %s is reserved for another directory; give that host with its domain, or by "
		    "its address",
		    peer.host);
	if (k->node_count == CONF_MEMBERS_MAX)
		quit(EXIT_USAGE, "a cluster has at most %d members", CONF_MEMBERS_MAX);
	choose_port(OPT_HTTP_PORT, other != NULL ? other->http.port : HTTPS_PORT, &http);
	choose_port(OPT_PEER_PORT, other != NULL ? other->peer.port : ADDR_PEER_PORT, &peer);
	if (strcmp(http.port, peer.port) == 0)
		quit(EXIT_USAGE, "--http-port and --peer-port are both %s, and must differ", http.port);
	return kit_add_node(k, &http, &peer, option_given(OPT_STANDBY));
}

static void refuse_existing(const char *path, const char *advice)
{
	if (files_exist("", path))
		quit(EXIT_FAILED, "%s already exists, and nothing was changed; %s", path, advice);
}

static struct path name_admin_conf(const char *dir)
{
	SCOPED_TEXT absolute = realpath(dir, NULL);
	const struct path p = path_join(absolute != NULL ? absolute : dir, KIT_ADMIN "/" KIT_CLIENT_CONF);

	return path_quote(p.text);
}

static void print_first_steps(const struct kit *k)
{
	const struct holder *first = &k->holders[0];
	const struct path dir = path_quote(k->dir);

	printf("Wrote %s. It contains the CA keys, so keep it private, and back it up.\n\n", dir.text);
	if (addr_is_loopback(&first->peer))
		puts("1. Start the nodes. They keep their data in the current directory:");
	else
		printf("1. Install Holdfast on each machine, and open the ports %s (clients and nodes) and "
		       "%s (nodes). Then:\n",
		    first->http.port, first->peer.port);
	folders_print_installation(k, NULL);
	printf("\n2. The cluster forms once all nodes are running. Use it as its admin:\n"
	       "  export HOLDFAST_CONFIG=%s\n"
	       "  holdfastctl wait-ready --cluster --timeout 1m && holdfastctl status\n\n",
	    name_admin_conf(k->dir).text);
	printf("For an application:  holdfastctl cert client %s NAME\n", dir.text);
	printf("For Prometheus:      %s\n",
	    path_quote(path_join(k->dir, KIT_PROMETHEUS "/prometheus.yml").text).text);
	printf("For the web UI:      https://%s/ui/, with the token from: holdfastctl access set YOUR-NAME "
	       "--admin\n",
	    hosts_add_port(first->name, first->http.port).text);
	backup_plan_print(k);
}

static int update_existing_kit(const char *dir)
{
	static const enum option_id for_new_kits[] = { OPT_HTTP_PORT, OPT_PEER_PORT, OPT_NAMES, OPT_DAYS,
		OPT_NODES };
	struct conf_text options;
	struct kit k;

	if (!files_exist(dir, CA_FOLDER))
		quit(EXIT_USAGE, "usage: holdfastctl init [OPTION...] DIR HOST...; without hosts, DIR must "
				 "be one that init created");
	for (size_t i = 0; i < countof(for_new_kits); i++)
		if (option_given(for_new_kits[i]))
			quit(EXIT_USAGE, "--%s is for a new DIR; for this one, see holdfastctl cert",
			    option_rows[for_new_kits[i]].name);
	if (option_given(OPT_ZONE) || option_given(OPT_PRIORITY))
		quit(EXIT_USAGE,
		    "--zone and --priority are for new nodes; for the others, edit DIR/HOST/" KIT_NODE_CONF
		    ", and install it again");
	k = kit_open(dir);
	if (option_given(OPT_BACKUP))
		backup_plan_apply(&k);
	folders_refresh(&k);
	options = shared_read_options(&k);
	if (!files_exist("", options.path.text))
		shared_write_file(&k, KIT_SHARED_CONF, buf_bytes(&options.text));
	printf("The nodes' directories now have the options from %s, and the files next to it.\nInstall them "
	       "on the nodes, one at a time:\n",
	    path_quote(options.path.text).text);
	folders_print_installation(&k, NULL);
	puts("");
	backup_plan_print(&k);
	buf_free(&options.text);
	kit_free(&k);
	return EXIT_OK;
}

static int create_new_kit(const char *dir, char **hosts)
{
	struct kit k = kit_new(dir);
	struct path staged;
	struct addr host;

	if (option_given(OPT_NODES) && !option_given(OPT_DAYS))
		quit(EXIT_USAGE, "--nodes needs --days, because the clients get certificates too");
	for (char **word = hosts; *word != NULL; word++)
		for (const char *list = *word; hosts_take(&list, &host);)
			plan_node(&k, host);
	if (k.node_count % 2 == 0)
		quit(EXIT_USAGE,
		    "name an odd number of hosts, usually 3 or 5: an even number tolerates no more failures "
		    "than one host fewer. There are %zu, and \"%s\" is the directory",
		    k.node_count, dir);
	sites_assign(&k, k.node_count);
	refuse_existing(dir, option_given(OPT_BACKUP)
				 ? "to give that cluster a backup, leave out the hosts"
				 : "name a new directory, or add to that cluster with holdfastctl cert");
	kit_add_client(&k, KIT_ADMIN);
	kit_add_client(&k, KIT_PROMETHEUS);

	staged = files_stage(dir);
	k.dir = staged.text;
	files_make_folder(path_join(k.dir, CA_FOLDER).text);
	authorities_create(k.dir, CA_CURRENT);
	if (option_given(OPT_BACKUP))
		backup_plan_apply(&k);
	for (size_t i = 0; i < k.count; i++)
		folder_create(&k, &k.holders[i], true);
	files_rename(staged.text, dir);

	k.dir = dir;
	if (option_given(OPT_DAYS) && !option_given(OPT_NODES))
		remark("the certificates of " KIT_ADMIN " and " KIT_PROMETHEUS " are also valid for %" PRIu64
		       " days; --nodes would limit --days to the nodes",
		    option_number(OPT_DAYS));
	print_first_steps(&k);
	kit_free(&k);
	return EXIT_OK;
}

int command_init(const struct call *call)
{
	backup_plan_read();
	return call->words[1] != NULL ? create_new_kit(call->words[0], call->words + 1)
				      : update_existing_kit(call->words[0]);
}

static void require_shared_target(const struct kit *k)
{
	SCOPED_TEXT target = backup_plan_target(k);

	if (target[0] == '\0')
		quit(EXIT_FAILED,
		    "a standby follows the continuous backup, so first run: holdfastctl init %s --backup "
		    "TARGET",
		    path_quote(k->dir).text);
}

/* Otherwise the node would found an empty cluster, and ship that to the shared target. */
static void require_member_to_join(const struct kit *k)
{
	for (const struct holder *h = k->holders; h < k->holders + k->count; h++)
		if (h->is_node && !h->is_standby)
			return;
	if (files_exist(k->dir, KIT_SHARED))
		quit(EXIT_FAILED,
		    "%s has only standbys, which the new node cannot join. After a promotion, first remove "
		    "[backup] follow from that node's " KIT_NODE_CONF " there",
		    k->dir);
}

static void print_node_steps(const struct kit *k, const struct holder *node)
{
	const struct path folder = path_quote(path_join(k->dir, node->name).text);

	if (node->is_standby) {
		printf("Wrote %s. The node follows the backup when it starts:\n", folder.text);
		folders_print_installation(k, node);
		puts("prometheus.yml now lists the standby too.");
		return;
	}
	printf("Wrote %s. Give the machine your own files from /etc/holdfast/conf.d, if any. The node joins "
	       "when it starts:\n",
	    folder.text);
	folders_print_installation(k, node);
	puts("\nAfterwards install the other nodes' directories again, so that they look for the new node if "
	     "they ever lose their data:");
	for (const struct holder *h = k->holders; h < node; h++)
		folders_print_installation(k, h);
	puts("The clients' directories and prometheus.yml now list the new node too.");
}

int command_cert_node(const struct call *call)
{
	struct kit k = kit_open(call->words[0]);
	const char *list = call->words[1];
	const struct holder *node;
	struct addr host;

	if (!hosts_take(&list, &host) || hosts_take(&list, &host))
		quit(EXIT_USAGE, "name one host");
	refuse_existing(path_join(k.dir, host.host).text,
	    "for a new machine with the same name, install that directory again");
	if (k.node_count == 0)
		quit(EXIT_FAILED,
		    "%s has no directory for a node that the new one could join; copy one back from its "
		    "machine",
		    k.dir);
	if (option_given(OPT_STANDBY))
		require_shared_target(&k);
	else
		require_member_to_join(&k);
	node = plan_node(&k, host);
	sites_assign(&k, 1);
	folder_create(&k, node, false);
	print_node_steps(&k, node);
	kit_free(&k);
	return EXIT_OK;
}

static void print_token_expiry(const struct kit *k, const char *name)
{
	const time_t end = certificate_end(path_join(k->dir, name).text, client_pair.certificate);
	char text[32];
	struct tm tm;

	strftime(text, sizeof(text), "%Y-%m-%dT%H:%M:%SZ", gmtime_r(&end, &tm));
	printf("--expires %s ", text);
}

static void print_client_steps(const struct kit *k, const char *name)
{
	const struct path folder = path_quote(path_join(k->dir, name).text);
	SCOPED_TEXT uri = uris_first(k, name);

	printf("Wrote %s. The client has no permissions until you grant some, for example:\n", folder.text);
	printf("  holdfastctl --config %s access set %s read,write:%s/ locks,write:%s/ ",
	    name_admin_conf(k->dir).text, name, name, name);
	printf("--certificate-name %s ", uri);
	/* Otherwise the token in the folder would outlive the certificate beside it. */
	if (option_given(OPT_DAYS))
		print_token_expiry(k, name);
	printf("--save-token %s/" KIT_TOKEN "\n", folder.text);
	puts("That also saves a token, for programs that cannot present a certificate.\n"
	     "Then copy the directory to the client. holdfastctl takes --config client.conf, and\n"
	     "curl and etcdctl take --cacert ca.crt --cert client.crt --key client.key.");
}

int command_cert_client(const struct call *call)
{
	struct kit k = kit_open(call->words[0]);
	const char *name = call->words[1];
	const struct path folder = path_join(k.dir, name);

	if (!kv_name_is_valid(bytes_text(name)))
		quit(EXIT_USAGE,
		    "\"%s\" is not a valid client name: use up to %d letters, digits and . _ - @, and begin "
		    "with a letter or a digit",
		    name, KV_NAME_BYTES_MAX);
	/* The advice below would take the rights of those principals away. */
	if (is_reserved_name(
		name, (const char *[]){ CA_FOLDER, KIT_ADMIN, "nodes", KV_ROOT, KV_ANONYMOUS, NULL }))
		quit(EXIT_USAGE, "the name %s is reserved; choose another for the client", name);
	refuse_existing(folder.text, "holdfastctl cert renew gives it a new certificate");
	folder_create(&k, kit_add_client(&k, name), false);
	print_client_steps(&k, name);
	kit_free(&k);
	return EXIT_OK;
}

int command_cert_remove(const struct call *call)
{
	struct kit k = kit_open(call->words[0]);
	const char *name = call->words[1];
	const struct holder *gone = kit_must_find(&k, name);
	const struct path aside = path_date(path_join(k.dir, CA_FOLDER "/removed").text);
	const bool is_node = gone->is_node;

	if (is_node && k.node_count == 1)
		quit(EXIT_FAILED, "%s is the only node, so it cannot be removed", name);
	kit_drop(&k, gone);
	/* The folder goes last, so that an interrupted command can be repeated. */
	if (is_node)
		folders_refresh(&k);
	files_rename(path_join(k.dir, name).text, aside.text);
	printf("Moved the directory to %s; its certificate stays valid.\n", path_quote(aside.text).text);
	printf("If you have not done so yet, also run: holdfastctl %s %.*s\n",
	    is_node ? "remove" : "access delete", CONF_ID_BYTES_MAX, name);
	if (is_node) {
		puts("That node is no longer listed in any directory. Give Prometheus its new targets, and "
		     "update the other nodes:");
		folders_print_installation(&k, NULL);
		if (k.node_count < 3)
			puts("Each restart will pause a cluster this small. If you plan to add a node, do "
			     "that first.");
	}
	kit_free(&k);
	return EXIT_OK;
}
